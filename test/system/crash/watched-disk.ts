import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../support/namespace.ts";
import { temporaryFolder } from "../../support/process.ts";

const HEAD_BYTES = 24;
/** By their numbers in watched-disk.c. The writer itself notes that a commit has resolved. */
const KINDS = [undefined, "written", "writtenThrough", "synced", "acknowledged"] as const;

export interface DiskEvent {
  readonly kind: (typeof KINDS)[number];
  readonly position: number;
  readonly bytes: Buffer;
}

/** Variables that put watched-disk.c between a process and the files whose paths begin so. It needs a C compiler. */
export function watchedDiskEnv(path: string): Readonly<Record<string, string>> {
  const library = join(temporaryFolder("watched-disk"), "watched-disk.so");
  const source = join(import.meta.dirname, "watched-disk.c");
  must("cc", "-Wall", "-Werror", "-shared", "-fPIC", "-o", library, source, "-ldl");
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
  for (let at = 0; at < all.length; ) {
    const end = at + HEAD_BYTES + all.readUInt32LE(at + 16);
    const bytes = all.subarray(at + HEAD_BYTES, end);
    events.push({ kind: KINDS[all.readUInt8(at)], position: all.readUInt32LE(at + 8), bytes });
    at = end;
  }
  return events;
}
