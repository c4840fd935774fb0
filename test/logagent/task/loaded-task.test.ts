import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { type Entry, entrySchema } from "../../../conf/collect-config.ts";
import { idleStatus, startLoadedTask } from "../../../logagent/task/loaded-task.ts";
import type { TailTask } from "../../../logagent/task/types.ts";
import { eventually } from "../../support/process.ts";

const STOP = { drain: true, signal: new AbortController().signal };

/** A task whose code comes when the test says so. */
function loading() {
  const events: string[] = [];
  const start = (entry: Entry): TailTask => {
    events.push("start");
    return {
      entry,
      status: { ...idleStatus(entry), state: "running" },
      stop: async () => void events.push("stop"),
    };
  };
  const code = Promise.withResolvers<typeof start>();
  const entry: Entry = entrySchema.parse({ path: "/a", topic: "t" });
  const task = startLoadedTask(entry, { logger: pino({ level: "silent" }) }, () => code.promise);
  return { task, events, load: () => code.resolve(start), fail: code.reject };
}

suite("startLoadedTask()", () => {
  test("is starting until the code is there, and is the loaded task from then on", async () => {
    const { task, events, load } = loading();
    assert.equal(task.status.state, "starting");
    load();
    await eventually(() => assert.equal(task.status.state, "running"));
    await task.stop(STOP);
    assert.deepEqual(events, ["start", "stop"]);
  });

  test("never starts a task that was stopped before", async () => {
    const { task, events, load } = loading();
    const stopped = task.stop(STOP);
    load();
    await stopped;
    assert.deepEqual([events, task.status.state], [[], "stopped"]);
  });

  test("shows why the code can't be loaded", async () => {
    const { task, fail } = loading();
    fail(new Error("no such file"));
    await eventually(() => assert.deepEqual(task.status.problems, ["Cannot start the task: no such file"]));
    await task.stop(STOP);
  });
});
