import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { ByteWriter, Text } from "../../../../../../logagent/pipeline/encode/byte-writer.ts";
import { findTime } from "../../../../../../logagent/pipeline/rules/time/formats.ts";
import { HourCache } from "../../../../../../logagent/pipeline/rules/time/hour-cache.ts";
import { Timestamp, toRfc3339 } from "../../../../../../logagent/pipeline/rules/time/instant.ts";
import { LineTimes } from "../../../../../../logagent/pipeline/rules/time/line-times.ts";

/** In the repeated hour at the end of daylight saving time in Berlin. */
const WRITTEN_MS = Date.parse("2026-10-25T01:20:00Z");
const READ_MS = Date.parse("2026-12-25T00:00:00Z");

const some = (...texts: string[]) => fc.constantFrom(...texts);
const before = some("", "", "[", "INFO ", "1", "a=", "é ", "::1:22:33 ", "x".repeat(140));
const date = some(
  "2026-10-25 2",
  "2026-10-25T02",
  "25/Oct/2026:02",
  "Oct 26 04",
  "Sun Oct 25 02",
  "I1025 02",
  "10-25 02",
  "2026-02-30 02",
);
const clock = some(":00:00", ":19:59", ":20:30", ":59:59", ":59:60", ":61:00", ":00:001", ":0a:00");
const fraction = some("", ".5", ",123", ".123456789012", ":123", ":23", ":1234", ":23:45:10", ".123:4");
const zone = some(
  "",
  "Z",
  " INFO",
  " UTC",
  " +0100]",
  " -10",
  " PM",
  "\u202fPM",
  " 2025",
  " Japan",
  " Asia/Tokyo",
  "|x",
  " web-1",
  " am",
  " a.m.",
  " pM",
  " an1",
  " utc",
  "z",
  "_",
  ":",
);
const after = some("", " a", " 2024", " +0200", " EST", " [7] LOG:  x", " 2026-01-01 00:00:00");

test("HourCache.find() agrees with the full search, whatever lines came before [slow]", async () => {
  let found = 0;
  await fc.assert(
    fc.property(
      date,
      zone,
      fc.array(fc.tuple(before, clock, fraction, after), { minLength: 30 }),
      (day, word, rests) => {
        const times = new LineTimes({ timeZone: "Europe/Berlin" });
        const cache = new HourCache((parts) => times.instantOf(parts, READ_MS, WRITTEN_MS));
        for (const [front, minutes, digits, back] of rests) {
          const line = front + day + minutes + digits + word + back;
          const [text, time, out] = [new Text(), new Timestamp(), new ByteWriter()];
          text.moveTo(Buffer.from(`9${line}9`), 1, 1 + Buffer.byteLength(line));
          const lookup = cache.find(text, text.start, text.end, time);
          if (lookup === "unknown") continue;
          if (lookup === "found") time.writeRfc3339(out);
          const expected = times.of(line, undefined, READ_MS, WRITTEN_MS);
          assert.equal(out.written.toString(), expected === undefined ? "" : toRfc3339(expected), line);
          found += lookup === "found" ? 1 : 0;
        }
      },
    ),
    { numRuns: 500 },
  );
  assert.ok(found > 200, `only ${found} lines took the fast path`);
});

test("HourCache.find() agrees with the full search when the format and the time of the read change between lines [slow]", async () => {
  const readMs = fc.constantFrom(
    WRITTEN_MS - 3_600_000,
    WRITTEN_MS,
    READ_MS,
    Date.parse("2027-11-01T00:00:00Z"),
  );
  const lines = fc.array(fc.tuple(before, date, clock, fraction, zone, after), { minLength: 100 });
  await fc.assert(
    fc.property(fc.array(readMs, { minLength: 3 }), lines, (reads, all) => {
      const times = new LineTimes({ timeZone: "Europe/Berlin" });
      let nowMs = 0;
      const cache = new HourCache((parts) => times.instantOf(parts, nowMs));
      const [text, time] = [new Text(), new Timestamp()];
      for (const line of all.map((pieces) => pieces.join(""))) {
        for (nowMs of reads) {
          cache.expire();
          text.moveTo(Buffer.from(line));
          const lookup = cache.find(text, text.start, text.end, time);
          if (lookup === "unknown") continue;
          const parts = findTime(line);
          const expected = new Timestamp();
          assert.equal(lookup === "found", expected.set(parts && times.instantOf(parts, nowMs)), line);
          if (lookup === "found") assert.deepEqual(time, expected, line);
        }
      }
    }),
    { numRuns: 60 },
  );
});

test("HourCache.find() agrees with the full search if a line differs from the lines before it in one byte", () => {
  const times = new LineTimes({ timeZone: "UTC" });
  const [text, time] = [new Text(), new Timestamp()];
  const usuals = [
    "2026-10-25T02:19:30.123Z",
    "2026-10-25 02:19:30,123 INFO started",
    "2026-10-25 02:19:30:123 web1 started",
    "[25/Oct/2026:02:19:30 +0100] GET",
    "Oct 25 02:19:30 amy sshd",
    "Oct 25 02:19:30 an1 sshd",
    "Oct 25 02:19:30:12x sshd",
  ];
  for (const usual of usuals) {
    const cache = new HourCache((parts) => times.instantOf(parts, READ_MS));
    for (let at = 0; at <= usual.length; at++) {
      const changed = [..."079/:.,+ mZa_é"].map((one) => usual.slice(0, at) + one + usual.slice(at + 1));
      for (const line of [usual.slice(0, at), ...changed].flatMap((other) => [usual, usual, other])) {
        text.moveTo(Buffer.from(line));
        const lookup = cache.find(text, text.start, text.end, time);
        if (line === usual) assert.equal(lookup, "found");
        if (lookup === "unknown") continue;
        const parts = findTime(line);
        const expected = new Timestamp();
        assert.equal(lookup === "found", expected.set(parts && times.instantOf(parts, READ_MS)), line);
        if (lookup === "found") assert.deepEqual(time, expected, line);
      }
    }
  }
});
