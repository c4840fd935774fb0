import type { Clock, Later } from "../../../base/async/clock.ts";
import { runInSlices } from "../../../base/async/steps.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { readSnapshotMeta } from "../../apply/applied-index.ts";
import { openStateMachine } from "../../apply/state-machine.ts";
import type { OpenedStateMachine, StateMachine } from "../../apply/types.ts";
import type { Backend } from "../../backend/backend.ts";
import { readLogId, writeLogId } from "../../backend/log-id.ts";
import { forceNewClusterChanges } from "../../membership/force-new-cluster.ts";
import type { Member } from "../../membership/types.ts";
import type { PeerTransport } from "../../peer/transport.ts";
import type { Entry } from "../../raft/types.ts";
import { type CreateCore, openReplica } from "../../replica/open-replica.ts";
import type { ReadyLoop } from "../../replica/ready-loop.ts";
import type { ReplicaLimits } from "../../replica/replica-limits.ts";
import type { SnapshotStore } from "../../replica/snapshot-exchange.ts";
import { recoverSnapshot } from "../../snap/recover-snapshot.ts";
import { SnapshotFolder } from "../../snap/snapshot-folder.ts";
import { readWalStart, type WalIdentity, type WalStart } from "../../wal/wal.ts";
import type { MemberPeers } from "../peers/member-peers.ts";

export interface MemberState {
  readonly snapshots: SnapshotFolder;
  /** Undefined if there is no log yet. */
  readonly walStart: WalStart | undefined;
  readonly opened: OpenedStateMachine;
}

/**
 * Opens the state machine, first finishing any snapshot install that a crash interrupted. Throws CodedError ESNAPSHOT,
 * EFORMAT, or a WAL header error.
 */
export async function openMemberState(options: {
  readonly disk: Disk;
  readonly snapshotFolder: string;
  readonly walFolder: string;
  readonly backend: Backend;
  readonly quotaBytes: number;
  readonly limits: { readonly tickMs: number; readonly electionTicks: number };
  readonly logger: Logger;
}): Promise<MemberState> {
  const { disk, backend, limits } = options;
  const readMeta = readSnapshotMeta;
  const snapshots = await SnapshotFolder.open({ ...options, folder: options.snapshotFolder, readMeta });
  const walStart = await readWalStart({ disk, folder: options.walFolder });
  await recoverSnapshot({ snapshots, walStart, backend, readMeta });
  const opened = openStateMachine({
    backend,
    quotaBytes: options.quotaBytes,
    // As in etcd: 1.5 election timeouts, rounded up to whole seconds.
    minLeaseTtlSeconds: Math.ceil((3 * limits.electionTicks * limits.tickMs) / 2 / 1_000),
  });
  return { snapshots, walStart, opened };
}

export interface MemberReplicaOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly later: Later;
  readonly random: Random;
  readonly logger: Logger;
  readonly limits: Partial<ReplicaLimits>;
  readonly onFatal: (error: unknown) => void;
  readonly createCore?: CreateCore;
  readonly walFolder: string;
  readonly backend: Backend;
  readonly memberState: MemberState;
  readonly peers: MemberPeers<PeerTransport>;
  /** etcd `--force-new-cluster`: remove all other members. */
  readonly isForced?: boolean;
  /** Identity and initial entries for a new log. `memberId` is 0n if a log already exists. */
  readonly first: {
    readonly clusterId: bigint;
    readonly memberId: bigint;
    readonly entries: readonly Entry[];
  };
  /** Supplies the member record that backends from single-member releases lack. */
  readonly loneMember: (id: bigint) => Member;
  /** Throws if the data belongs to another member. */
  readonly checkOwner: (identity: WalIdentity) => void;
}

/**
 * Opens the Raft log on top of the state, and connects the transport. Disk, network and clock are injected. Throws
 * CodedError.
 */
export function openMemberReplica(options: MemberReplicaOptions): Promise<ReadyLoop<StateMachine>> {
  const { backend, peers, clock, later, first, memberState } = options;
  const { state } = memberState.opened;
  return openReplica<StateMachine>({
    ...options,
    folder: options.walFolder,
    state,
    clusterId: first.clusterId,
    memberId: first.memberId,
    firstEntries: first.entries,
    ...(options.isForced === true && {
      force: (unapplied, { memberId }) =>
        forceNewClusterChanges(memberId, { members: state.members, unapplied }),
    }),
    snapshots: memberSnapshots({ folder: memberState.snapshots, state, clock, later }),
    connect: (handler, identity) => {
      options.checkOwner(identity);
      return peers.connect(handler, identity);
    },
    onMembers: () => peers.changed(),
    logId: readLogId(backend),
    onLogId: (id, { memberId }) => {
      state.migrateSingleMember(options.loneMember(memberId));
      if (id !== 0n && readLogId(backend) === undefined) writeLogId(backend, id);
    },
  });
}

/** Creates, receives and installs Raft snapshots. */
export function memberSnapshots(parts: {
  readonly folder: SnapshotFolder;
  readonly state: StateMachine;
  readonly clock: Clock;
  readonly later: Later;
}): SnapshotStore {
  const { folder, state } = parts;
  return {
    create: async ({ signal }) => {
      // The copy contains only what has been committed to the backend.
      await state.flush();
      const { meta, bytes, open, remove } = await folder.create({ signal });
      return { meta, content: { bytes, body: open() }, remove };
    },
    receive: async (meta, body) => {
      // Remove snapshots that the applied index has overtaken.
      await folder.removeUpTo(state.appliedIndex);
      await folder.receive(meta, body);
    },
    discard: (meta) => folder.discard(meta),
    install: async (meta) => {
      const path = folder.find(meta);
      if (path === undefined) {
        throw new CodedError(
          "ESNAPSHOT",
          `Cannot install the snapshot up to entry ${meta.index}: the snapshot file is missing`,
        );
      }
      await state.install(path, runInSlices(parts));
      await folder.removeUpTo(meta.index);
    },
  };
}
