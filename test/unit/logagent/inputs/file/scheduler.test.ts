import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { openInotify } from "../../../../../logagent/files/inotify.ts";
import { REOPEN_MS } from "../../../../../logagent/inputs/file/discovery/watcher.ts";
import { type ScheduledTask, Scheduler, TICK_MIN_MS } from "../../../../../logagent/inputs/file/scheduler.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

/** A clock that counts calls to sleep(). */
class CountingClock extends SettlingClock {
  sleeps = 0;

  override sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    this.sleeps += 1;
    return super.sleep(ms, options);
  }
}

function setUp() {
  const clock = new CountingClock();
  return { clock, scheduler: new Scheduler({ clock, logger: pino({ level: "silent" }) }) };
}

/** A task that ticks every `everyMs` and records the times. */
class PeriodicTask implements ScheduledTask {
  readonly ticksMs: number[] = [];
  readonly #clock: CountingClock;
  readonly #everyMs: number;

  constructor(clock: CountingClock, everyMs: number) {
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  async tick(): Promise<number> {
    this.ticksMs.push(this.#clock.monotonicMs());
    return this.#clock.monotonicMs() + this.#everyMs;
  }
}

suite("Scheduler", () => {
  test("inotify is tried again until an instance is free, with one warning", async (t) => {
    const clock = new CountingClock();
    const logged: string[] = [];
    const inotify = await openInotify();
    const open = t.mock.fn(
      async () => inotify,
      () => Promise.reject(new Error("EMFILE")),
      { times: 2 },
    );
    const logger = pino({}, { write: (line) => void logged.push(line) });
    const scheduler = new Scheduler({ clock, logger, openInotify: open });
    const task = new PeriodicTask(clock, 1_000);
    scheduler.add(task);
    await clock.advance(4 * REOPEN_MS);
    scheduler.remove(task);
    await clock.advance(1_000);
    assert.deepEqual([open.mock.callCount(), logged.length], [3, 1]);
  });

  test("a thousand tasks that are due together wake the agent as often as one", async () => {
    const { clock, scheduler } = setUp();
    const tasks = Array.from({ length: 1_000 }, () => new PeriodicTask(clock, 250));
    for (const task of tasks) scheduler.add(task);
    await clock.advance(1_000);
    for (const { ticksMs } of tasks) assert.deepEqual(ticksMs, [0, 250, 500, 750, 1_000]);
    assert.ok(clock.sleeps <= 15, `${clock.sleeps} sleeps in a second`);
    for (const task of tasks) scheduler.remove(task);
    await clock.advance(1_000);
    const { sleeps } = clock;
    await clock.advance(10_000);
    assert.equal(clock.sleeps, sleeps);
  });

  test("yields to the event loop between slow ticks that are due together", async () => {
    const { clock, scheduler } = setUp();
    let turn = 0;
    const turns: number[] = [];
    const tasks = Array.from({ length: 10 }, () => ({
      tick: async () => {
        turns.push(turn);
        clock.jump(6);
        return Number.POSITIVE_INFINITY;
      },
    }));
    for (const task of tasks) scheduler.add(task);
    while (turns.length < tasks.length) {
      await new Promise((resolve) => setImmediate(resolve));
      turn += 1;
    }
    assert.deepEqual(
      turns.map((one) => one - (turns[0] ?? 0)),
      [0, 0, 1, 1, 2, 2, 3, 3, 4, 4],
    );
    for (const task of tasks) scheduler.remove(task);
    await clock.advance(2_000);
  });

  test("requestTick() schedules the next tick as early as the minimum interval allows", async () => {
    const { clock, scheduler } = setUp();
    const task = new PeriodicTask(clock, 1_000);
    scheduler.add(task);
    await clock.advance(5);
    scheduler.requestTick(task);
    await clock.advance(500);
    assert.deepEqual(task.ticksMs, [0, TICK_MIN_MS]);
    scheduler.requestTick(task);
    await clock.advance(0);
    assert.deepEqual(task.ticksMs, [0, TICK_MIN_MS, 505]);
    scheduler.remove(task);
    await clock.advance(1_000);
  });

  test("a slow tick is not re-entered, and does not delay other tasks", async () => {
    const { clock, scheduler } = setUp();
    const slow = { begun: 0, end: Promise.withResolvers<number>() };
    const slowTask = {
      tick: () => {
        slow.begun += 1;
        return slow.end.promise;
      },
    };
    const other = new PeriodicTask(clock, 250);
    scheduler.add(slowTask);
    scheduler.add(other);
    await clock.advance(0);
    scheduler.requestTick(slowTask);
    await clock.advance(1_000);
    assert.equal(slow.begun, 1);
    assert.equal(other.ticksMs.length, 5);
    slow.end.resolve(100_000);
    await clock.advance(TICK_MIN_MS);
    assert.equal(slow.begun, 2);
    scheduler.remove(slowTask);
    scheduler.remove(other);
    await clock.advance(1_000);
  });
});
