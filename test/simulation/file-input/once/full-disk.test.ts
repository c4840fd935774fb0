import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Operation } from "../scenario.ts";
import { ackAll, append, poll, shipped, start, stop, truncate } from "../scenario-test.ts";
import { report } from "../shrink.ts";
import { simulate } from "../simulation.ts";

const full = { op: "fill data disk" } as const;
const crash = { op: "crash" } as const;
const LOSSES: Record<string, readonly Operation[]> = {
  "a possible loss": [...shipped, stop, append, { op: "delete" }, start, full],
  "a lost range": [append, poll, stop, { op: "delete" }, start, full],
  "a truncation": [...shipped, poll, poll, full, append, truncate],
};
const ENDS: Record<string, readonly Operation[]> = {
  "a crash": [crash],
  "a stop": [stop],
  "two crashes": [crash, start, poll, ackAll, crash],
  "a crash and a start without Kafka": [crash, { op: "brokers down" }, start, poll, poll, poll],
  "a crash after the disk has room again": [{ op: "free data disk" }, { op: "poll", ms: 6_000 }, crash],
};

for (const [loss, before] of Object.entries(LOSSES))
  suite(`while the data disk is full, the record of ${loss}`, () => {
    for (const [end, after] of Object.entries(ENDS))
      test(`survives ${end}`, async () => {
        const ops = [...before, poll, ackAll, { ...append, log: "b.log" }, poll, ackAll, ...after];
        const outcome = await simulate({ delivery: "exactly-once", ops });
        if (outcome.violation !== undefined) assert.fail(report(outcome));
        const { transcript } = outcome;
        const whileFull = transcript.slice(0, transcript.indexOf('{"op":"free data disk"}'));
        assert.ok(
          whileFull.some((line) => /committed .*"path":"\/b.log".*"offset":21/.test(line)),
          "shipping goes on",
        );
        const writes = transcript.filter((line) => /committed \S+\/loss\//.test(line));
        assert.equal(
          2 * writes.filter((line) => line.endsWith(" deleted")).length,
          writes.length,
          "no record stays in the topic",
        );
      });
  });
