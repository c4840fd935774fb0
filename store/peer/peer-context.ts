import type { Clock, Later } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { TlsDialer } from "../tls/types.ts";
import type { PeerLimits } from "./peer-limits.ts";
import type { PeerHandler } from "./transport.ts";

/** This member's identity, and the dependencies that all of its connections share. */
export interface PeerContext {
  readonly id: bigint;
  readonly clusterId: bigint;
  /** This member's current peer URLs, sent in each hello for peers that don't know it yet. */
  readonly peerUrls: () => readonly string[];
  readonly handler: PeerHandler;
  /** Called when a peer reports that this member was removed from the cluster. May be called more than once. */
  readonly onRemoved: () => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly later: Later;
  readonly logger: Logger;
  readonly limits: PeerLimits;
  readonly tls?: TlsDialer | undefined;
}
