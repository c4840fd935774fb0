import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, writeFileSync, writeSync } from "node:fs";
import path from "node:path";
import { temporaryFolder } from "../process.ts";

/**
 * Environment variables that subject a process to {@link DiskFaults}. The faults apply to the data folder of
 * `logstore`, or to `folder`, which must be a child of the DiskFaults' `memberFolder`. Needs a C compiler.
 */
export function diskFaultsEnv(folder?: string): Readonly<Record<string, string>> {
  library ??= build();
  return { LD_PRELOAD: library, ...(folder === undefined ? {} : { DISK_FAULTS_FOLDER: folder }) };
}

let library: string | undefined;

/** The faults injected into one member's disk. They can be changed while the member runs. */
export class DiskFaults {
  readonly #file: string;

  /** `memberFolder` is the parent of the data folder. Construct this before starting the member. */
  constructor(memberFolder: string) {
    mkdirSync(memberFolder, { recursive: true });
    this.#file = path.join(memberFolder, "disk-faults");
    writeFileSync(this.#file, Buffer.alloc(16));
    this.heal();
  }

  /** Adds `delayMs` to each sync. */
  slow(delayMs: number): void {
    this.#set(delayMs * 1_000, -1);
  }

  /** Writes fail with ENOSPC once files have grown by `freeBytes`. */
  full(freeBytes: number): void {
    this.#set(0, freeBytes);
  }

  heal(): void {
    this.#set(0, -1);
  }

  /** Writes in place, because the member has the file memory-mapped. */
  #set(syncDelayUs: number, freeBytes: number): void {
    const numbers = Buffer.alloc(16);
    numbers.writeBigInt64LE(BigInt(syncDelayUs), 0);
    numbers.writeBigInt64LE(BigInt(freeBytes), 8);
    const file = openSync(this.#file, "r+");
    writeSync(file, numbers, 0, numbers.length, 0);
    closeSync(file);
  }
}

function build(): string {
  const source = path.join(import.meta.dirname, "disk-faults.c");
  const target = path.join(temporaryFolder("disk-faults"), "disk-faults.so");
  try {
    execFileSync("cc", ["-O1", "-Wall", "-Werror", "-shared", "-fPIC", "-o", target, source, "-ldl"], {
      stdio: ["ignore", "ignore", "pipe"],
    });
  } catch (error) {
    throw new Error("Cannot build disk-faults.c: the tests need a C compiler, `cc` on the PATH", {
      cause: error,
    });
  }
  return target;
}
