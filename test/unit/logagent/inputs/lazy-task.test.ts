import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { type Entry, entrySchema } from "../../../../conf/collect/entry.ts";
import { messagesOf } from "../../../../conf/diagnostics/problems.ts";
import { initialStatus, startLazyTask } from "../../../../logagent/inputs/lazy-task.ts";
import { UNKNOWN_BACKLOG } from "../../../../logagent/inputs/stop-goal.ts";
import type { InputTask } from "../../../../logagent/inputs/task.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { eventually } from "../../../support/process.ts";

const STOP = { drain: true, signal: new AbortController().signal };

/** A lazy task whose module loads when the test says so. */
function loading({ failures = 0 } = {}) {
  const events: string[] = [];
  const start = (entry: Entry): InputTask => {
    if (failures-- > 0) throw new Error("a bug");
    events.push("start");
    return {
      entry,
      status: { ...initialStatus(entry), state: "running" },
      catchUp: () => UNKNOWN_BACKLOG,
      stop: async () => void events.push("stop"),
    };
  };
  const code = Promise.withResolvers<typeof start>();
  const entry: Entry = entrySchema.parse({ path: "/a", topic: "t" });
  const clock = new ManualClock();
  const task = startLazyTask(entry, { clock, logger: pino({ level: "silent" }) }, () => code.promise);
  return { task, events, clock, load: () => code.resolve(start), fail: code.reject };
}

suite("startLazyTask()", () => {
  test("reports starting until the module has loaded, then delegates to the real task", async () => {
    const { task, events, load } = loading();
    assert.equal(task.status.state, "starting");
    load();
    await eventually(() => assert.equal(task.status.state, "running"));
    await task.stop(STOP);
    assert.deepEqual(events, ["start", "stop"]);
  });

  test("never starts a task that was already stopped", async () => {
    const { task, events, load } = loading();
    const stopped = task.stop(STOP);
    load();
    await stopped;
    assert.deepEqual([events, task.status.state], [[], "stopped"]);
  });

  test("retries a failed start", async () => {
    const { task, events, clock, load } = loading({ failures: 2 });
    load();
    await eventually(() =>
      assert.deepEqual(messagesOf(task.status.problems), ["Cannot start the task: a bug"]),
    );
    await eventually(() => {
      clock.advance(30_000);
      assert.deepEqual([events, task.status.state, task.status.problems], [["start"], "running", []]);
    });
    await task.stop(STOP);
  });

  test("reports why the module cannot be loaded", async () => {
    const { task, fail } = loading();
    fail(new Error("no such file"));
    await eventually(() =>
      assert.deepEqual(messagesOf(task.status.problems), ["Cannot start the task: no such file"]),
    );
    await task.stop(STOP);
  });
});
