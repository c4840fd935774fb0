import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  CompactionRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../store/proto/gen/rpc.ts";
import { eventually } from "../test/support/process.ts";
import type { Benchmark } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { beside, bothStores, type Cluster } from "./store/cluster.ts";
import { LeanClient } from "./store/lean-client.ts";
import { leanLoad, numberedKeys, putOf, rangeOf } from "./store/lean-load.ts";

const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const BY_AGE = { sortTarget: RangeRequest_SortTarget.MOD, sortOrder: RangeRequest_SortOrder.DESCEND };
const PROBE_PAUSE_MS = 2;
/** What the work leaves to the background counts too. */
const AFTERMATH_MS = 300;
const CATCH_UP = { timeoutMs: 60_000, intervalMs: 100 };

const WORKS = {
  quiet: "nothing else happens",
  range: "all keys are read",
  sorted: "all keys are read, sorted by revision",
  snapshot: "a client takes a snapshot",
  catchUp: "a member catches up from a snapshot",
  compaction: "a third of the records is compacted",
} as const;

/** The slowest small request at the leader of three members, while the leader does something long. */
export const benchmark: Benchmark = async (setting) => {
  const keys = setting.isQuick ? 20_000 : 100_000;
  const figures = await inTurns(
    await bothStores(setting, { members: 3 }, (cluster) => measure(cluster, keys)),
    setting,
  );
  return (Object.keys(WORKS) as (keyof typeof WORKS)[]).map((name) => ({
    work: `${keys.toLocaleString("en-US")} keys: slowest put or read while ${WORKS[name]}`,
    unit: "ms",
    better: "less",
    ...beside(figures, name),
    ...(name !== "quiet" && { goal: { figure: 50 } }),
  }));
};

async function measure(cluster: Cluster, keys: number): Promise<Record<keyof typeof WORKS, number>> {
  const leader = await cluster.leader();
  const { port } = leader;
  const absent = cluster.members.find((member) => member !== leader) ?? assert.fail("no follower");
  await absent.kill();
  const requests = numberedKeys(keys).map((key) => putOf(key, Buffer.alloc(256, "v")));
  const revision = await leanLoad(port, { method: "KV/Put", requests }, (sent) => sent < 1.5 * keys);
  await sleep(AFTERMATH_MS);
  const during = (method: string, request: Uint8Array) =>
    slowestMs(port, () => leanLoad(port, { method, requests: [request] }, (sent) => sent === 0));
  return {
    quiet: await slowestMs(port, () => sleep(AFTERMATH_MS)),
    range: await during("KV/Range", rangeOf(ALL)),
    sorted: await during("KV/Range", rangeOf({ ...ALL, ...BY_AGE })),
    snapshot: await during("Maintenance/Snapshot", Buffer.alloc(0)),
    catchUp: await slowestMs(port, async () => {
      await absent.start();
      await eventually(
        async () => assert.ok(((await absent.status()).header?.revision ?? 0) >= revision),
        CATCH_UP,
      );
    }),
    compaction: await during("KV/Compact", CompactionRequest.encode({ revision, physical: true }).finish()),
  };
}

async function slowestMs(port: number, work: () => Promise<unknown>): Promise<number> {
  using client = await LeanClient.connect(port);
  let isOver = false;
  let slowest = 0;
  const probe = async (method: string, request: Uint8Array) => {
    while (!isOver) {
      const startMs = performance.now();
      await client.call(method, request);
      slowest = Math.max(slowest, performance.now() - startMs);
      await sleep(PROBE_PAUSE_MS);
    }
  };
  await Promise.all([
    probe("KV/Put", putOf("probe", Buffer.from("v"))),
    probe("KV/Range", rangeOf({ key: Buffer.from("probe") })),
    work()
      .then(() => sleep(AFTERMATH_MS))
      .finally(() => {
        isOver = true;
      }),
  ]);
  return slowest;
}
