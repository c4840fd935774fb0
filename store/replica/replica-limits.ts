import type { RaftLimits } from "../raft/types.ts";
import type { FlushLimits } from "./flusher.ts";

const MIB = 1024 * 1024;

export interface ReplicaLimits extends RaftLimits, FlushLimits {
  /** The Raft tick interval (etcd `--heartbeat-interval`). */
  readonly tickMs: number;
  /** etcd uses 5 s plus two election timeouts. */
  readonly requestTimeoutMs: number;
  /** Proposals are rejected above this many committed but unapplied entries (etcd v3_server.go). */
  readonly unappliedEntries: number;
  /** Outstanding `propose` calls, and outstanding `readIndex` calls. */
  readonly waitingProposals: number;
  readonly waitingReads: number;
  /** An unanswered ReadIndex request is retried after this long (etcd: 500 ms). */
  readonly readRetryMs: number;
  /** A soft limit on the payload bytes in one WAL batch. */
  readonly writeBytes: number;
  /** The length of an apply time slice. */
  readonly applyMs: number;
  /** Size of a WAL segment. */
  readonly segmentBytes: number;
}

export const DEFAULT_REPLICA_LIMITS: ReplicaLimits = {
  tickMs: 100,
  electionTicks: 10,
  heartbeatTicks: 1,
  requestTimeoutMs: 7000,
  unappliedEntries: 5000,
  waitingProposals: 20_000,
  waitingReads: 100_000,
  uncommittedBytes: 64 * MIB,
  writeBytes: 8 * MIB,
  applyingBytes: 4 * MIB,
  appendBytes: MIB,
  inflightMessages: 512,
  inflightBytes: 16 * MIB,
  pendingReads: 4096,
  readRetryMs: 500,
  applyMs: 10,
  flushBytes: 4 * MIB,
  flushMs: 100,
  unflushedBytes: 256 * MIB,
  keptEntries: 5000,
  keptBytes: 64 * MIB,
  segmentBytes: 64 * MIB,
};
