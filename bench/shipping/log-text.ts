import { closeSync, globSync, openSync, readSync, writeSync } from "node:fs";
import { seededRandom } from "../../test/support/simulation/seeded-random.ts";

const LINE_BYTES = 150;
/** Far more than a batch, so that no codec sees the repetition. */
const BLOCK_LINES = 100_000;
const BROWSERS = [
  "Mozilla/5.0 (X11; Linux x86_64)",
  "curl/8.5.0",
  "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5)",
];

export interface LogFile {
  /** A glob, if only our agent ships it. */
  readonly path: string;
  readonly lines: number;
}

/** Generates a synthetic access log, identical in every run. */
export function accessLog(): Buffer {
  const random = seededRandom(1);
  const below = (limit: number) => Math.floor(random.next() * limit);
  const pick = (all: readonly unknown[]) => all[below(all.length)];
  const lines = Array.from({ length: BLOCK_LINES }, (_, line) => {
    const at = new Date(1_700_000_000_000 + line * 3).toISOString();
    const request = `GET /api/v1/${pick(["orders", "users", "cart"])}/${below(1e7)} HTTP/1.1`;
    const text = `10.${line & 255}.${below(256)}.${below(256)} - - [${at}] "${request}" ${pick([200, 200, 200, 304, 404, 500])} ${below(1e5)} "-" "${pick(BROWSERS)}"`;
    return `${text.padEnd(LINE_BYTES).slice(0, LINE_BYTES)}\n`;
  });
  return Buffer.from(lines.join(""));
}

/** Repeats `text` until the file reaches `size`. Empty lines are omitted, because some peers drop them. */
export function writeLog(
  path: string,
  text: Buffer,
  size: { readonly lines: number } | { readonly bytes: number },
): LogFile {
  const all = text
    .toString("latin1")
    .split(/\r?\n/)
    .filter((line) => line !== "");
  const block = Buffer.from(`${all.join("\n")}\n`, "latin1");
  const repeats = Math.ceil("lines" in size ? size.lines / all.length : size.bytes / block.length);
  const fd = openSync(path, "w");
  for (let left = repeats; left > 0; left -= 1) writeSync(fd, block);
  closeSync(fd);
  return { path, lines: repeats * all.length };
}

/** Reads the file into the page cache, where a fresh log would be, so that no contestant waits for the disk. */
export function warm({ path }: LogFile): void {
  const chunk = Buffer.allocUnsafe(1024 * 1024);
  for (const file of globSync(path)) {
    const fd = openSync(file, "r");
    while (readSync(fd, chunk) > 0);
    closeSync(fd);
  }
}
