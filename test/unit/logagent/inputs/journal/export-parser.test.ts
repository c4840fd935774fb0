import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ExportParser,
  FIELD_BYTES_MAX,
  fieldOf,
  JOURNAL_MESSAGE_BYTES_MAX,
} from "../../../../../logagent/inputs/journal/export-parser.ts";

function binary(name: string, value: string): string {
  const size = Buffer.alloc(8);
  size.writeUInt32LE(value.length);
  return `${name}\n${size.toString("latin1")}${value}\n`;
}

function parsed(text: string, chunkBytes: number) {
  const [bytes, parser] = [Buffer.from(text, "latin1"), new ExportParser()];
  const starts = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, i) => i * chunkBytes);
  return starts.flatMap((at) => parser.push(bytes.subarray(at, at + chunkBytes)));
}

test("ExportParser.push() finds the same entries wherever the chunks are split", () => {
  const forged = "a\n\n__CURSOR=forged\n\n";
  const text = [
    `__CURSOR=1\n${binary("MESSAGE", forged)}A=x=y\n${binary("A", "0123456789")}B=\n\n`,
    "__CURSOR=2\nMESSAGE=\nMESSAGE=\xc3\xa4\nC=\xc3\xa4\n\n",
    "__CURSOR=3\nD=unfinished\n__CURSOR=4\n\n__CURSOR=5\nMESSAGE=not yet\n",
  ].join("");
  for (let chunkBytes = 1; chunkBytes <= text.length; chunkBytes++) {
    const entries = parsed(text, chunkBytes).map(({ message, fields }) => [
      message.toString(),
      Object.fromEntries(fields),
    ]);
    assert.deepEqual(entries, [
      [forged, { __CURSOR: ["1"], A: ["x=y", "0123456789"], B: [""] }],
      ["\nä", { __CURSOR: ["2"], C: ["ä"] }],
      ["", { __CURSOR: ["3"], D: ["unfinished"] }],
      ["", { __CURSOR: ["4"] }],
    ]);
  }
});

test("ExportParser.push() enforces its size limits, but keeps the fields that identify the writer", () => {
  const many = `L=${"l".repeat(FIELD_BYTES_MAX)}\n`.repeat(5);
  const text = `__CURSOR=1\n${binary("CORE", "c".repeat(200_000))}${many}MESSAGE=${"m".repeat(JOURNAL_MESSAGE_BYTES_MAX + 9)}\n_PID=7\n\n`;
  const [record] = parsed(text, 65_536);
  assert.ok(record !== undefined);
  assert.deepEqual([record.message.length, record.skippedBytes], [JOURNAL_MESSAGE_BYTES_MAX, 9]);
  assert.deepEqual(
    [fieldOf(record, "CORE"), record.fields.get("L")?.at(-1), fieldOf(record, "_PID")],
    ["[truncated]", "[truncated]", "7"],
  );
});

test("ExportParser.push() rejects another format", () => {
  assert.throws(() => parsed("x".repeat(1000), 100), /not in the export format/);
});
