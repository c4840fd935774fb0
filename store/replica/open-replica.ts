import { type Clock, type Later, systemLater } from "../../base/async/clock.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { PeerHandler, PeerTransport } from "../peer/transport.ts";
import { StoreError } from "../proto/errors.ts";
import { idText } from "../raft/id-text.ts";
import { RawNode } from "../raft/raw-node.ts";
import {
  type Entry,
  NONE,
  type RaftCore,
  type RaftOptions,
  type RaftPolicy,
  type RaftStart,
  type SnapshotMeta,
} from "../raft/types.ts";
import { type OpenedWal, Wal, type WalIdentity } from "../wal/wal.ts";
import { ReadyLoop, type ReplicaState } from "./ready-loop.ts";
import { DEFAULT_REPLICA_LIMITS, type ReplicaLimits } from "./replica-limits.ts";
import type { SnapshotStore } from "./snapshot-exchange.ts";

/**
 * As in etcd's server. A removed leader keeps leading until it has transferred leadership. If it stepped down at once,
 * a member that hasn't learned of the removal could wait for its vote forever.
 */
const POLICY: RaftPolicy = {
  preVote: true,
  checkQuorum: true,
  stepDownOnRemoval: false,
  validateConfChanges: true,
  batchProposals: true,
};

export interface ReplicaOptions<State extends ReplicaState> {
  readonly disk: Disk;
  /** The WAL folder, created if missing. The caller must hold the data folder's lock. */
  readonly folder: string;
  readonly clock: Clock;
  readonly later?: Later;
  readonly random: Random;
  readonly logger: Logger;
  /** Used only for a new WAL. As in etcd, an existing one keeps its ids. `memberId` may be 0n if the WAL exists. */
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** The bootstrap entries of a new cluster, identical on all members. Empty when joining a cluster. */
  readonly firstEntries: readonly Entry[];
  /**
   * Set for --force-new-cluster. Given the unapplied entries, returns the configuration changes to append. The whole
   * log then counts as committed.
   */
  readonly force?: (unapplied: readonly Entry[], identity: WalIdentity) => readonly Uint8Array[];
  /** Loaded from the backend. Log entries after its applied index are replayed. */
  readonly state: State;
  readonly snapshots: SnapshotStore;
  /** Creates the peer transport, which passes incoming messages to `handler`. */
  readonly connect: (handler: PeerHandler, identity: WalIdentity) => PeerTransport;
  /** Called when the membership may have changed. */
  readonly onMembers?: () => void;
  /** Called once if a write or sync fails. All requests are rejected with Stopped, and the process must exit. */
  readonly onFatal: (error: unknown) => void;
  readonly limits?: Partial<ReplicaLimits>;
  /** The WAL id recorded in the backend, if any. */
  readonly logId?: bigint | undefined;
  /** Called with the WAL's id before the first entry is applied, so that the backend can record it. */
  readonly onLogId?: (logId: bigint, identity: WalIdentity) => void;
  /** Defaults to {@link RawNode}. */
  readonly createCore?: CreateCore;
}

export type CreateCore = (start: RaftStart, options: RaftOptions) => RaftCore;

const createRaft: CreateCore = (start, options) => new RawNode(start, options);

/**
 * Opens the WAL and starts a member. For a sole voter, waits until it is the leader and has applied its whole log. With
 * a full {@link StateMachine}, the result is a {@link Replica}. Close it before the backend. Throws WalError.
 */
export async function openReplica<State extends ReplicaState>(
  options: ReplicaOptions<State>,
): Promise<ReadyLoop<State>> {
  const { logger, state } = options;
  const limits = { ...DEFAULT_REPLICA_LIMITS, ...options.limits };
  const requested = { clusterId: options.clusterId, memberId: options.memberId };
  const after = { index: state.appliedIndex, term: state.appliedTerm };
  const { segmentBytes, keptEntries: entries, keptBytes: bytes } = limits;
  // Load some applied entries too, so that a slow follower needs no snapshot after this restart.
  const keep = { entries, bytes };
  const opened = await Wal.open({ ...options, identity: requested, after, keep, segmentBytes });
  const { wal, identity } = opened;
  options.onLogId?.(opened.logId, identity);
  warnIfIdentityDiffers(logger, { requested, identity });
  let transport: PeerTransport | undefined;
  try {
    const start = await bootstrapLog(options, opened);
    const createCore = options.createCore ?? createRaft;
    const core = createCore(
      { ...start, id: identity.memberId, confState: state.confState, applied: after.index },
      { limits, policy: POLICY, random: options.random, snapshot: () => snapshotMeta(state) },
    );
    let loop: ReadyLoop<State> | undefined;
    transport = options.connect(
      {
        receive: (message) => loop?.receive(message),
        receiveSnapshot: (message, body) =>
          loop?.receiveSnapshot(message, body) ?? Promise.reject(new StoreError("Stopped")),
        unreachable: (id) => loop?.unreachable(id),
      },
      identity,
    );
    loop = new ReadyLoop({
      ...options,
      core,
      wal,
      transport,
      identity,
      limits,
      later: options.later ?? systemLater,
      onMembers: options.onMembers ?? (() => undefined),
    });
    if (isSoleVoter(options, identity)) await waitUntilServing(loop);
    return loop;
  } catch (error) {
    await transport?.close();
    await wal.close();
    throw error;
  }
}

