import type { BackoffLimits } from "../../base/async/backoff.ts";

/** The size limits and timeouts of the peer transport. */
export interface PeerLimits {
  /** The timeout for the TCP connect, and again for the TLS and protocol handshakes together. */
  readonly dialMs: number;
  /** How long an inbound connection has to send its hello. */
  readonly helloMs: number;
  /** Inbound connections that haven't completed the handshake. Above this, the oldest is closed. */
  readonly handshakesMax: number;
  /** The backoff between connection attempts. */
  readonly backoff: BackoffLimits;
  /** A connection that lasts this long resets the backoff. */
  readonly stableMs: number;
  /** The interval between pings, and between idle checks. */
  readonly pingIntervalMs: number;
  /** Consecutive idle checks after which a connection is considered dead (etcd's timeout is 5 s). */
  readonly idleChecksMax: number;
  /** No more pongs are sent while this many bytes are waiting for the peer to read them. */
  readonly unreadPongBytesMax: number;
  /** The largest message. Must exceed both the largest client request and Raft's append batch. */
  readonly messageBytesMax: number;
  /** Larger messages are split into parts of this size, so that others can interleave. From 64 to 1 MiB minus 32. */
  readonly partBytes: number;
  /**
   * Messages with entries wait while the socket buffers this much. It roughly bounds the encoding work per turn, and
   * the data that a heartbeat queues behind in this process.
   */
  readonly socketBytesMax: number;
  /** Bytes queued for one peer. Beyond this, messages with entries are dropped. A single message may be larger. */
  readonly outgoingBytesMax: number;
  /** Messages queued for one peer, counted separately for those with and without entries. Further ones are dropped. */
  readonly outgoingMessagesMax: number;
  /** Bytes read from one connection before yielding to the event loop. */
  readonly receiveBytesPerTurn: number;
  /** Peers that are served although this member's (possibly stale) member list lacks them. */
  readonly remotesMax: number;
  /** Concurrent dial-backs per peer, in each direction. Further requests fail. */
  readonly dialBacksMax: number;
  /** Snapshot bytes per frame. */
  readonly snapshotChunkBytes: number;
  /** A snapshot transfer fails after this long without progress. */
  readonly snapshotStallMs: number;
  /** How long the receiver has to install a snapshot after its last byte. */
  readonly snapshotInstallMs: number;
  /** The minimum interval between identical log messages about rejected inbound connections. */
  readonly rejectLogMs: number;
  /** The minimum interval between identical log messages about one peer's connection errors. */
  readonly errorLogMs: number;
  /** How long a locally closed connection may take to flush and to see the remote side close. */
  readonly lingerMs: number;
  /** How long queued messages may take to flush when the transport closes. */
  readonly closeMs: number;
}

export const PEER_LIMITS: PeerLimits = {
  dialMs: 2_000,
  helloMs: 3_000,
  handshakesMax: 64,
  backoff: { baseMs: 50, maxMs: 1_000 },
  stableMs: 1_000,
  pingIntervalMs: 1_000,
  idleChecksMax: 5,
  unreadPongBytesMax: 64 * 1024,
  messageBytesMax: 64 * 1024 * 1024,
  partBytes: 256 * 1024,
  socketBytesMax: 1024 * 1024,
  outgoingBytesMax: 16 * 1024 * 1024,
  outgoingMessagesMax: 4_096,
  receiveBytesPerTurn: 1024 * 1024,
  remotesMax: 16,
  dialBacksMax: 32,
  snapshotChunkBytes: 256 * 1024,
  snapshotStallMs: 30_000,
  snapshotInstallMs: 600_000,
  rejectLogMs: 10_000,
  errorLogMs: 30_000,
  lingerMs: 1_000,
  closeMs: 500,
};
