// The floor of each steady load, beside Fluent Bit on the same files.
//
//   FLUENT_BIT=PROGRAM node bench/host-floor.ts
import assert from "node:assert/strict";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startProcess, temporaryFolder } from "../test/support/process.ts";
import { costOver } from "./footprint/cost.ts";
import { BUSY_NODE, CHURN, compressionOf, DEFAULT_HOST, IDLE_HOST, QUIET_HOST } from "./host/loads.ts";
import { startRequestLoggingKafka, startShipment } from "./host/measure.ts";
import { fluentBit } from "./host/shippers.ts";
import { openWriter } from "./host/writer.ts";

const WARM_UP_SECONDS = 30;
const SECONDS = 90;
const TAILER = join(import.meta.dirname, "host/bare-tailer.ts");

const { FLUENT_BIT } = process.env;
assert.ok(FLUENT_BIT, "Set FLUENT_BIT to the peer's program");
await using kafka = await startRequestLoggingKafka(temporaryFolder("kafka"));
const broker = kafka.brokers.join();

console.log("| Load | Floor, % of a core | Fluent Bit | Ratio |\n|---|---|---|---|");
for (const load of [CHURN, QUIET_HOST, BUSY_NODE, DEFAULT_HOST, IDLE_HOST]) {
  await using stack = new AsyncDisposableStack();
  const logs = stack.adopt(temporaryFolder("logs"), (path) => rmSync(path, { recursive: true }));
  const offsets = join(temporaryFolder("floor"), "offsets");
  const writer = stack.use(await openWriter(load, logs, WARM_UP_SECONDS + SECONDS));
  const shipment = stack.use(
    await startShipment(fluentBit(FLUENT_BIT, load), { load, logs, writer, broker }),
  );
  const tailer = stack.use(
    await startProcess(process.execPath, [TAILER, logs, offsets, compressionOf(load)]),
  );
  const [floor, peer] = await Promise.all([cpuOf(tailer.pid), cpuOf(shipment.running.pid), writer.run()]);
  assert.ok(existsSync(offsets), `The floor has read nothing: ${tailer.output()}`);
  console.log(
    `| ${load.name} | ${[floor, peer, peer / floor].map((one) => one.toPrecision(3)).join(" | ")} × |`,
  );
}

async function cpuOf(pid: number): Promise<number> {
  await sleep(WARM_UP_SECONDS * 1000);
  return (await costOver(pid, { seconds: SECONDS })).corePercent;
}
