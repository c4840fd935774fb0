import path from "node:path";
import { performance } from "node:perf_hooks";
import { builtPackage } from "../test/support/built-package.ts";
import { etcdProgram, startEtcd } from "../test/support/etcd/etcd.ts";
import { run } from "../test/support/process.ts";

/**
 * Compares `logctl put`, from an installed package and from this clone, with `etcdctl put` on the same etcd. The runs
 * are interleaved so that background load affects all alike. The fastest run shows a command's own cost.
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
// Round 0 warms the page cache and the compile cache, and is not counted.
for (let round = 0; round <= ROUNDS; round++) {
  for (const [name, [command, ...args]] of Object.entries(commands)) {
    const startMs = performance.now();
    const { code, stderr } = await run(command, args, options);
    if (code !== 0) throw new Error(`${name} exited with ${code}: ${stderr}`);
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
