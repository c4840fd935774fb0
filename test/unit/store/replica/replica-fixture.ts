import { type Logger, pino } from "pino";
import type { Disk, DiskFile } from "../../../../base/fs/disk.ts";
import type { Random } from "../../../../base/random.ts";
import { openReplica, type ReplicaOptions } from "../../../../store/replica/open-replica.ts";
import type { ReadyLoop } from "../../../../store/replica/ready-loop.ts";
import type { ProposeOptions } from "../../../../store/replica/replica.ts";
import type { ReplicaLimits } from "../../../../store/replica/replica-limits.ts";
import type { SnapshotStore } from "../../../../store/replica/snapshot-exchange.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { EMPTY_LIST, type ListImage, ListState, proposal } from "../../../support/raft/list-state.ts";
import { bootstrapEntries, NO_PEERS, NO_SNAPSHOTS } from "../../../support/raft/no-peers.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

export const FOLDER = "/data/wal";

/** A replica of a ListState, on an in-memory disk with a manual clock. */
export class ReplicaFixture {
  readonly memory = new MemoryDisk();
  /** Wraps the disk that the replica gets. */
  wrapDisk: (disk: Disk) => Disk = (disk) => disk;
  readonly clock = new ManualClock();
  readonly random: Random;
  readonly fatal: unknown[] = [];
  readonly logged: Record<string, unknown>[] = [];
  readonly logger: Logger;

  constructor(seed = 1) {
    this.random = seededRandom(seed);
    this.logger = pino({ level: "info" }, { write: (line) => void this.logged.push(JSON.parse(line)) });
  }

  open(
    options: {
      readonly image?: ListImage;
      readonly state?: ListState;
      readonly limits?: Partial<ReplicaLimits>;
      readonly memberId?: bigint;
      readonly force?: ReplicaOptions<ListState>["force"];
      readonly snapshots?: SnapshotStore;
    } = {},
  ): Promise<ReadyLoop<ListState>> {
    return openReplica({
      disk: this.wrapDisk(this.memory.forProcess()),
      folder: FOLDER,
      clock: this.clock,
      random: this.random,
      logger: this.logger,
      clusterId: 0xc1n,
      memberId: options.memberId ?? 0xa1n,
      firstEntries: bootstrapEntries([options.memberId ?? 0xa1n]),
      snapshots: options.snapshots ?? NO_SNAPSHOTS,
      connect: () => NO_PEERS,
      state: options.state ?? new ListState(options.image ?? EMPTY_LIST),
      onFatal: (error) => this.fatal.push(error),
      limits: { segmentBytes: 8 * 1024, ...options.limits },
      ...(options.force !== undefined && { force: options.force }),
    });
  }
}

const forever = new AbortController().signal;

/** Proposes a value and resolves with the state machine's response as text. */
export async function put(
  replica: ReadyLoop<ListState>,
  value: string,
  options: Partial<ProposeOptions> = {},
): Promise<string> {
  const requestId = replica.nextRequestId();
  const outcome = await replica.propose(requestId, proposal(requestId, value), {
    signal: forever,
    ...options,
  });
  if (outcome.kind !== "done") throw outcome.error;
  return Buffer.from(outcome.response).toString();
}

export function read(replica: ReadyLoop<ListState>, signal: AbortSignal = forever): Promise<void> {
  return replica.readIndex({ signal });
}

/** Waits for `count` event loop iterations. */
export async function turns(count: number): Promise<void> {
  for (let i = 0; i < count; i += 1) await new Promise((resolve) => setImmediate(resolve));
}

/** A disk whose files ignore sync(). */
export function withoutSync(disk: Disk): Disk {
  return {
    ...disk,
    open: async (path, options): Promise<DiskFile> => ({
      ...(await disk.open(path, options)),
      sync: async () => undefined,
    }),
  };
}
