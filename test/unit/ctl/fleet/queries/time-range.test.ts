import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeText, timeRangeOf } from "../../../../../ctl/fleet/queries/time-range.ts";

process.env.TZ = "Europe/Berlin";
/** 10:00 in Berlin, on the day on which summer time began. */
const NOW_MS = Date.parse("2026-03-29T08:00:00Z");
const range = (since: string, until?: string) => rangeText(timeRangeOf({ since, until }, NOW_MS));

test("--since and --until take times of day, dates and ages", () => {
  assert.equal(range("09:00", "09:30:15"), "2026-03-29T07:00:00Z to 2026-03-29T07:30:15Z");
  assert.equal(range("23:00", "4:00"), "2026-03-28T22:00:00Z to 2026-03-29T02:00:00Z");
  assert.equal(range("09:00", "11:00"), "2026-03-29T07:00:00Z to 2026-03-29T08:00:00Z");
  assert.equal(range("2026-03-01", "2026-03-01 09:00"), "2026-02-28T23:00:00Z to 2026-03-01T08:00:00Z");
  assert.equal(
    range("2026-03-01t09:00:00z", "2026-03-01T12:00:00+02:00"),
    "2026-03-01T09:00:00Z to 2026-03-01T10:00:00Z",
  );
  assert.equal(range("1d2h", "30m ago"), "2026-03-28T06:00:00Z to 2026-03-29T07:30:00Z");
});

test("an invalid, empty or future range is a usage error", () => {
  for (const since of ["", "9", "25:00", "2026-02-30", "03/01/2026", "2027-01-01", "now"])
    assert.throws(() => range(since), { name: "UsageError" }, since);
  assert.throws(() => range("1h", "2h"), /is not after/);
});
