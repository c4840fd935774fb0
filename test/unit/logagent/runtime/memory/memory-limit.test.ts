import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import {
  COLLECT_ABOVE_MS,
  LOG_EVERY_MS,
  MemoryLimit,
  type MemoryLimitOptions,
  SAMPLE_MS,
} from "../../../../../logagent/runtime/memory/memory-limit.ts";
import {
  BUDGET_BYTES_MIN,
  HALVINGS_MAX,
  STOPPED_MAX_MS,
} from "../../../../../logagent/runtime/memory/read-budget.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

const FULL = 64 * 1024 * 1024;
const LIMIT = 1_000;

/** A MemoryLimit over a process whose memory use the test controls. */
function fixture() {
  const clock = new SettlingClock();
  const world = {
    rssBytes: 0,
    garbageBytes: 0,
    collections: 0,
    budgets: [] as number[],
    logged: [] as string[],
  };
  const options: MemoryLimitOptions = {
    limitBytes: LIMIT,
    fullBytes: FULL,
    onBudget: (bytes) => void world.budgets.push(bytes),
    clock,
    logger: pino({ base: null }, { write: (line) => void world.logged.push(JSON.parse(line).msg) }),
    rssBytes: () => world.rssBytes + world.garbageBytes,
    collect: () => {
      world.collections += 1;
      world.garbageBytes = 0;
    },
  };
  return { clock, world, limit: MemoryLimit.start(options) };
}

suite("MemoryLimit", () => {
  test("starts with a small read budget, and doubles it each sample while memory allows", async () => {
    const { clock, world, limit } = fixture();
    assert.deepEqual(world.budgets, [BUDGET_BYTES_MIN]);
    await clock.advance(SAMPLE_MS * HALVINGS_MAX);
    assert.deepEqual(
      world.budgets,
      [4, 8, 16, 32, 64].map((mib) => mib * 1024 * 1024),
    );
    assert.deepEqual(world.logged, []);
    await limit[Symbol.asyncDispose]();
  });

  test("stops reading above the limit, collects garbage, and resumes if that was enough", async () => {
    const { clock, world, limit } = fixture();
    await clock.advance(SAMPLE_MS * HALVINGS_MAX);
    world.rssBytes = 1_001;
    await clock.advance(SAMPLE_MS);
    assert.equal(world.budgets.at(-1), 0);
    assert.equal(limit.state.reading, "stopped");
    assert.equal(limit.state.readingShare, 0);
    world.rssBytes = 500;
    world.garbageBytes = 501;
    await clock.advance(COLLECT_ABOVE_MS);
    assert.equal(world.collections, 2);
    assert.notEqual(world.budgets.at(-1), 0);
    assert.deepEqual(world.logged.slice(0, 2), [
      "memory is above its limit, pausing reads",
      "memory is near its limit, throttling reads",
    ]);
    await limit[Symbol.asyncDispose]();
  });

  test("logs once a minute while memory oscillates around the limit", async () => {
    const { clock, world, limit } = fixture();
    for (let i = 0; i < 100; i++) {
      world.rssBytes = i % 2 === 0 ? 1_001 : 940;
      await clock.advance(SAMPLE_MS);
    }
    assert.equal(world.logged.length, 2);
    world.rssBytes = 1_001;
    await clock.advance(LOG_EVERY_MS);
    assert.ok(world.logged.length > 2);
    await limit[Symbol.asyncDispose]();
  });

  test("resumes at the minimum budget if stopping does not help, and logs one error", async () => {
    const { clock, world, limit } = fixture();
    world.rssBytes = 2_000;
    await clock.advance(STOPPED_MAX_MS * 3);
    assert.deepEqual([world.budgets.at(-1), limit.state.reading], [BUDGET_BYTES_MIN, "least"]);
    assert.equal(world.logged.filter((msg) => msg.startsWith("memory stays above")).length, 1);
    await limit[Symbol.asyncDispose]();
  });

  test("stops sampling when disposed", async () => {
    const { clock, world, limit } = fixture();
    await limit[Symbol.asyncDispose]();
    world.rssBytes = 2_000;
    await clock.advance(STOPPED_MAX_MS);
    assert.equal(world.collections, 0);
  });
});
