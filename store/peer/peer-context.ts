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

export interface ByteMeter {
  sentBytes: number;
  receivedBytes: number;
}

/** Traffic with one peer since it was added. The last two fields are gauges, and the others are counters. */
export interface PeerCounters extends ByteMeter {
  sentMessages: number;
  receivedMessages: number;
  /** Not sent because the peer was disconnected or its outbox was full. */
  droppedMessages: number;
  /** Lost message connections, inbound and outbound. */
  disconnects: number;
  snapshotsSent: number;
  snapshotSendFailures: number;
  snapshotsReceived: number;
  snapshotReceiveFailures: number;
  /** Open message and snapshot connections, inbound and outbound. */
  activeConnections: number;
  /** The last ping's round-trip time, or 0 before the first pong. */
  roundTripMs: number;
}

export function newPeerCounters(): PeerCounters {
  return {
    sentBytes: 0,
    receivedBytes: 0,
    sentMessages: 0,
    receivedMessages: 0,
    droppedMessages: 0,
    disconnects: 0,
    snapshotsSent: 0,
    snapshotSendFailures: 0,
    snapshotsReceived: 0,
    snapshotReceiveFailures: 0,
    activeConnections: 0,
    roundTripMs: 0,
  };
}
