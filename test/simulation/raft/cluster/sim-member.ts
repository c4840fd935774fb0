import { type Logger, pino } from "pino";
import type { OpenedStateMachine, StateMachine } from "../../../../store/apply/types.ts";
import { bootstrapEntries } from "../../../../store/membership/bootstrap.ts";
import { type Member, unstartedMember } from "../../../../store/membership/types.ts";
import { StoreError } from "../../../../store/proto/errors.ts";
import type { ReadyLoop } from "../../../../store/replica/ready-loop.ts";
import { DEFAULT_REPLICA_LIMITS, type ReplicaLimits } from "../../../../store/replica/replica-limits.ts";
import { openMemberReplica, openMemberState } from "../../../../store/server/bootstrap/open-replica.ts";
import { MemberServices } from "../../../../store/server/member-services.ts";
import { MemberPeers } from "../../../../store/server/peers/member-peers.ts";
import { MemBackend, MemFile } from "../../../support/fakes/mem-backend.ts";
import type { Observer } from "../checks/observer.ts";
import { SimClock, simLater } from "../runtime/sim-clock.ts";
import { SimDisk } from "../runtime/sim-disk.ts";
import type { SimProcess } from "../runtime/sim-process.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { Timeline } from "../runtime/timeline.ts";
import { simCalls } from "./sim-call.ts";
import { type PeerNetwork, SimTransport } from "./sim-transport.ts";

const WAL_FOLDER = "/data/wal";
const SNAPSHOT_FOLDER = "/data/snap";
const CLUSTER_ID = 0xc1n;

/** Settings that vary by seed and are shared by all members. */
export interface MemberTuning {
  readonly limits: Partial<ReplicaLimits> & { readonly tickMs: number; readonly electionTicks: number };
  /** The maximum delay before the next event loop turn. */
  readonly turnMs: number;
  /** The simulated cost of one clock read. */
  readonly clockReadMs: number;
  /** The interval of the leader's corruption check. 0 disables it. */
  readonly corruptCheckMs: number;
}

export interface SimMemberOptions {
  readonly machine: SimMachine;
  readonly process: SimProcess;
  readonly rng: SplittableRng;
  readonly peers: PeerNetwork;
  readonly tuning: MemberTuning;
  readonly observer: Observer;
  /** The initial members of a new cluster. Empty for a joining member. */
  readonly firstMembers: readonly Member[];
  /** Called on an unrecoverable error. The process must exit. */
  readonly onFatal: (error: unknown) => void;
  /** Called when the member learns that it was removed from the cluster. */
  readonly onRemoved: () => void;
}

/** One incarnation of a member, wired as in `logstore` but with simulated network, disk and clock. */
export class SimMember {
  readonly replica: ReadyLoop<StateMachine>;
  readonly services: MemberServices;
  readonly opened: OpenedStateMachine;
  readonly backend: MemBackend;

  private constructor(parts: {
    readonly replica: ReadyLoop<StateMachine>;
    readonly services: MemberServices;
    readonly opened: OpenedStateMachine;
    readonly backend: MemBackend;
  }) {
    this.replica = parts.replica;
    this.services = parts.services;
    this.opened = parts.opened;
    this.backend = parts.backend;
  }

