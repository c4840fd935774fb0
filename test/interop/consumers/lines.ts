import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { ConsumedRecord } from "../../support/kafka/consume.ts";

const MIB = 1024 * 1024;

export const DATED_LINE = "2026-03-04T05:06:07.123456+01:00 INFO order 7 was paid";
const JSON_LINE = '{"level":"info","id":12345678901234567890,"price":1.50,"user":{"name":"Zoë \\"Z\\""}}';
export const LAST_LINE = "the last line";

/** Lines that tend to break consumers, with enough ordinary ones to trigger compression. */
export const LINES: readonly Buffer[] = [
  DATED_LINE,
  "",
  "",
  Buffer.from([0x61, 0xff, 0xfe, 0x00, 0x1b, 0xc3, 0x28, 0xed, 0xa0, 0x80, 0x7a]),
  'tab\t, return\r, quote ", backslash \\, 日本語, 🪵 and \u2028',
  JSON_LINE,
  '{"cut off":',
  ...Array.from({ length: 200 }, (_, number) => `request ${number} was served`),
  // The first compresses poorly, the second very well.
  createHash("shake256", { outputLength: MIB }).update("").digest("base64").slice(0, MIB),
  "€".repeat(MIB / 3 + 1),
  "",
  LAST_LINE,
].map((line) => Buffer.from(line));

export function fileOf(lines: readonly (Buffer | string)[]): Buffer {
  return Buffer.concat(lines.flatMap((line) => [Buffer.from(line), Buffer.from("\n")]));
}

/** Replaces invalid UTF-8 with U+FFFD. */
export function asText(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString());
}

export interface Piece {
  readonly text: Buffer | string;
  readonly part: string | undefined;
}

/** Reassembles a file from whole lines and parts of split lines. */
export function joined(pieces: readonly Piece[]): Buffer {
  const endOf = (part: string | undefined) => (!part || part.includes("/") ? "\n" : "");
  return Buffer.concat(pieces.flatMap(({ text, part }) => [Buffer.from(text), Buffer.from(endOf(part))]));
}

/** What the consumer programs should print for these records. */
export function printed(records: readonly ConsumedRecord[]): Buffer {
  return fileOf(records.map(({ headers, value }) => Buffer.concat([Buffer.from(`${headers.pos} `), value])));
}

/** Compares byte for byte. Long lines are shown as a prefix and a hash. */
export function assertSameLines(actual: Buffer, expected: Buffer): void {
  const short = (line: string) =>
    line.length < 300 ? line : `${line.slice(0, 200)}… ${createHash("sha256").update(line).digest("hex")}`;
  const lines = (bytes: Buffer) => bytes.toString("latin1").split("\n").map(short);
  assert.deepEqual(lines(actual), lines(expected));
}
