import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { mustRun } from "../../support/namespace.ts";
import { temporaryFolder } from "../../support/process.ts";

const HEAD_BYTES = 24;
/** Indexed by the numbers in watched-disk.c. "acknowledged" is recorded by the writer itself, after each commit. */
const KINDS = [undefined, "written", "writtenThrough", "synced", "acknowledged"] as const;

export interface DiskEvent {
  readonly kind: (typeof KINDS)[number];
  readonly position: number;
  readonly bytes: Buffer;
}

/** Environment variables that preload watched-disk.c for files with this path prefix. Needs a C compiler. */
export function watchedDiskEnv(path: string): Readonly<Record<string, string>> {
  const library = join(temporaryFolder("watched-disk"), "watched-disk.so");
  const source = join(import.meta.dirname, "watched-disk.c");
  mustRun("cc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, source, "-ldl");
  return { LD_PRELOAD: library, WATCHED_PATH: path };
}

export function noteAcknowledged(journal: string): void {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt8(KINDS.indexOf("acknowledged"));
  appendFileSync(journal, head);
}

export function readJournal(journal: string): DiskEvent[] {
  const all = readFileSync(journal);
  const events: DiskEvent[] = [];
  for (let at = 0; at < all.length;) {
    const end = at + HEAD_BYTES + all.readUInt32LE(at + 16);
    const bytes = all.subarray(at + HEAD_BYTES, end);
    events.push({ kind: KINDS[all.readUInt8(at)], position: all.readUInt32LE(at + 8), bytes });
    at = end;
  }
  return events;
}
