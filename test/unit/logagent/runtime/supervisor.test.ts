import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { type Entry, entrySchema } from "../../../../conf/collect/entry.ts";
import type { InputTask, TaskStatus } from "../../../../logagent/inputs/task.ts";
import { Supervisor } from "../../../../logagent/runtime/supervisor.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../support/fakes/settling-clock.ts";
import { taskStatus } from "../control/status/task-status.ts";

const SENDER = { ip: "10.0.0.1", partitionBy: "10.0.0.1" };

const DRAIN_MS = 1_000;

const entry = (path: string, topic = "t"): Entry => entrySchema.parse({ path, topic });

/** A task that stops when the test resolves `drained`, or when its drain is aborted. */
class FakeTask implements InputTask {
  readonly entry: Entry;
  readonly status: TaskStatus;
  isStopping = false;
  wasAborted = false;
  readonly drained = Promise.withResolvers<void>();
  readonly catchUp = () => ({ bytes: 0, isPending: false, errors: [] });
  readonly #onStopped: () => void;

  constructor(entry: Entry, onStopped: () => void) {
    this.entry = entry;
    this.status = taskStatus({ path: entry.path, topic: entry.topic });
    this.#onStopped = onStopped;
  }

  async stop({ signal }: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.isStopping = true;
    const aborted = Promise.withResolvers<void>();
    const onAbort = () => {
      this.wasAborted = true;
      aborted.resolve();
    };
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    await Promise.race([this.drained.promise, aborted.promise]);
    signal.removeEventListener("abort", onAbort);
    this.#onStopped();
  }
}

function fixture() {
  const clock = new SettlingClock();
  const tasks: FakeTask[] = [];
  const live = new Map<string, string>();
  const orders: (readonly string[])[] = [];
  /** The number of live tasks at onClosed. */
  const tasksAtClose: number[] = [];
  const { log, lines } = recordedLog();
  const supervisor = new Supervisor({
    startTask: (one) => {
      assert.ok(!live.has(one.path), `two tasks at ${one.path}`);
      live.set(one.path, one.topic);
      const task = new FakeTask(one, () => live.delete(one.path));
      tasks.push(task);
      return task;
    },
    onConfig: (entries) => void orders.push(entries.map(({ path }) => path)),
    onClosed: async () => void tasksAtClose.push(live.size),
    drainMs: DRAIN_MS,
    clock,
    log,
  });
  const started = () => tasks.map((task) => `${task.entry.path} ${task.entry.topic}`);
  return { supervisor, clock, tasks, live, orders, tasksAtClose, lines, started };
}

const at = (tasks: readonly FakeTask[], index: number): FakeTask => {
  const task = tasks[index];
  assert.ok(task, `task ${index} was started`);
  return task;
};

