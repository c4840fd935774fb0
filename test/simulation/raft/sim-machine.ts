import type { Member } from "../../../store/membership/types.ts";
import { MemFile } from "../../support/fakes/mem-backend.ts";
import type { SplittableRng } from "./chance.ts";
import { SimClock } from "./sim-clock.ts";
import { SimDisk } from "./sim-disk.ts";
import type { SimMember } from "./sim-member.ts";
import type { SimProcess } from "./sim-process.ts";
import type { Timeline } from "./timeline.ts";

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
