import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { append, copytruncate, poll, rotate, start, stop } from "./scenario-test.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const ignored = [stop, append, { op: "wait", ms: 120_000 } as const, start, poll, poll];

suite("a log that ignoreOlderThanSeconds skips is shipped if it is written and rotated between two scans", () => {
  for (const rotation of [copytruncate, rotate, { ...rotate, noCreate: true }])
    for (const settings of [{}, { inotify: {} }, { isWide: true }, { delivery: "exactly-once" } as const])
      test(`${JSON.stringify(rotation)}, with ${JSON.stringify(settings)}`, async () => {
        const ops = [...ignored, append, rotation, poll, poll, append, poll];
        const outcome = await simulate({ ...settings, ignoreOlderThanSeconds: 60, ops });
        const result = [outcome.violation, outcome.values.length, outcome.losses];
        assert.deepEqual(result, [undefined, 3, 0], report(outcome));
      });
});

test("so is one that is written and rotated without a successor during a stop", async () => {
  const ops = [...ignored, stop, append, { ...rotate, noCreate: true }];
  const outcome = await simulate({ naming: "dated", ignoreOlderThanSeconds: 60, ops });
  assert.deepEqual([outcome.violation, outcome.values.length], [undefined, 2], report(outcome));
});

suite("ignoreOlderThanSeconds skips no line that was written", () => {
  const outage = { op: "wait", ms: 120_000 } as const;
  const cases = {
    "to a new log during a long stop": [[poll, poll, stop, append, outage], 1],
    "to a new log during a long stall": [[poll, poll, append, outage], 1],
    "after a rotation during a long stop": [[append, poll, stop, rotate, append, outage], 2],
  } as const;
  for (const [name, [ops, lines]] of Object.entries(cases))
    for (const settings of [{}, { inotify: {} }, { delivery: "exactly-once" } as const])
      test(`${name}, with ${JSON.stringify(settings)}`, async () => {
        const outcome = await simulate({
          barriers: "periodic",
          ...settings,
          ignoreOlderThanSeconds: 60,
          ops,
        });
        const result = [outcome.violation, outcome.values.length, outcome.losses];
        assert.deepEqual(result, [undefined, lines, 0], report(outcome));
      });
});