  /** Never settles if the process dies first. */
  static async open(options: SimMemberOptions): Promise<SimMember> {
    const { machine, process, rng, tuning, observer } = options;
    const logger = observer.logger(machine.name) ?? SILENT;
    const clock = machine.clock.of(process, tuning);
    const later = simLater(process, clock, () => rng.next() * tuning.turnMs);
    const disk = machine.disk.mount(process);
    const backend = new MemBackend({
      file: machine.file,
      disk,
      beforeCommit: () => machine.disk.commit(process),
    });
    process.onEnd(() => backend.crash());
    const { limits } = tuning;
    const folders = { snapshotFolder: SNAPSHOT_FOLDER, walFolder: WAL_FOLDER };
    const memberState = await openMemberState({
      ...folders,
      disk,
      backend,
      quotaBytes: -1,
      limits,
      logger,
    });
    const { opened, walStart } = memberState;
    observer.state(machine, opened, backend);
    let services: MemberServices | undefined;
    const peers = new MemberPeers({
      state: opened.state,
      planned: walStart === undefined ? machine.knownMembers : [],
      makeTransport: (wiring) =>
        new SimTransport({
          ...wiring,
          id: machine.id,
          url: machine.peerUrl,
          process,
          handleCall: (call, callOptions) =>
            services?.calls.handle(call, callOptions) ?? Promise.reject(new StoreError("Stopped")),
          peers: options.peers,
        }),
      onRemoved: options.onRemoved,
    });
    const replica = await openMemberReplica({
      disk,
      clock,
      later,
      random: rng.fork(),
      logger,
      limits,
      onFatal: options.onFatal,
      createCore: observer.createCore,
      walFolder: WAL_FOLDER,
      backend,
      memberState,
      peers,
      first: {
        clusterId: CLUSTER_ID,
        memberId: machine.id,
        entries: bootstrapEntries(options.firstMembers),
      },
      loneMember: (id) => unstartedMember(id, [machine.peerUrl]),
      checkOwner: () => undefined,
    });
    services = new MemberServices({
      member: { replica, watchHub: observer.hub(opened.watchHub), lessor: opened.lessor, backend },
      attributes: { name: machine.name, clientUrls: [`http://${machine.name}:2379`] },
      isStrict: true,
      learnersMax: 1,
      isConnected: (id) => peers.transport.isActive(id),
      callMember: simCalls(options.peers, peers.transport),
      electionMs: limits.electionTicks * limits.tickMs,
      requestTimeoutMs: limits.requestTimeoutMs ?? DEFAULT_REPLICA_LIMITS.requestTimeoutMs,
      scratchFolder: SNAPSHOT_FOLDER,
      requestBytesMax: 1_500_000,
      txnOpsMax: 128,
      progressIntervalMs: 2000,
      corruptCheckMs: tuning.corruptCheckMs,
      compactHashCheckMs: tuning.corruptCheckMs,
      clock,
      later,
      random: rng.fork(),
      logger,
      onFatal: options.onFatal,
    });
    return new SimMember({ replica, services, opened, backend });
  }

  /** Shuts down as on SIGTERM. */
  async close(): Promise<void> {
    await this.services.close();
    await this.replica.close();
    await this.backend.close();
  }
}

const SILENT: Logger = pino({ level: "silent" });

/** A member's machine. Its clock, disk and backend file outlive the member's processes. */
export class SimMachine {
  readonly id: bigint;
  readonly name: string;
  readonly peerUrl: string;
  readonly clock: SimClock;
  readonly disk: SimDisk;
  readonly file = new MemFile();
  /** The member's current process, or undefined while it is down. */
  process: SimProcess | undefined;
  /** Undefined while the member is down or starting. */
  member: SimMember | undefined;
  /** The peers to use until the member has learned the membership from its log. */
  readonly knownMembers: readonly Member[];
  /** The number of active faults that keep the member down. It is not restarted while this is positive. */
  restartBlocks = 0;
  /** Removed from the cluster, and never restarted. */
  isRetired = false;

  constructor(options: {
    readonly id: bigint;
    readonly timeline: Timeline;
    readonly rng: SplittableRng;
    readonly knownMembers: readonly Member[];
  }) {
    this.id = options.id;
    this.peerUrl = options.knownMembers.find(({ id }) => id === options.id)?.peerUrls[0] ?? "";
    this.knownMembers = options.knownMembers;
    this.name = options.id.toString(16);
    this.clock = new SimClock(options.timeline, options.rng.between(0, 1e9));
    this.disk = new SimDisk(options.rng);
  }
}
