// Measures the bytes per line at the broker under the settings in docs/guides/sizing.md, side by side on the same files. It
// fails unless each line arrives once, and `logctl verify` finds each agent's topic complete.
//
//     [FLUENT_BIT=PROGRAM] node bench/record-bytes.ts [--seconds 15] [--broker HOST:PORT]
import assert from "node:assert/strict";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { builtPackage } from "../test/support/built-package.ts";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka } from "../test/support/kafka/broker.ts";
import { run, temporaryFolder } from "../test/support/process.ts";
import { type Load, QUIET_HOST } from "./host/loads.ts";
import { drain, startShipment } from "./host/measure.ts";
import { entryFields, fluentBit } from "./host/shippers.ts";
import { openWriter } from "./host/writer.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { AGENT_ID, ourAgent } from "./shipping/our-agent.ts";

const LOADS: readonly Load[] = [QUIET_HOST, { ...QUIET_HOST, files: 20, linesPerSecond: 2000 }];
const NO_COPIES = { dropFields: ["ip", "path", "pos", "offset"] };
const NO_LINE_TIME = { ...NO_COPIES, lineTime: false };
const ONE_PARTITION = { ...NO_LINE_TIME, key: `\${ip}` };
const SLOW_FLUSH = { flushIntervalMs: 5000 };
const SETTINGS: readonly (readonly [name: string, entry: object, agentConfig?: object])[] = [
  ["JSON", {}],
  ["+ dropFields", NO_COPIES],
  ["+ lineTime", NO_LINE_TIME],
  ["+ key", ONE_PARTITION],
  ["+ flushIntervalMs", ONE_PARTITION, SLOW_FLUSH],
  ["+ exactly-once", { ...ONE_PARTITION, delivery: "exactly-once" }, SLOW_FLUSH],
  ["raw, key, flushIntervalMs", { format: "raw", key: ONE_PARTITION.key }, SLOW_FLUSH],
];

const { values } = parseArgs({
  options: { seconds: { type: "string", default: "15" }, broker: { type: "string" } },
});
const seconds = Number(values.seconds);
assert.ok(seconds > 0, `--seconds is ${values.seconds}, expected a positive number`);
cleanUpOnSignals();
await using servers = new AsyncDisposableStack();
const broker = values.broker ?? servers.use(await startKafka()).brokers.join();
const programs = join(await builtPackage(), "usr/bin");
for (const load of LOADS) await measure(load);

async function measure(load: Load): Promise<void> {
  const { FLUENT_BIT } = process.env;
  await using stack = new AsyncDisposableStack();
  const logs = temporaryFolder("logs");
  const writer = stack.use(await openWriter(load, logs, seconds));
  const options = { load, logs, writer, broker };
  const contestants = [];
  for (const [name, entry, agentConfig] of SETTINGS) {
    // The agents have the same ID, so each needs its own store.
    const { endpoint } = stack.use(await startLogstore());
    const agent = ourAgent(
      { command: [join(programs, "logagent")], endpoint },
      { ...entryFields(load), ...entry },
      agentConfig,
    );
    const { consumer } = stack.use(await startShipment(agent, options));
    contestants.push({ name, consumer, endpoint });
  }
  if (FLUENT_BIT) {
    const { consumer } = stack.use(await startShipment(fluentBit(FLUENT_BIT, load), options));
    contestants.push({ name: "Fluent Bit", consumer });
  }
  await writer.run();

  console.log(`${load.files} files, ${load.linesPerSecond} lines/s`);
  for (const { name, consumer, endpoint } of contestants) {
    await drain(consumer, writer);
    assert.deepEqual([consumer.delivered, consumer.duplicates], [writer.lines(), 0], name);
    if (endpoint !== undefined) await assertVerified(endpoint, writer.lines());
    console.log(
      `  ${name}: ${(consumer.bytes / writer.lines()).toFixed(1)} bytes per line, ${consumer.batches} batches`,
    );
  }
}

async function assertVerified(endpoint: string, records: number): Promise<void> {
  const { code, stdout, stderr } = await run(
    join(programs, "logctl"),
    [
      `--endpoints=${endpoint}`,
      "verify",
      `--host=${AGENT_ID}`,
      "--since=1d",
      `--brokers=${broker}`,
      "-w",
      "json",
    ],
    { timeoutMs: 120_000 },
  );
  assert.equal(code, 0, stdout + stderr);
  assert.partialDeepStrictEqual(JSON.parse(stdout), { result: "complete", recordsRead: records });
}
