import assert from "node:assert/strict";
import { test } from "node:test";
import { parseEntry } from "../../../../conf/collect/parse-entry.ts";
import { LineSearch } from "../../../../logagent/history/line-search.ts";

const START_MS = Date.UTC(2026, 0, 1);
const lineAt = (second: number) => `${new Date(START_MS + second * 1000).toISOString()} ${"x".repeat(74)}\n`;

function searchOf(bytes: Buffer, fields = {}) {
  const parsed = parseEntry({ path: "/a.log", topic: "t", ...fields });
  assert.ok(parsed.kind !== "invalid");
  const counter = { bytes: 0 };
  const read = (position: number, length: number) => {
    counter.bytes += length;
    return bytes.subarray(position, position + length);
  };
  const nowMs = START_MS + 30 * 86_400_000;
  const file = { read, size: bytes.length, logPath: "/a.log", mtimeMs: nowMs };
  return { counter, search: new LineSearch(file, parsed.value as never, nowMs) };
}

test("bisection finds the first line of a time in a tenth of the bytes, despite old dates in messages [slow]", () => {
  const lines = Array.from({ length: 300_000 }, (_, second) => lineAt(second % 7 === 3 ? -1e6 : second));
  const { search, counter } = searchOf(Buffer.from(lines.join("")));
  assert.equal(search.offsetOf(START_MS + 123_456_000, "early"), 123_456 * 100);
  assert.ok(counter.bytes < 3_000_000, `${counter.bytes}`);
  assert.deepEqual([search.offsetOf(0, "early"), search.offsetOf(START_MS * 2, "early")], [0, 30_000_000]);
});

test("bisection errs to the requested side where megabytes have no timestamp [slow]", () => {
  const { search } = searchOf(Buffer.from(lineAt(0) + "no time\n".repeat(500_000) + lineAt(10) + lineAt(20)));
  assert.ok(search.offsetOf(START_MS + 5_000, "early") <= 4_000_100);
  assert.equal(search.offsetOf(START_MS + 15_000, "late"), 4_000_200);
});

test("lines and times are found in UTF-16", () => {
  const text = `\ufeff${Array.from({ length: 2_000 }, (_, second) => lineAt(second)).join("")}`;
  const { search } = searchOf(Buffer.from(text, "utf16le"), { encoding: "utf-16" });
  assert.equal(search.firstMs(), START_MS);
  assert.equal(search.offsetOf(START_MS + 1_500_000, "early"), 2 + 1_500 * 200);
  assert.equal(search.lineStart(2 + 1_500 * 200 + 33), 2 + 1_500 * 200);
});

for (const [line, fields] of [
  ["2026-01-01 08:00:00 INFO up", { timeZone: "Asia/Shanghai" }],
  ["2026-01-01 08:00:00 INFO up", { timeZone: "+08:00", format: "json", lineTime: false }],
  ["took 1s at 1767225600", { timePattern: "at (?P<time>\\d+)" }],
  ['{"time":"2020-05-05T00:00:00Z","meta":{"at":1767225600}}', { timeField: "meta.at" }],
  [
    'due=2020-05-05T00:00:00Z at="2026-01-01 01:00:00"\r',
    { timeField: "at", timeZone: "Europe/Berlin", format: "raw", parse: { preset: "logfmt" } },
  ],
] as const)
  test(`firstMs() follows ${JSON.stringify(fields)}`, () => {
    assert.equal(searchOf(Buffer.from(`${line}\n`), fields).search.firstMs(), START_MS);
  });

/** Summer time ends in Berlin, and 03:00 becomes 02:00. */
const CHANGE_MS = Date.UTC(2025, 9, 26, 1);
const MINUTE_MS = 60_000;

/** The minutes from the change at which the lines that a replay selects were written. The log has 20 kB for each minute. */
function replayedMinutes(
  log: readonly number[],
  [since, until]: readonly [number, number],
  hasOffsets = false,
) {
  const lines = log.map((minute) => {
    const hours = minute < 0 ? 2 : 1;
    const local = new Date(CHANGE_MS + (minute + 60 * hours) * MINUTE_MS).toISOString().slice(0, 19);
    return `${`${local}${hasOffsets ? `+0${hours}:00` : ""} `.padEnd(999, "x")}\n`.repeat(20);
  });
  const bytes = Buffer.from(lines.join(""));
  const { search } = searchOf(bytes, { timeZone: "Europe/Berlin" });
  const range = { sinceMs: CHANGE_MS + since * MINUTE_MS, untilMs: CHANGE_MS + until * MINUTE_MS };
  const [from, to] = [search.offsetOf(range.sinceMs, "early"), search.offsetOf(range.untilMs, "late")];
  return log.filter((_, index) => {
    const start = index * 20_000;
    return start >= from && start + 20_000 <= to && search.isInRange(bytes, start, range);
  });
}

const minutes = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index);

for (const [name, range, expected] of [
  ["the first of two repeated hours", [-60, 0], minutes(-60, 60)],
  ["the second of two repeated hours", [0, 60], minutes(-60, 60)],
  ["the start of the first repeated hour", [-70, -50], [...minutes(-70, -50), ...minutes(0, 10)]],
  ["the end of the second repeated hour", [50, 70], [...minutes(-10, 0), ...minutes(50, 70)]],
  ["the hour before a repeated one", [-120, -60], minutes(-120, -60)],
  ["the hour after a repeated one", [60, 120], minutes(60, 120)],
] as const)
  test(`a replay of ${name} finds each line that may be from it`, () => {
    for (const log of [minutes(-180, 180), minutes(-20, 180), minutes(-180, 30)])
      assert.deepEqual(
        replayedMinutes(log, range),
        expected.filter((minute) => log.includes(minute)),
      );
    assert.deepEqual(replayedMinutes(minutes(-180, 180), range, true), minutes(range[0], range[1]));
  });
