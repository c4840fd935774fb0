// Compares the agent of this checkout with that of another one. See README.md.
// Run: node bench/source-cost.ts OTHER-CHECKOUT [ROUNDS]
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { openClient, startLogstore } from "../test/support/harness.ts";
import { startKafka, withAdmin } from "../test/support/kafka/broker.ts";
import { freePort, temporaryFolder } from "../test/support/process.ts";
import { inMiB, usageOf } from "./runner/usage.ts";

const LINE = `${"x".repeat(99)}\n`;
const LINES = 5_000_000;
const FILES = 10_000;
const FOLDERS = 100;
/** Long enough for two searches. */
const IDLE_MS = 20_000;
const WAIT_MAX_MS = 180_000;

const [other, rounds = "3", only] = process.argv.slice(2);
if (other === undefined)
  throw new Error("Name the other checkout: node bench/source-cost.ts OTHER-CHECKOUT [ROUNDS] [first-line]");
const checkouts = [resolve(other), resolve(import.meta.dirname, "..")];

await using store = await startLogstore();
await using kafka = await startKafka();
await kafka.createTopic("t", { partitions: 1 });
const client = openClient(store.endpoint);
const logs = temporaryFolder("source-cost");
const paths = Array.from({ length: FILES }, (_, at) => join(logs, `${at % FOLDERS}`, `app-${at}.log`));
for (let at = 0; at < FOLDERS; at += 1) mkdirSync(join(logs, `${at}`));
for (const path of [...paths, join(logs, "small.log")]) writeFileSync(path, LINE);
writeFileSync(join(logs, "large.log"), Buffer.alloc(LINES * LINE.length, LINE));

const samples = checkouts.map((): Record<string, number>[] => []);
for (let round = 0; round < Number(rounds); round += 1) {
  for (const [at, checkout] of checkouts.entries()) samples[at]?.push(await measure(checkout));
}
client.close();
console.log(`${"median".padEnd(44)}   other    this   ratio`);
for (const name of Object.keys(samples[0]?.[0] ?? {})) {
  const [theirs = 0, ours = 0] = samples.map(
    (all) => all.map((one) => one[name] ?? 0).sort((a, b) => a - b)[all.length >> 1],
  );
  console.log(
    name.padEnd(44) +
      [theirs.toFixed(0), ours.toFixed(0), (ours / theirs).toFixed(2)]
        .map((cell) => cell.padStart(8))
        .join(""),
  );
}

async function measure(checkout: string): Promise<Record<string, number>> {
  const small = await ship(checkout, [join(logs, "small.log")], { lines: 1 });
  const toKafka = await withAdmin(kafka.brokers, async (admin) => {
    const count = async () => Number((await admin.fetchTopicOffsets("t"))[0]?.high);
    const before = await count();
    return ship(checkout, [join(logs, "small.log")], {
      lines: 1,
      atBroker: async () => (await count()) - before,
    });
  });
  const firstLine = {
    "from a put to the first line in a file, ms": small.ms,
    "from a put to the first line in Kafka, ms": toKafka.ms,
  };
  if (only === "first-line") return firstLine;
  const large = await ship(checkout, [join(logs, "large.log")], { lines: LINES });
  const files = await ship(checkout, [join(logs, "*", "*.log")], { lines: FILES, idleMs: IDLE_MS });
  const entries = await ship(checkout, paths, { lines: FILES });
  return {
    ...firstLine,
    "CPU for each line, ns": (large.cpuMs * 1e6) / LINES,
    "10,000 files: until all have shipped, ms": files.ms,
    "10,000 files: peak memory, MiB": files.peakMiB,
    "10,000 files: CPU when idle, ms a second": (files.idleCpuMs * 1000) / IDLE_MS,
    "10,000 entries: until all have shipped, ms": entries.ms,
  };
}

/** Starts a fresh agent, puts the entries, and waits for the lines. */
async function ship(
  checkout: string,
  entries: readonly string[],
  { lines, idleMs = 0, atBroker }: { lines: number; idleMs?: number; atBroker?: () => Promise<number> },
) {
  const folder = temporaryFolder("source-cost");
  const signal = AbortSignal.timeout(WAIT_MAX_MS);
  const http = `127.0.0.1:${await freePort()}`;
  const sink =
    atBroker === undefined ? { type: "file", path: join(folder, "out") } : { brokers: kafka.brokers };
  const inFile = () =>
    (statSync(join(folder, "out/t.log"), { throwIfNoEntry: false })?.size ?? 0) / LINE.length;
  const config = {
    ip: "bench",
    store: { endpoints: [store.endpoint] },
    sink,
    dataDir: join(folder, "data"),
    allow: [`${logs}/**`],
    http,
  };
  const put = (list: readonly string[]) =>
    client.put("/logagent/bench/collect_config", JSON.stringify(list.map((path) => ({ path, topic: "t" }))), {
      signal,
    });
  writeFileSync(join(folder, "agent.yaml"), JSON.stringify(config));
  await put([]);
  const agent = spawn(
    process.execPath,
    [join(checkout, "logagent", "bin.js"), "run", "--config", join(folder, "agent.yaml")],
    { stdio: "ignore" },
  );
  const ended = once(agent, "exit");
  const cpuMs = () => usageOf(agent.pid ?? 0).cpuSeconds * 1000;
  try {
    const isReady = () =>
      fetch(`http://${http}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    while (!(await isReady())) await sleep(200, undefined, { signal });
    await sleep(500);
    const began = { ms: performance.now(), cpuMs: cpuMs() };
    await put(entries);
    while ((await (atBroker ?? inFile)()) < lines) await sleep(1, undefined, { signal });
    const shipped = { ms: performance.now() - began.ms, cpuMs: cpuMs() - began.cpuMs };
    await sleep(idleMs);
    return {
      ...shipped,
      idleCpuMs: cpuMs() - began.cpuMs - shipped.cpuMs,
      peakMiB: inMiB(usageOf(agent.pid ?? 0).peakMb * 1e6),
    };
  } finally {
    agent.kill();
    await ended;
    rmSync(folder, { recursive: true });
  }
}
