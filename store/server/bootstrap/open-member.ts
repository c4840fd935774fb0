import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, systemLater } from "../../../base/async/clock.ts";
import { CodedError, errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { type FolderLock, lockFolder } from "../../../base/fs/folder-lock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { OpenedStateMachine } from "../../apply/types.ts";
import type { Backend } from "../../backend/backend.ts";
import { LmdbBackend } from "../../backend/lmdb-backend.ts";
import { MEMBER_FOLDER } from "../../backup/data-folder.ts";
import { takeOverFromEtcd } from "../../backup/take-over.ts";
import type { Lessor } from "../../lease/types.ts";
import { type BootstrapConfig, type BootstrapPlan, initialLog } from "../../membership/bootstrap.ts";
import { findMember, type Member } from "../../membership/types.ts";
import type { CallHandler } from "../../peer/peer-call.ts";
import { PEER_LIMITS } from "../../peer/peer-limits.ts";
import { TcpTransport } from "../../peer/tcp-transport.ts";
import { idText } from "../../raft/id-text.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ReplicaLimits } from "../../replica/replica-limits.ts";
import type { LoopDelay } from "../../replica/ticker.ts";
import type { TlsDialer } from "../../tls/types.ts";
import type { WalIdentity, WalStart } from "../../wal/wal.ts";
import { setUpWalDir } from "../../wal/wal-dir.ts";
import type { WatchHub } from "../../watch/types.ts";
import { removeSnapshotCopies } from "../maintenance/snapshot-stream.ts";
import { MemberPeers, type PeerWiring } from "../peers/member-peers.ts";
import { openMemberReplica, openMemberState } from "./open-replica.ts";

/** Headroom above the largest request, for the rest of the append message and its encoding. */
const MESSAGE_OVERHEAD_BYTES = 2 * 1024 * 1024;

/** A member with its storage and transport open. The services are built on this. */
export interface OpenedMember extends AsyncDisposable {
  readonly replica: Replica;
  readonly transport: TcpTransport;
  readonly watchHub: WatchHub;
  readonly lessor: Lessor;
  readonly backend: Backend;
  readonly loopDelay: LoopDelay;
  /** Flushes all state and unlocks the data folder. Idempotent. */
  close(): Promise<void>;
}

export interface MemberOptions {
  /** etcd `--data-dir`. Created if missing. */
  readonly dataFolder: string;
  /** etcd `--wal-dir`. */
  readonly walDir?: string | undefined;
  readonly bootstrap: BootstrapConfig;
  /** Decides how the member starts. Called after the data folder is locked. */
  readonly plan: (hasData: boolean) => Promise<BootstrapPlan>;
  /** Checks an existing member's state before it joins the cluster. A rejection aborts startup. */
  readonly beforeStart?: (state: OpenedStateMachine["state"], memberId: bigint) => Promise<void>;
  /** etcd `--force-new-cluster`: remove all other members. No effect on a member without data. */
  readonly isForced: boolean;
  /** Handles peer calls, which bypass Raft. */
  readonly onCall: CallHandler;
  /** For https:// peer URLs. */
  readonly peerTls?: TlsDialer | undefined;
  /** Called when this member was removed from the cluster and must stop. May be called more than once. */
  readonly onRemoved: () => void;
  readonly quotaBytes: number;
  /** etcd `--max-request-bytes`. */
  readonly requestBytesMax: number;
  readonly limits: Partial<ReplicaLimits> & { readonly tickMs: number; readonly electionTicks: number };
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onFatal: (error: unknown) => void;
}

/**
 * Locks the data folder, migrates it if etcd wrote it, and starts the member. In a single-member cluster, waits until
 * it can serve. The log is in `member/wal`, the backend in `member/db`, and snapshots in `member/snap`. Throws
 * CodedError ELOCKED, EFOLDER, ETAKEOVER, EBOOTSTRAP, or a backend or WAL error.
 */
export async function openMember(options: MemberOptions): Promise<OpenedMember> {
  const lock = await lockDataFolder(options.dataFolder);
  try {
    return await openLocked(options, lock);
  } catch (error) {
    await lock.release();
    throw error;
  }
}

async function openLocked(options: MemberOptions, lock: FolderLock): Promise<OpenedMember> {
  await takeOverFromEtcd(options.dataFolder, options);
  const folder = join(options.dataFolder, MEMBER_FOLDER);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await setUpWalDir(join(folder, "wal"), options);
  await removeSnapshotCopies(folder);
  const backend = await LmdbBackend.open(join(folder, "db"));
  const { buckets, sealedTxn, strayPages } = backend.checked;
  if (buckets.size > 0 && sealedTxn === undefined)
    options.logger.info(
      "backend was last written by a version without checksums, so only its page structure was verified",
    );
  if (strayPages > 0) options.logger.warn({ strayPages }, "found leaked pages in the backend");
  try {
    const member = await startMember(options, { folder, backend });
    let closed: Promise<void> | undefined;
    const close = () => {
      closed ??= (async () => {
        await member.close();
        await backend.close();
        await lock.release();
      })();
      return closed;
    };
    return { ...member, backend, close, [Symbol.asyncDispose]: close };
  } catch (error) {
    await backend.close();
    throw error;
  }
}

interface Storage {
  readonly folder: string;
  readonly backend: Backend;
}

async function startMember(
  options: MemberOptions,
  { folder, backend }: Storage,
): Promise<Omit<OpenedMember, "backend" | typeof Symbol.asyncDispose>> {
  const walFolder = join(folder, "wal");
  const snapshotFolder = join(folder, "snap");
  const memberState = await openMemberState({ ...options, snapshotFolder, walFolder, backend });
  const { walStart, opened } = memberState;
  const { state } = opened;
  if (walStart !== undefined) await options.beforeStart?.(state, walStart.memberId);
  const plan = await planOf(options, state, walStart);
  const peers = new MemberPeers({
    state,
    planned: plan.kind === "restart" ? [] : plan.members,
    makeTransport: (wiring) => memberTransport(options, wiring),
    onRemoved: options.onRemoved,
  });
  const replica = await openMemberReplica({
    ...options,
    later: systemLater,
    walFolder,
    backend,
    memberState,
    peers,
    first: {
      entries: [],
      ...(plan.kind === "restart" ? { ...initialLog(options.bootstrap), memberId: 0n } : plan),
    },
    loneMember: (id) => loneMember(options, id),
    checkOwner: (identity) => checkOwner(options, state, identity),
  });
  const close = async () => {
    await replica.close();
    await peers.transport.close();
  };
  return { ...opened, replica, transport: peers.transport, loopDelay: replica.loopDelay, close };
}

/**
 * Decides how the member starts. One that joined but stopped before receiving any entry has an empty log and knows no
 * peers, so it fetches the member list again. If that fails, it waits for the cluster to contact it.
 */
async function planOf(
  { bootstrap, plan, logger }: MemberOptions,
  state: OpenedStateMachine["state"],
  walStart: WalStart | undefined,
): Promise<BootstrapPlan> {
  const hasLog = walStart !== undefined && (walStart.hasEntries || walStart.after.index > 0);
  if (hasLog || state.members.length > 0) return plan(true);
  if (walStart === undefined || bootstrap.isNew) return plan(false);
  try {
    return await plan(false);
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    logger.warn(
      { reason: error.message },
      "cannot fetch the member list, waiting for the cluster to contact this member",
    );
    return plan(true);
  }
}

/** The member record that data folders from single-member releases lack. */
function loneMember({ bootstrap }: MemberOptions, id: bigint): Member {
  const { name, advertisePeerUrls: peerUrls } = bootstrap;
  return { id, name, peerUrls, clientUrls: [], isLearner: false };
}

/** Starting on another member's folder would run one identity twice, and the other not at all. */
function checkOwner(
  { dataFolder, bootstrap: { name } }: MemberOptions,
  state: OpenedStateMachine["state"],
  { memberId }: WalIdentity,
): void {
  const owner = findMember(state.members, memberId);
  const named = state.members.find((member) => member.name === name);
  if (owner === undefined || named === undefined || named.id === memberId) return;
  throw new CodedError(
    "EFOLDER",
    `Cannot use data directory ${dataFolder} (--data-dir): it belongs to member ${idText(memberId)} ("${owner.name}"), ` +
      `but --name "${name}" is member ${idText(named.id)}`,
  );
}

async function lockDataFolder(folder: string): Promise<FolderLock> {
  try {
    return await lockFolder(folder);
  } catch (error) {
    if (errorCode(error) === "ELOCKED") throw error;
    throw new CodedError(
      "EFOLDER",
      `Cannot use data directory ${folder} (--data-dir): it must be a directory that this user can write to: ${errorMessage(error)}`,
      { cause: error },
    );
  }
}

/** Creates the TCP transport between members. */
function memberTransport(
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
