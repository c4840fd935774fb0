import assert from "node:assert/strict";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  CompactionRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
} from "../store/proto/gen/rpc.ts";
import { eventually } from "../test/support/process.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, type Cluster, versusEtcd } from "./store/cluster.ts";
import { LeanClient } from "./store/lean-client.ts";
import { leanLoad, numberedKeys, putOf, rangeOf } from "./store/lean-load.ts";

const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
const BY_AGE = { sortTarget: RangeRequest_SortTarget.MOD, sortOrder: RangeRequest_SortOrder.DESCEND };
const PROBE_PAUSE_MS = 2;
const SECTOR = Buffer.alloc(512);
/** Probing continues this long after an operation, to cover its background work. */
const COOLDOWN_MS = 300;
const CATCH_UP = { timeoutMs: 60_000, intervalMs: 100 };

const WORKLOADS = {
  quiet: "the store is idle",
  range: "all keys are read",
  sorted: "all keys are read, sorted by revision",
  snapshot: "a client takes a snapshot",
  catchUp: "a member catches up from a snapshot",
  compaction: "a third of the revisions are compacted",
} as const;

type Workload = keyof typeof WORKLOADS;

/** Measures the worst latency of small requests while the leader of three members runs a long operation. */
export const benchmark: Benchmark = async (context) => {
  const keys = context.isQuick ? 20_000 : 100_000;
  const results = await interleave(
    await bothStores(context, { members: 3 }, (cluster) => measure(cluster, keys)),
    context,
  );
  return (Object.keys(WORKLOADS) as Workload[]).map((name) => ({
    work: `${keys.toLocaleString("en-US")} keys: slowest put or read while ${WORKLOADS[name]}`,
    unit: "ms",
    better: "less",
    ...versusEtcd(results, name),
    ...(name !== "quiet" && { goal: { value: 50 } }),
    floor: { name: "a concurrent fsync on the same disk", value: results.ours[`${name}Sync`] },
  }));
};

async function measure(
  cluster: Cluster,
  keys: number,
): Promise<Record<Workload | `${Workload}Sync`, number>> {
  const leader = await cluster.leader();
  const { port } = leader;
  const follower = cluster.members.find((member) => member !== leader) ?? assert.fail("no follower");
  await follower.kill();
  const requests = numberedKeys(keys).map((key) => putOf(key, Buffer.alloc(256, "v")));
  const revision = await leanLoad(port, { method: "KV/Put", requests }, (sent) => sent < 1.5 * keys);
  await sleep(COOLDOWN_MS);
  const call = (method: string, request: Uint8Array) => () =>
    leanLoad(port, { method, requests: [request] }, (sent) => sent === 0);
  const workloads: Record<Workload, () => Promise<unknown>> = {
    quiet: () => sleep(COOLDOWN_MS),
    range: call("KV/Range", rangeOf(ALL)),
    sorted: call("KV/Range", rangeOf({ ...ALL, ...BY_AGE })),
    snapshot: call("Maintenance/Snapshot", Buffer.alloc(0)),
    catchUp: async () => {
      await follower.start();
      await eventually(
        async () => assert.ok(((await follower.status()).header?.revision ?? 0) >= revision),
        CATCH_UP,
      );
    },
    compaction: call("KV/Compact", CompactionRequest.encode({ revision, physical: true }).finish()),
  };
  const results: Record<string, number> = {};
  for (const [name, work] of Object.entries(workloads)) {
    const { requestMs, syncMs } = await slowest(work, { port, folder: cluster.folder });
    Object.assign(results, { [name]: requestMs, [`${name}Sync`]: syncMs });
  }
  return results as Record<Workload | `${Workload}Sync`, number>;
}

/** A put cannot be faster than a sync, so this also syncs a sector on the same disk under the same load, as the floor. */
async function slowest(
  work: () => Promise<unknown>,
  { port, folder }: { readonly port: number; readonly folder: string },
) {
  using client = await LeanClient.connect({ port });
  await using file = await open(join(folder, "sector"), "w");
  const sync = () => file.write(SECTOR, 0, SECTOR.length, 0).then(() => file.datasync());
  await sync();
  let isOver = false;
  const probe = async (act: () => Promise<unknown>) => {
    let slowestMs = 0;
    while (!isOver) {
      const startMs = performance.now();
      await act();
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      await sleep(PROBE_PAUSE_MS);
    }
    return slowestMs;
  };
  const [put, range] = [putOf("probe", Buffer.from("v")), rangeOf({ key: Buffer.from("probe") })];
  const [putMs, rangeMs, syncMs] = await Promise.all([
    probe(() => client.call("KV/Put", put)),
    probe(() => client.call("KV/Range", range)),
    probe(sync),
    work()
      .then(() => sleep(COOLDOWN_MS))
      .finally(() => {
        isOver = true;
      }),
  ]);
  return { requestMs: Math.max(putMs, rangeMs), syncMs };
}
