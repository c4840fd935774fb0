import path from "node:path";
import { performance } from "node:perf_hooks";
import { builtPackage } from "../test/support/built-package.ts";
import { etcdProgram, startEtcd } from "../test/support/etcd/etcd.ts";
import { run } from "../test/support/process.ts";

/**
 * How long one `logctl put` takes beside one `etcdctl put`, on the same etcd: from an installed package, and in this clone.
 * They take turns, so that whatever else the machine does slows all; the fastest of each is what the command itself needs.
 *
 *     node bench/logctl-start.ts [ROUNDS]
 */
const ROUNDS = Number(process.argv[2] ?? 20);

await using store = await startEtcd();
const options = { env: { ETCDCTL_ENDPOINTS: store.endpoint } };
const commands = {
  etcdctl: [await etcdProgram("etcdctl"), "put", "key", "value"],
  "node alone": [process.execPath, "--eval", "0"],
  logctl: [process.execPath, path.join(await builtPackage(), "ctl/bin.js"), "put", "key", "value"],
  "in a clone": [process.execPath, "ctl/bin.js", "put", "key", "value"],
} as const;

const times = new Map<string, number[]>(Object.keys(commands).map((name) => [name, []]));
// The first round fills the caches of the disk and of compiled code, and does not count.
for (let round = 0; round <= ROUNDS; round++) {
  for (const [name, [command, ...args]] of Object.entries(commands)) {
    const startMs = performance.now();
    const { code, stderr } = await run(command, args, options);
    if (code !== 0) throw new Error(`${name} ended with ${code}: ${stderr}`);
    if (round > 0) times.get(name)?.push(performance.now() - startMs);
  }
}

const fastest = (name: keyof typeof commands) => Math.min(...(times.get(name) ?? []));
for (const [name, list] of times) {
  const median = list.toSorted((a, b) => a - b)[Math.floor(list.length / 2)] ?? Number.NaN;
  process.stdout.write(
    `${name.padEnd(10)} fastest ${Math.min(...list).toFixed(0)} ms, median ${median.toFixed(0)} ms\n`,
  );
}
process.stdout.write(`logctl / etcdctl: ${(fastest("logctl") / fastest("etcdctl")).toFixed(1)}\n`);
