import { CodedError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import { type DiskOperation, MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import type { SimProcess } from "./sim-process.ts";
import type { SplittableRng } from "./splittable-rng.ts";

/** Only these operations wait for the device. The others complete in the page cache. */
const SLOW: ReadonlySet<DiskOperation> = new Set(["sync", "syncFolder"]);
/** These operations have no side effects, so they can complete within the calling event. */
const READING: ReadonlySet<DiskOperation> = new Set(["open", "read"]);

/** A machine's disk, with heavy-tailed sync latency, ENOSPC, EIO, and loss of unsynced data on power failure. */
export class SimDisk {
  readonly #rng: SplittableRng;
  readonly #memory = new MemoryDisk();
  /** Typical sync latency. */
  syncMs = 0.3;
  /** The number of failed operations. */
  failures = 0;
  /** Writes fail with ENOSPC. */
  isFull = false;
  /** The operation that fails with EIO, either once or until `repair()`. */
  #failing: { readonly operation: DiskOperation; readonly once: boolean } | undefined;

  constructor(rng: SplittableRng) {
    this.#rng = rng;
  }

  /** Returns a process's view of the disk. Operations run as its events, so none completes after its death. */
  mount(process: SimProcess): Disk {
    this.#memory.turn = (operation) => this.#turn(operation, process);
    return this.#memory.forProcess();
  }

  /** Simulates a backend commit on this disk, which takes as long as a sync and fails like one. */
  async commit(process: SimProcess): Promise<void> {
    await this.#turn("sync", process);
    if (this.isFull) this.#refuse("write");
  }

  fail(operation: DiskOperation, options: { readonly once: boolean }): void {
    this.#failing = { operation, ...options };
  }

  repair(): void {
    this.#failing = undefined;
    this.isFull = false;
    this.syncMs = 0.3;
  }

  /** Each unsynced write is kept, lost or torn. */
  powerCut(): void {
    this.#memory.crash({ random: this.#rng });
  }

  async #turn(operation: DiskOperation, process: SimProcess): Promise<void> {
    if (!READING.has(operation))
      await process.delay(SLOW.has(operation) ? this.#rng.longTail(this.syncMs) : 0);
    if (this.#failing?.operation === operation) {
      if (this.#failing.once) this.#failing = undefined;
      this.failures += 1;
      throw new CodedError("EIO", `EIO: i/o error, ${operation}`);
    }
    if (this.isFull && operation === "write") this.#refuse(operation);
  }

  #refuse(operation: DiskOperation): never {
    this.failures += 1;
    throw new CodedError("ENOSPC", `ENOSPC: no space left on device, ${operation}`);
  }
}
