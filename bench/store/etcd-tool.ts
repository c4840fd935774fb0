import assert from "node:assert/strict";
import { join } from "node:path";
import { ensureDependency } from "../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../scripts/build/progress.js";
import { run } from "../../test/support/process.ts";
import { usageOf } from "../runner/usage.ts";
import type { Cluster } from "./cluster.ts";

const RECIPE = join(import.meta.dirname, "etcd-benchmark");
const PACKAGE = "go.etcd.io/etcd/v3/tools/benchmark";
const RUN_TIMEOUT_MS = 300_000;

export const MANY_CLIENTS = ["--conns=100", "--clients=1000"];
export const PUT = ["put", "--key-size=8", "--val-size=256", "--sequential-keys", "--key-space-size=100000"];

/** Builds etcd's own `benchmark` tool on first use, and returns its path. */
async function etcdTool(): Promise<string> {
  const folder = await ensureDependency("etcd-benchmark", RECIPE, async (target) => {
    const args = ["build", "-trimpath", "-buildvcs=false", "-o", join(target, "benchmark"), PACKAGE];
    const env = { ...process.env, CGO_ENABLED: "0" };
    await runWithProgress("building etcd's benchmark with Go", "go", args, { cwd: RECIPE, env });
  });
  return join(folder, "benchmark");
}

/** Runs the tool against the leader. CPU is in microseconds per request. Throws if any request fails. */
export async function runEtcdTool(cluster: Cluster, args: readonly string[], total: number) {
  const tool = await etcdTool();
  const endpoint = `--endpoints=127.0.0.1:${(await cluster.leader()).port}`;
  const before = { store: cluster.cpuSeconds, tool: usageOf(process.pid).cpuSeconds };
  const { code, stdout, stderr } = await run(
    tool,
    [endpoint, ...(cluster.ca?.clientFlags("root") ?? []), ...args, `--total=${total}`],
    {
      timeoutMs: RUN_TIMEOUT_MS,
    },
  );
  const rate = Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
  assert.ok(code === 0 && rate > 0 && !stdout.includes("Error distribution"), stdout + stderr);
  return {
    rate,
    storeUs: ((cluster.cpuSeconds - before.store) * 1e6) / total,
    toolUs: ((usageOf(process.pid).cpuSeconds - before.tool) * 1e6) / total,
  };
}
