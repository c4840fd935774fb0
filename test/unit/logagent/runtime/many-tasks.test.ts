import assert from "node:assert/strict";
import { appendFileSync, readdirSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { systemClock } from "../../../../base/async/clock.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { type Entry, isFileEntry } from "../../../../conf/collect/entry.ts";
import { followPaths } from "../../../../logagent/inputs/file/follow-paths.ts";
import { startTailTask } from "../../../../logagent/inputs/file/input.ts";
import { Scheduler } from "../../../../logagent/inputs/file/scheduler.ts";
import { Supervisor } from "../../../../logagent/runtime/supervisor.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { until } from "../../../support/process.ts";
import { TEST_SEED } from "../../../support/seed.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { SourceFixture } from "../../../support/source-fixture.ts";

const SENDER = { ip: "10.0.0.1", partitionBy: "10.0.0.1" };

const { signal: NEVER } = new AbortController();
const WAIT = { timeoutMs: 60_000 };

/** A supervisor wired up as in the agent. */
function supervise(fixture: SourceFixture): Supervisor {
  const deps = { ...fixture.deps, clock: systemClock };
  const scheduler = new Scheduler(deps);
  return new Supervisor({
    startTask: (entry) => {
      assert.ok(isFileEntry(entry));
      return startTailTask(entry, deps, scheduler);
    },
    onConfig: (entries) => void followPaths(entries.filter(isFileEntry), fixture.deps),
    onClosed: () => deps.registry.shutDown(),
    drainMs: 10_000,
    clock: systemClock,
    log: recordedLog().log,
  });
}

/** Counts the resources that a process could leak. */
function handles(): Readonly<Record<string, number>> {
  const count = (kind: string) => process.getActiveResourcesInfo().filter((one) => one === kind).length;
  return {
    descriptors: readdirSync("/proc/self/fd").length,
    watchers: count("FSEventWrap"),
    timers: count("Timeout"),
  };
}

suite("many tasks", () => {
  test("a thousand tasks all ship, and stopping them takes a few checkpoint writes, not one each [slow]", async () => {
    let renames = 0;
    const rename = (from: string, to: string) => {
      renames += 1;
      return nodeDisk.rename(from, to);
    };
    await using fixture = await SourceFixture.open({ disk: { ...nodeDisk, rename } });
    const before = handles();
    const entries: Entry[] = [];
    for (let i = 0; i < 1_000; i++) {
      const path = fixture.path(`${i}.log`);
      writeFileSync(path, `first of ${i}\n`);
      entries.push(fixture.entry({ path, topic: `t${i % 10}` }));
    }
    const supervisor = supervise(fixture);
    supervisor.apply(entries, SENDER);
    assert.equal(supervisor.tasks.length, 1_000);
    await until(() => fixture.sink.arrived.length === 1_000, "each ships its line", WAIT);
    for (let i = 0; i < 1_000; i++) appendFileSync(fixture.path(`${i}.log`), `second of ${i}\n`);
    await until(() => fixture.sink.arrived.length === 2_000, "each ships what it grows by", WAIT);
    assert.equal(new Set(fixture.sink.lines()).size, 2_000);
    await fixture.checkpoints.persisted();
    renames = 0;
    await supervisor.close({ signal: NEVER });
    assert.equal(supervisor.tasks.length, 0);
    assert.ok(renames <= 2 * 3, `${renames / 2} checkpoints were written`);
    await until(() => isNoMore(handles(), before), "no handle is left", WAIT);
  });

  test(`a config that changes 300 times in a row loses nothing and repeats nothing (seed ${TEST_SEED}) [slow]`, async () => {
    const random = seededRandom(TEST_SEED);
    await using fixture = await SourceFixture.open();
    const before = handles();
    const names = Array.from({ length: 20 }, (_, i) => `${i}.log`);
    const written = new Map(names.map((name) => [name, 0]));
    const grow = (name: string) => {
      const line = written.get(name) ?? 0;
      appendFileSync(fixture.path(name), `${name} ${line}\n`);
      written.set(name, line + 1);
    };
    names.forEach(grow);
    writeFileSync(fixture.path("stays"), "");
    const stays = fixture.entry({ path: fixture.path("stays"), topic: "stays" });
    const supervisor = supervise(fixture);
    supervisor.apply([stays], SENDER);
    const untouched = supervisor.tasks[0];
    for (let change = 0; change < 300; change++) {
      const entries = names
        .filter(() => random.next() < 0.7)
        .map((name) =>
          fixture.entry({ path: fixture.path(name), topic: `t${Math.floor(random.next() * 3)}` }),
        );
      entries.splice(Math.floor(random.next() * entries.length), 0, stays);
      supervisor.apply(entries, SENDER);
      for (const name of names) if (random.next() < 0.2) grow(name);
      appendFileSync(fixture.path("stays"), `${change}\n`);
      // Occasionally let the tasks make progress between changes.
      await pause(change % 5 === 0 ? 20 : 1);
    }
    supervisor.apply([stays, ...names.map((name) => fixture.entry({ path: fixture.path(name) }))], SENDER);
    const total = [...written.values()].reduce((sum, lines) => sum + lines, 300);
    await until(() => fixture.sink.arrived.length >= total, "everything arrives", WAIT);
    await supervisor.settled();
    for (const [name, lines] of written) {
      const arrived = fixture.sink.arrived.filter(({ path }) => path === fixture.path(name));
      const expected = Array.from({ length: lines }, (_, line) => `${name} ${line}`);
      assert.deepEqual(
        arrived.map(({ value }) => value.toString()),
        expected,
        "each line once, in order",
      );
    }
    assert.deepEqual(
      fixture.sink.lines("stays"),
      Array.from({ length: 300 }, (_, change) => `${change}`),
    );
    assert.equal(
      supervisor.tasks.find((task) => task.entry.path === stays.path),
      untouched,
    );
    assert.equal(supervisor.tasks.length, names.length + 1);
    assert.equal([...fixture.checkpoints.all()].length, names.length + 1, "one record a file");
    await supervisor.close({ signal: NEVER });
    await until(() => isNoMore(handles(), before), "no handle is left", WAIT);
  });
});

function isNoMore(now: ReturnType<typeof handles>, before: ReturnType<typeof handles>): boolean {
  return Object.entries(now).every(([kind, count]) => count <= (before[kind] ?? 0) + 1);
}
