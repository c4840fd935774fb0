import { seededRandom } from "../../support/simulation/seeded-random.ts";

/** A whole line, or a fragment of one that a rotation split. `from` and `to` are offsets in the log's stream. */
export interface Piece {
  readonly from: number;
  readonly to: number;
  /** Index of the content that contains it. */
  readonly content: number;
}

/** The writer's final record of exactly which bytes went to which file. */
export interface WriterManifest {
  readonly logs: readonly LogManifest[];
}

export interface LogManifest {
  readonly name: string;
  /** The successive contents at the log's path. Together they cover the log's whole stream. */
  readonly contents: readonly WrittenContent[];
}

/** Bytes [from, to) of the log's stream, written to one file after its creation or a truncation. */
export interface WrittenContent {
  readonly ino: string;
  readonly birthtimeNs: string;
  readonly from: number;
  readonly to: number;
}

/** One line in this many is long. */
const LONG_EVERY = 97;
const LONG_BYTES = 9_000;
const SHORT_BYTES_MAX = 1_200;

/** Pseudo-random text that makes lines differ, and compresses like real text. */
const filler = (() => {
  const random = seededRandom(1);
  const letters = "abcdefghijklmnopqrstuvwxyz      0123456789";
  const text = Array.from({ length: 4_096 }, () => letters[Math.floor(random.next() * letters.length)]);
  return text.join("").repeat(4);
})();

/** A log line, with its newline. It is derived from its number, so written data need not be stored. */
export function lineOf(log: string, number: number): string {
  const hash = Math.imul(number + 1, 2_654_435_761) >>> 0;
  const bytes = number % LONG_EVERY === 0 ? LONG_BYTES : hash % SHORT_BYTES_MAX;
  const at = hash % 4_096;
  return `${log} #${number} ${filler.slice(at, at + bytes)}\n`;
}

/** The number of a complete, intact line. Undefined for any other text. */
export function numberIn(log: string, text: string): number | undefined {
  if (!text.startsWith(`${log} #`)) return undefined;
  const end = text.indexOf(" ", log.length + 2);
  const number = Number(text.slice(log.length + 2, end));
  return end > 0 && Number.isSafeInteger(number) && lineOf(log, number) === `${text}\n` ? number : undefined;
}

/** The first `bytes` bytes of a log's stream, and the offset of each line. */
export function streamOf(
  log: string,
  bytes: number,
): { readonly text: string; readonly starts: readonly number[] } {
  const lines: string[] = [];
  const starts: number[] = [];
  for (let at = 0; at < bytes;) {
    const line = lineOf(log, lines.length);
    starts.push(at);
    lines.push(line);
    at += line.length;
  }
  return { text: lines.join("").slice(0, bytes), starts };
}

/** All possible records: the stream split at line starts (which must be ascending) and at content boundaries. */
export function piecesOf(
  contents: readonly WrittenContent[],
  lineStarts: readonly number[],
): readonly Piece[] {
  return contents.flatMap(({ from, to }, content) => {
    if (from === to) return [];
    const inside = lineStarts.slice(firstAbove(lineStarts, from), firstAbove(lineStarts, to - 1));
    const edges = [from, ...inside, to];
    return edges.slice(0, -1).map((edge, index) => ({ from: edge, to: edges[index + 1] ?? to, content }));
  });
}

/** Index of the first number above `bound`. */
function firstAbove(sorted: readonly number[], bound: number): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? 0) > bound) high = middle;
    else low = middle + 1;
  }
  return low;
}
