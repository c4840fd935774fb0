import assert from "node:assert/strict";
import { Browser } from "../test/e2e/console/harness/browser.ts";
import { SimulatedHosts } from "../test/e2e/console/harness/simulated-hosts.ts";
import { etcdProgram } from "../test/support/etcd/etcd.ts";
import { openClient } from "../test/support/harness.ts";
import { freePort, run, startProcess } from "../test/support/process.ts";
import { firstViewMs, heapMb, scrolling } from "./console/in-page.ts";
import { endpointOf, entriesOf, PREFIX } from "./fleet/agent-processes.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { usageOf } from "./runner/usage.ts";
import { Cluster } from "./store/cluster.ts";
import { SHARED_KEY } from "./store/simulated-agent.ts";

type Command = readonly [string, ...string[]];

const HOSTS = { full: 10_000, quick: 500 } as const;
const TIME = { unit: "ms", better: "less" } as const;
const MEMORY = { unit: "MB", better: "less" } as const;
/** The timeout for `logctl agents --watch` to read and print the fleet. */
const WATCH_LIMIT_MS = 120_000;

/** Measures a large fleet's first view in a real browser against commands that read the same keys. All share the CPU. */
export const benchmark: Benchmark = async (context) => {
  const size = context.isQuick ? HOSTS.quick : HOSTS.full;
  await using cluster = await Cluster.start(await context.command("logstore"), { members: 1 });
  const endpoints = ["--endpoints", endpointOf(cluster)];
  await fill(cluster, size);
  const logctl: Command = [...(await context.command("logctl")), ...endpoints];
  const etcdctl: Command = [await etcdProgram("etcdctl"), ...endpoints, "get", "--prefix", `${PREFIX}/`];
  await using browser = await Browser.start();
  const { ours } = await interleave(
    {
      ours: async () => ({
        ...(await measureConsole(browser, logctl)),
        agentsMs: await timeOf([...logctl, "agents"], size),
        etcdctlMs: await timeOf(etcdctl, size),
        watchMb: await watcherMb(logctl),
      }),
    },
    context,
  );
  const agents = { name: "`logctl agents`", value: ours.agentsMs };
  const floor = { name: "`etcdctl get --prefix`", value: ours.etcdctlMs };
  const view = { ...TIME, peer: agents, goal: { value: 1_000 } };
  return [
    {
      work: `${size.toLocaleString("en-US")} hosts: first view after the console starts`,
      ...view,
      ours: ours.coldMs,
      floor,
    },
    { work: "first view in a second browser", ...view, ours: ours.warmMs },
    {
      work: "frame rate while scrolling",
      unit: "per second",
      better: "more",
      ours: ours.framesPerSecond,
      floor: { name: "without scrolling", value: ours.stillFramesPerSecond },
    },
    { work: "slowest frame while scrolling", ...TIME, ours: ours.slowestFrameMs },
    {
      work: "console memory with two pages open",
      ...MEMORY,
      ours: ours.consoleMb,
      peer: { name: "`logctl agents --watch`", value: ours.watchMb },
    },
    { work: "JavaScript heap of a page", ...MEMORY, ours: ours.pageMb },
  ];
};

/** Writes the statuses, with 1% of the hosts lagging. They outlive the simulated hosts, which then cost no CPU. */
async function fill(cluster: Cluster, size: number): Promise<void> {
  using client = openClient(endpointOf(cluster));
  await client.put(SHARED_KEY, JSON.stringify(entriesOf(cluster, "light")), {
    signal: new AbortController().signal,
  });
  await using hosts = await SimulatedHosts.open({ client, prefix: PREFIX });
  const behind = (number: number) => ({ bytesBehind: 1_000 * number, oldestUnackedAgeMs: 10 * number });
  await hosts.add(size, { status: (number) => (number % 100 === 99 ? { totals: behind(number) } : {}) });
}

async function measureConsole(browser: Browser, [program, ...args]: Command) {
  const url = `http://127.0.0.1:${await freePort()}`;
  await using served = await startProcess(program, [...args, "console", "--listen", url], { readyLine: url });
  await using first = await browser.open(url);
  const coldMs = await firstViewMs(first.page);
  await using second = await browser.open(url);
  const warmMs = await firstViewMs(second.page);
  const frames = await scrolling(second.page);
  return {
    coldMs,
    warmMs,
    ...frames,
    pageMb: await heapMb(second.page),
    consoleMb: usageOf(served.pid).residentMb,
  };
}

async function timeOf([program, ...args]: Command, linesMin: number): Promise<number> {
  const startMs = performance.now();
  const { stdout, stderr } = await run(program, args);
  const ms = performance.now() - startMs;
  assert.ok(stdout.split("\n").length > linesMin, `${program} has printed too little: ${stderr}`);
  return ms;
}

async function watcherMb([program, ...args]: Command): Promise<number> {
  const options = { readyLine: "10.0.0.1", readyTimeoutMs: WATCH_LIMIT_MS };
  await using watcher = await startProcess(program, [...args, "agents", "--watch"], options);
  return usageOf(watcher.pid).residentMb;
}
