import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { type Limits, type LogReading, type LogRecord, logRules, readWhole } from "./log-fixture.ts";
import { type ProgramWrite, type Runtime, runtimeLog } from "./runtime-log.ts";

const START_MS = Date.UTC(2030, 0, 2, 3, 4, 5);

const text = fc
  .array(
    fc.constantFrom(
      "a",
      "bc",
      "\n",
      "\n",
      "\n",
      "\r\n",
      "\r",
      " at x\n",
      "START ",
      "é",
      "漢字",
      "😀",
      '"',
      "\\",
      "\t<&>",
      "\u2028",
      "\0",
      "defghijklmnopqrstuvwxyz",
    ),
    { maxLength: 8 },
  )
  .map((pieces) => Buffer.from(pieces.join("")));
const writes = (pauseMs: number): fc.Arbitrary<ProgramWrite[]> =>
  fc
    .array(
      fc.record({
        stream: fc.constantFrom("stdout" as const, "stderr" as const),
        text,
        pauseMs: fc.nat(pauseMs),
      }),
      { maxLength: 20 },
    )
    .map((all) => {
      let atMs = START_MS;
      return all.map(({ stream, text, pauseMs }) => {
        atMs += pauseMs;
        return { stream, text, atMs };
      });
    });
const runtime = fc.constantFrom<Runtime>("docker", "containerd", "conmon");
const reading: fc.Arbitrary<LogReading> = fc.record({
  capacity: fc.integer({ min: 1, max: 3000 }),
  room: fc.integer({ min: 1, max: 12 }),
  sizes: fc.array(fc.nat(4000), { maxLength: 6 }),
});

function textOf(records: readonly LogRecord[], stream: string): string[] {
  const lines: string[] = [];
  let isOpen = false;
  for (const record of records) {
    if (record.stream !== stream) continue;
    lines.push((isOpen ? lines.pop() : "") + Buffer.from(record.text, "latin1").toString());
    isOpen = record.part !== undefined && !record.part.includes("/");
  }
  return lines;
}

suite("readLog() with arbitrary program output", () => {
  test("returns the lines of each stream, for any runtime, row size and read pattern [slow]", async () => {
    const property = fc.property(
      writes(10),
      runtime,
      fc.integer({ min: 4, max: 40 }),
      reading,
      (all, by, bufferBytes, reads) => {
        // Docker writes JSON, so a character split at its buffer boundary is lost before the agent can read it.
        const buffer = by === "docker" ? 10_000 : bufferBytes;
        const log = runtimeLog(all, { runtime: by, bufferBytes: buffer });
        const records = readWhole(log, logRules(), {
          ...reads,
          sizes: (reads.sizes ?? []).map((size) => size % (log.length + 1)),
        });
        for (const stream of ["stdout", "stderr"]) {
          const written = Buffer.concat(
            all.filter((one) => one.stream === stream).map((one) => one.text),
          ).toString();
          const lines = written.split(/\r?\n/);
          if (lines.at(-1) === "") lines.pop();
          assert.deepEqual(textOf(records, stream), lines);
        }
      },
    );
    await fc.assert(property, { numRuns: 1000 });
  });

  test("returns the same records however the reads are split, with a restart after each [slow]", async () => {
    const limits: fc.Arbitrary<Limits> = fc.record({
      lineBytesMax: fc.integer({ min: 8, max: 60 }),
      rowBytesMax: fc.integer({ min: 60, max: 300 }),
      spreadBytesMax: fc.integer({ min: 100, max: 1000 }),
      linesMax: fc.integer({ min: 2, max: 5 }),
      truncatedBytes: fc.constantFrom(undefined, undefined, 7),
      encoding: fc.constantFrom("utf-8", "utf-8", "latin1"),
    });
    const property = fc.property(
      writes(4000),
      runtime,
      fc.integer({ min: 4, max: 40 }),
      limits,
      fc.constantFrom(undefined, "^START", "^\\S"),
      fc.constantFrom("", "not of a runtime\n", "{}\n"),
      reading,
      (all, by, bufferBytes, bounds, start, foreign, reads) => {
        const rules = logRules({ ...bounds, ...(start === undefined ? {} : { start }) });
        const log = Buffer.concat([
          runtimeLog(all, { runtime: by, bufferBytes }),
          Buffer.from(foreign),
          runtimeLog(all, { runtime: by, bufferBytes }),
        ]);
        const sizes = (reads.sizes ?? []).map((size) => size % (log.length + 1));
        assert.deepEqual(readWhole(log, rules, { ...reads, sizes }), readWhole(log, rules));
      },
    );
    await fc.assert(property, { numRuns: 1000 });
  });

  test("splits a long line at character boundaries into parts within the limit [slow]", async () => {
    const property = fc.property(
      writes(10),
      fc.integer({ min: 4, max: 40 }),
      fc.integer({ min: 12, max: 60 }),
      reading,
      (all, bufferBytes, lineBytesMax, reads) => {
        const log = runtimeLog(all, { runtime: "containerd", bufferBytes });
        const records = readWhole(log, logRules({ lineBytesMax }), {
          ...reads,
          sizes: (reads.sizes ?? []).map((size) => size % (log.length + 1)),
        });
        for (const record of records) {
          assert.ok(
            record.text.length <= lineBytesMax,
            `${record.text.length} bytes of at most ${lineBytesMax}`,
          );
          assert.ok(!Buffer.from(record.text, "latin1").toString().includes("\ufffd"));
        }
        for (const stream of ["stdout", "stderr"]) {
          const written = Buffer.concat(
            all.filter((one) => one.stream === stream).map((one) => one.text),
          ).toString();
          const lines = written.split(/\r?\n/);
          if (lines.at(-1) === "") lines.pop();
          assert.deepEqual(textOf(records, stream), lines);
        }
      },
    );
    await fc.assert(property, { numRuns: 1000 });
  });
});
