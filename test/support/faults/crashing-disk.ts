import type { Disk, DiskFile } from "../../../base/fs/disk.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";

/** The real disk, as seen by a process that can crash. After the crash, operations never run and never settle. */
export class CrashingDisk implements Disk {
  #pending = 0;
  readonly #open = new Set<DiskFile>();
  #operationsLeft = Number.POSITIVE_INFINITY;

  /** Operations in flight. */
  get pending(): number {
    return this.#pending;
  }

  get isDead(): boolean {
    return this.#operationsLeft <= 0;
  }

  /** Crashes after this many more operations. */
  dieAfter(operations: number): void {
    this.#operationsLeft = operations;
  }

  open(path: string, options: { readonly create: boolean }): Promise<DiskFile> {
    return this.#do(async () => this.#file(await nodeDisk.open(path, options)));
  }

  list(folder: string): Promise<readonly string[]> {
    return this.#do(() => nodeDisk.list(folder));
  }

  makeFolder(folder: string): Promise<void> {
    return this.#do(() => nodeDisk.makeFolder(folder));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#do(() => nodeDisk.rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.#do(() => nodeDisk.remove(path));
  }

  syncFolder(folder: string): Promise<void> {
    return this.#do(() => nodeDisk.syncFolder(folder));
  }

  #file(file: DiskFile): DiskFile {
    this.#open.add(file);
    return {
      size: () => this.#do(() => file.size()),
      read: (target, position) => this.#do(() => file.read(target, position)),
      write: (buffers, position) => this.#do(() => file.write(buffers, position)),
      truncate: (length) => this.#do(() => file.truncate(length)),
      sync: () => this.#do(() => file.sync()),
      close: () => this.#close(file),
    };
  }

  async #do<T>(operation: () => Promise<T>): Promise<T> {
    this.#operationsLeft -= 1;
    if (this.#operationsLeft < 0) {
      // The kernel closes the files of a dead process.
      await Promise.all([...this.#open].map((file) => this.#close(file)));
      return new Promise(() => undefined);
    }
    return this.#count(operation);
  }

  #close(file: DiskFile): Promise<void> {
    this.#open.delete(file);
    return this.#count(() => file.close());
  }

  async #count<T>(operation: () => Promise<T>): Promise<T> {
    this.#pending += 1;
    try {
      return await operation();
    } finally {
      this.#pending -= 1;
    }
  }
}