suite("Supervisor", () => {
  test("apply() starts new tasks before it returns, and sets the order first", () => {
    const { supervisor, started, orders } = fixture();
    supervisor.apply([entry("/b"), entry("/a")], SENDER);
    assert.deepEqual(started(), ["/b t", "/a t"]);
    assert.deepEqual(orders, [["/b", "/a"]]);
  });

  test("apply() leaves unchanged tasks alone", () => {
    const { supervisor, tasks } = fixture();
    supervisor.apply([entry("/a"), entry("/b")], SENDER);
    supervisor.apply([entry("/b"), entry("/a"), entry("/c")], SENDER);
    assert.equal(tasks.length, 3);
    assert.deepEqual(
      tasks.map((task) => task.isStopping),
      [false, false, false],
    );
  });

  test("apply() starts new tasks while others still drain", async () => {
    const { supervisor, clock, tasks, started } = fixture();
    supervisor.apply([entry("/a")], SENDER);
    supervisor.apply([entry("/b")], SENDER);
    await clock.advance(0);
    assert.deepEqual(started(), ["/a t", "/b t"]);
    assert.equal(at(tasks, 0).isStopping, true);
    assert.equal(supervisor.tasks.length, 2);
    at(tasks, 0).drained.resolve();
    await supervisor.settled();
    assert.deepEqual(
      supervisor.tasks.map((task) => task.entry.path),
      ["/b"],
    );
  });

  test("a replaced task stops before its successor starts", async () => {
    const { supervisor, clock, tasks, started } = fixture();
    supervisor.apply([entry("/a", "old")], SENDER);
    supervisor.apply([entry("/a", "new")], SENDER);
    await clock.advance(0);
    assert.deepEqual(started(), ["/a old"]);
    at(tasks, 0).drained.resolve();
    await supervisor.settled();
    assert.deepEqual(started(), ["/a old", "/a new"]);
    assert.equal(at(tasks, 0).wasAborted, false);
  });

  test("the last config to arrive during a drain wins", async () => {
    const { supervisor, clock, tasks, started } = fixture();
    supervisor.apply([entry("/a", "v1")], SENDER);
    for (const topic of ["v2", "v3", "v4"]) supervisor.apply([entry("/a", topic)], SENDER);
    await clock.advance(0);
    at(tasks, 0).drained.resolve();
    await supervisor.settled();
    assert.deepEqual(started(), ["/a v1", "/a v4"]);
  });

  test("an entry that comes back while it drains is started again", async () => {
    const { supervisor, tasks, started } = fixture();
    supervisor.apply([entry("/a")], SENDER);
    supervisor.apply([], SENDER);
    supervisor.apply([entry("/a")], SENDER);
    at(tasks, 0).drained.resolve();
    await supervisor.settled();
    assert.deepEqual(started(), ["/a t", "/a t"]);
  });

  test("a drain that takes too long is aborted, with a WARN", async () => {
    const { supervisor, clock, tasks, started, lines } = fixture();
    supervisor.apply([entry("/a", "old")], SENDER);
    supervisor.apply([entry("/a", "new")], SENDER);
    await clock.advance(DRAIN_MS - 1);
    assert.equal(at(tasks, 0).wasAborted, false);
    await clock.advance(1);
    assert.equal(at(tasks, 0).wasAborted, true);
    assert.deepEqual(started(), ["/a old", "/a new"]);
    assert.ok(lines.some((line) => line.level === "warn" && line.path === "/a"));
  });

  test("close() waits for every drain until the signal aborts, and starts nothing new", async () => {
    const { supervisor, clock, tasks, tasksAtClose } = fixture();
    supervisor.apply([entry("/a"), entry("/b")], SENDER);
    const limit = new AbortController();
    let isClosed = false;
    const closing = supervisor.close({ signal: limit.signal }).then(() => {
      isClosed = true;
    });
    supervisor.apply([entry("/c")], SENDER);
    at(tasks, 0).drained.resolve();
    await clock.advance(10 * DRAIN_MS);
    assert.equal(isClosed, false);
    assert.deepEqual(tasksAtClose, []);
    limit.abort(new Error("time is over"));
    await closing;
    assert.deepEqual(
      tasks.map((task) => task.wasAborted),
      [false, true],
    );
    assert.equal(supervisor.tasks.length, 0);
    assert.deepEqual(tasksAtClose, [0]);
  });

  test("converges to the last config and never runs two tasks for a path, under any interleaving [slow]", async () => {
    const config = fc.uniqueArray(
      fc.record({ path: fc.constantFrom("/a", "/b", "/c"), topic: fc.constantFrom("t", "u") }),
      { selector: (one) => one.path },
    );
    const step = fc.oneof(
      fc.record({ kind: fc.constant("config" as const), config }),
      fc.record({ kind: fc.constant("drain" as const), index: fc.nat({ max: 20 }) }),
      fc.record({ kind: fc.constant("time" as const), ms: fc.nat({ max: 2 * DRAIN_MS }) }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 20 }), config, async (steps, last) => {
        const { supervisor, clock, tasks, live } = fixture();
        for (const one of steps) {
          if (one.kind === "config")
            supervisor.apply(
              one.config.map(({ path, topic }) => entry(path, topic)),
              SENDER,
            );
          else if (one.kind === "drain") tasks[one.index]?.drained.resolve();
          else await clock.advance(one.ms);
        }
        supervisor.apply(
          last.map(({ path, topic }) => entry(path, topic)),
          SENDER,
        );
        await clock.advance(3 * DRAIN_MS);
        await supervisor.settled();
        assert.deepEqual([...live].sort(), last.map(({ path, topic }) => [path, topic]).sort());
      }),
      { numRuns: 60 },
    );
  });
});
