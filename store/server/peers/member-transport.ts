import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { CallHandler } from "../../peer/peer-call.ts";
import { PEER_LIMITS } from "../../peer/peer-limits.ts";
import { TcpTransport } from "../../peer/tcp-transport.ts";
import type { TlsDialer } from "../../tls/types.ts";
import type { PeerWiring } from "./member-peers.ts";

/** Headroom above the largest request, for the rest of the append message and its encoding. */
const MESSAGE_OVERHEAD_BYTES = 2 * 1024 * 1024;

/** Creates the TCP transport between members. */
export function memberTransport(
  options: {
    /** etcd `--max-request-bytes`. An entry of this size must fit in a message, or replication would stall on it. */
    readonly requestBytesMax: number;
    /** Handles peer calls, which bypass Raft. */
    readonly onCall: CallHandler;
    readonly peerTls?: TlsDialer | undefined;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
  },
  { identity, ...wiring }: PeerWiring,
): TcpTransport {
  const { onCall, clock, random, logger, requestBytesMax } = options;
  return new TcpTransport({
    ...wiring,
    id: identity.memberId,
    clusterId: identity.clusterId,
    onCall,
    tls: options.peerTls,
    clock,
    random,
    logger,
    limits: {
      messageBytesMax: Math.max(PEER_LIMITS.messageBytesMax, requestBytesMax + MESSAGE_OVERHEAD_BYTES),
    },
  });
}
