import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { KeyFollower } from "../../../../logagent/control/config/key-follower.ts";
import { Supervisor } from "../../../../logagent/runtime/supervisor.ts";
import { CheckpointStore } from "../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { seedCount } from "../../../support/seed-count.ts";
import { configKey } from "./events.ts";
import { Fleet } from "./fleet.ts";
import { runningOf } from "./invariants.ts";
import { runFleet } from "./run-fleet.ts";
import { Server } from "./server.ts";

const SEEDS = seedCount({ ci: 75, all: 300 });

suite("a simulated fleet", () => {
  test(`keeps its invariants for ${SEEDS} seeds [slow]`, async () => {
    let lines = 0;
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const { failure, scenario, linesShipped } = await runFleet(seed);
      assert.equal(failure, undefined, [`seed ${seed}: ${failure}`, ...scenario].join("\n"));
      lines += linesShipped;
    }
    assert.ok(lines > 3 * SEEDS, `${lines} lines`);
  });

  test("keeps its invariants for a few seeds, and replays them", async () => {
    for (const seed of [7, 8, 9]) {
      const outcome = await runFleet(seed);
      assert.equal(
        outcome.failure,
        undefined,
        [`seed ${seed}: ${outcome.failure}`, ...outcome.scenario].join("\n"),
      );
      assert.deepEqual(await runFleet(seed), outcome);
    }
  });

  test("a machine behind a proxy stops when its own config is deleted, and does not fall back to the shared one", async () => {
    const fleet = new Fleet(1);
    for (const ip of ["10.0.0.1", "127.0.0.1"])
      fleet.store.put(configKey(ip), JSON.stringify([{ path: "/a.log", topic: ip }]));
    await fleet.start(Object.assign(new Server("m0"), { address: "10.0.0.1", hasProxy: true }));
    await fleet.pass(20);
    fleet.store.delete(configKey("10.0.0.1"));
    await fleet.pass(20);
    assert.deepEqual([...fleet.agents].map(runningOf), [{ ip: "10.0.0.1", topic: undefined }]);
  });

  test("a clone that differs only in its address shares no pos, under the old ID or its own", async () => {
    const fleet = new Fleet(1);
    const put = (ip: string) =>
      fleet.store.put(configKey(ip), JSON.stringify([{ path: "/a.log", topic: ip }]));
    put("10.0.0.1");
    const original = Object.assign(new Server("m0"), { address: "10.0.0.1", lines: 1 });
    await fleet.start(original);
    await fleet.pass(20);
    const clone = await original.clone("m1", "machineId");
    Object.assign(clone, { address: "10.0.0.2", hardware: original.hardware });
    await fleet.start(clone);
    for (const ip of ["10.0.0.1", "10.0.0.2"]) {
      put(ip);
      await fleet.pass(20);
      for (const server of [original, clone]) server.lines += 1;
      await fleet.pass(1);
      assert.deepEqual(
        [...fleet.agents].map((agent) => runningOf(agent).ip),
        ["10.0.0.1", ip],
      );
    }
    assert.equal(fleet.linesShipped, 5);
  });

  test("detects an agent that trusts a stale watch stream held open by a proxy [slow]", async (t) => {
    t.mock.method(KeyFollower.prototype, "resync", () => undefined);
    assert.notEqual(await firstFailure(), "none");
  });

  test("detects file ids that are renewed while a task is running [slow]", async (t) => {
    t.mock.method(Supervisor.prototype, "settled", async () => undefined);
    assert.match(await firstFailure(), /no task runs while/);
  });

  test("detects a clone that keeps its file ids [slow]", async (t) => {
    t.mock.method(CheckpointStore.prototype, "renewIds", () => undefined);
    assert.match(await firstFailure(), /a pos has one owner/);
  });
});

async function firstFailure(): Promise<string> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { failure } = await runFleet(seed);
    if (failure !== undefined) return failure;
  }
  return "none";
}