/** Seeds a new log with the bootstrap entries, as if they were committed in term 1 (etcd raft Bootstrap). */
async function bootstrapLog<State extends ReplicaState>(
  options: ReplicaOptions<State>,
  opened: OpenedWal,
): Promise<Pick<OpenedWal, "hardState" | "entries" | "compacted">> {
  const { firstEntries, state, clusterId } = options;
  const { wal, identity, hardState, entries, compacted } = opened;
  const isNew = hardState.term === 0 && entries.length === 0 && state.appliedIndex === 0;
  // A WAL that was created for another cluster gets no bootstrap entries, and rejoins that cluster.
  if (!isNew && options.force !== undefined) return forceNewCluster(options, opened, options.force);
  if (!isNew || firstEntries.length === 0 || identity.clusterId !== clusterId) {
    return { hardState, entries, compacted };
  }
  const first = { hardState: { term: 1, vote: NONE, commit: firstEntries.length }, entries: firstEntries };
  await wal.append(first);
  return { ...first, compacted };
}

/**
 * Treats the whole log as committed, because the lost members may have committed its tail (etcd discards it). The
 * changes get a new term, so that a returning member can't have a different entry with the same index and term.
 */
async function forceNewCluster<State extends ReplicaState>(
  { state, logger }: ReplicaOptions<State>,
  { wal, identity, hardState, entries, compacted }: OpenedWal,
  force: NonNullable<ReplicaOptions<State>["force"]>,
): Promise<Pick<OpenedWal, "hardState" | "entries" | "compacted">> {
  const unapplied = entries.filter(({ index }) => index > state.appliedIndex);
  const changes = force(unapplied, identity);
  if (changes.length === 0) return { hardState, entries, compacted };
  const term = hardState.term + 1;
  const next = Math.max(state.appliedIndex, entries.at(-1)?.index ?? 0) + 1;
  const added = changes.map((data, i): Entry => ({ kind: "confChange", term, index: next + i, data }));
  const forcedState = { term, vote: NONE, commit: next + added.length - 1 };
  logger.warn(
    { member: idText(identity.memberId), changes: added.length, known: hardState.commit, taken: next - 1 },
    "forced a new cluster with only this member",
  );
  await wal.append({ hardState: forcedState, entries: added });
  return { hardState: forcedState, entries: [...entries, ...added], compacted };
}

function snapshotMeta(state: ReplicaState): SnapshotMeta | undefined {
  const { appliedIndex: index, appliedTerm: term, confState } = state;
  return index === 0 ? undefined : { index, term, confState };
}

function isSoleVoter<State extends ReplicaState>(
  { state, firstEntries }: ReplicaOptions<State>,
  { memberId }: WalIdentity,
): boolean {
  const { voters } = state.confState;
  return state.appliedIndex === 0 ? firstEntries.length === 1 : voters.length === 1 && voters[0] === memberId;
}

/** A read index waits for the new leader's no-op entry, and so for the whole log. Retries because replay can be slow. */
async function waitUntilServing(loop: ReadyLoop<ReplicaState>): Promise<void> {
  const { signal } = new AbortController();
  for (;;) {
    try {
      return await loop.readIndex({ signal });
    } catch (error) {
      if (error instanceof StoreError && error.code === "Timeout") continue;
      await loop.close();
      throw loop.failure ?? error;
    }
  }
}

function warnIfIdentityDiffers(
  logger: Logger,
  { requested, identity }: { readonly requested: WalIdentity; readonly identity: WalIdentity },
): void {
  if (requested.memberId === 0n) return;
  if (requested.clusterId === identity.clusterId && requested.memberId === identity.memberId) return;
  logger.warn(
    {
      askedCluster: idText(requested.clusterId),
      askedMember: idText(requested.memberId),
      cluster: idText(identity.clusterId),
      member: idText(identity.memberId),
    },
    "cluster and member IDs from the flags differ from those in the data directory, keeping the stored IDs",
  );
}
