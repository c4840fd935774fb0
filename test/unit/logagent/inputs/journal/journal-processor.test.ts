import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { JournalEntry } from "../../../../../conf/collect/inputs/journal.ts";
import { parseEntry } from "../../../../../conf/collect/parse-entry.ts";
import type { JournalProgress } from "../../../../../logagent/inputs/journal/checkpointer.ts";
import { parseCursor } from "../../../../../logagent/inputs/journal/cursor.ts";
import { JournalProcessor } from "../../../../../logagent/inputs/journal/journal-processor.ts";
import { NO_LOSSES } from "../../../../../logagent/inputs/journal/losses.ts";
import { initialPosition } from "../../../../../logagent/inputs/journal/position.ts";
import type { Message } from "../../../../../logagent/pipeline/messages/message.ts";

const ID = "a".repeat(32);
const START = { position: initialPosition([], "beginning"), notBeforeUs: 0, losses: NO_LOSSES };
const parsed = parseEntry({ journal: {}, topic: "t", multiline: { continuation: "^ ", maxLines: 3 } });
assert.ok(parsed.kind === "valid");
const DEPS = {
  entry: parsed.value as JournalEntry,
  usesAttributes: false,
  idSalt: undefined,
  own: undefined,
  wallMs: () => 0,
  onLoss: () => undefined,
};

type Written = Record<"stream" | "indent" | "lineBreak", string> & { readonly endsChunk: boolean };

function read(journal: readonly Written[], { position = START.position, ...rest }: JournalProgress) {
  const processor = new JournalProcessor(DEPS, { ...rest, position });
  const messages: Message<JournalProgress>[] = [];
  for (const [index, { stream, indent, lineBreak, endsChunk }] of journal.entries()) {
    if (index < (position.last?.seqnum ?? 0)) continue;
    const cursor = parseCursor(`s=${ID};i=${(index + 1).toString(16)};b=${ID};m=1;t=1;x=1`);
    const fields = new Map(Object.entries({ _STREAM_ID: [stream], _LINE_BREAK: [lineBreak] }));
    const record = { message: Buffer.from(`${indent}${stream}${index}`), skippedBytes: 0, fields };
    processor.process({ record, cursor, isCopy: false }, messages);
    if (endsChunk) messages.push(...processor.releaseGroups());
  }
  return [...messages, ...processor.releaseOverdue(0)].map(({ bytes, mark }) => ({
    text: String(bytes),
    mark,
  }));
}

test("JournalProcessor resumes from any mark with the same multiline records, and never mixes streams", async () => {
  const written = fc.record({
    stream: fc.constantFrom("a", "b", "c"),
    indent: fc.constantFrom("", " ", " "),
    lineBreak: fc.constantFrom("", "", "", "", "line-max"),
    endsChunk: fc.boolean(),
  });
  await fc.assert(
    fc.property(fc.array(written, { minLength: 15, maxLength: 30 }), (journal) => {
      const records = read(journal, START);
      const texts = records.map(({ text }) => text);
      assert.deepEqual(
        texts
          .join()
          .match(/\d+/g)
          ?.map(Number)
          .sort((x, y) => x - y),
        [...journal.keys()],
      );
      for (const [index, { text, mark }] of records.entries()) {
        assert.equal(new Set(text.match(/[abc]/g)).size, 1);
        const resent = read(journal, mark).map((record) => record.text);
        assert.deepEqual([...new Set([...texts.slice(0, index + 1), ...resent])], texts);
      }
    }),
    { numRuns: 40 },
  );
});

test("a piece without a rest swallows neither a line with another priority, nor a much later one", () => {
  function texts(priority: string, timeUs: number) {
    const processor = new JournalProcessor(
      { ...DEPS, entry: { ...DEPS.entry, multiline: undefined } },
      START,
    );
    const messages: Message<JournalProgress>[] = [];
    for (const [index, [text, lineBreak, level, us]] of (
      [
        ["piece", "line-max", "7", 1],
        ["next", "", priority, timeUs],
      ] as const
    ).entries()) {
      const cursor = parseCursor(`s=${ID};i=${index + 1};b=${ID};m=1;t=${us.toString(16)};x=1`);
      const fields = new Map(
        Object.entries({ _STREAM_ID: ["a"], _LINE_BREAK: [lineBreak], PRIORITY: [level] }),
      );
      processor.process(
        { record: { message: Buffer.from(text), skippedBytes: 0, fields }, cursor, isCopy: false },
        messages,
      );
    }
    return messages.map(({ bytes }) => String(bytes));
  }
  assert.deepEqual(texts("6", 2), ["piecenext"]);
  assert.deepEqual(texts("3", 2), ["piece", "next"]);
  assert.deepEqual(texts("6", 3_600_000_000), ["piece", "next"]);
});
