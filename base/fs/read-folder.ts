import { type Dirent, opendirSync, readdirSync, statSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";

/** Reading a million names takes a second, so yield to the event loop after this many. */
const NAMES_PER_TURN = 2_000;
/** A folder of this size holds about a thousand names. Reading it in one call costs a third as much. */
const SMALL_FOLDER_BYTES = 16 * 1024;

/**
 * Yields a folder's entries in the kernel's order, one batch per turn of the event loop. A small folder comes as a
 * single batch. Throws the errors of `stat`, `opendir` and `readdir`, possibly after some batches.
 */
export async function* readFolder(folder: string): AsyncGenerator<readonly Dirent[]> {
  if (statSync(folder).size <= SMALL_FOLDER_BYTES) {
    yield readdirSync(folder, { withFileTypes: true });
    return;
  }
  const dir = opendirSync(folder, { bufferSize: NAMES_PER_TURN });
  try {
    for (;;) {
      const entries = readUpTo(NAMES_PER_TURN, () => dir.readSync());
      yield entries;
      if (entries.length < NAMES_PER_TURN) return;
      await nextTurn();
    }
  } finally {
    dir.closeSync();
  }
}

function readUpTo(count: number, read: () => Dirent | null): readonly Dirent[] {
  const entries: Dirent[] = [];
  while (entries.length < count) {
    const entry = read();
    if (entry === null) break;
    entries.push(entry);
  }
  return entries;
}
