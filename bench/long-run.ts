// Ships a rotating file to a real broker at full speed, to check that the agent's memory stays flat. Needs about 4 GB
// of disk. Memory grows in the first minutes while V8 compiles, so a short run misses the growth goal.
//
//     node bench/long-run.ts [--minutes 60] [--compression gzip|zstd|none]
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { builtPackage } from "../test/support/built-package.ts";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka, uniqueTopic, withAdmin } from "../test/support/kafka/broker.ts";
import { eventually, temporaryFolder } from "../test/support/process.ts";
import type { Row } from "./runner/benchmark.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { median } from "./runner/interleave.ts";
import { tableOf } from "./runner/table.ts";
import { linesIn } from "./runner/topic-lines.ts";
import { usageOf } from "./runner/usage.ts";
import { EndlessLog } from "./shipping/endless-log.ts";
import { ourAgent } from "./shipping/our-agent.ts";

const POLL_MS = 200;
const SILENCE_MS_MAX = 120_000;
/** The run is divided into this many intervals. */
const INTERVALS = 12;
const PEAK_MB_MAX = 120;
const GROWTH_MB_MAX = 3;
const RETAINED_BYTES = `${256 * 1024 * 1024}`;

const { values } = parseArgs({
  options: { minutes: { type: "string", default: "60" }, compression: { type: "string", default: "gzip" } },
});
const minutes = Number(values.minutes);
const compression = (["gzip", "zstd", "none"] as const).find((name) => name === values.compression);
if (!(minutes > 0) || compression === undefined) {
  console.error("Expected --minutes above 0, and --compression gzip, zstd or none");
  process.exit(2);
}

cleanUpOnSignals();
const folder = temporaryFolder("long-run");
const topic = uniqueTopic("long-run");
const command = [process.execPath, join(await builtPackage(), "logagent/bin.js")] as const;
await using kafka = await startKafka({
  dataDir: join(folder, "kafka"),
  jvm: "full",
  heapMiB: 1024,
  settings: {
    "log.initial.task.delay.ms": "1000",
    "log.retention.check.interval.ms": "1000",
    "log.segment.delete.delay.ms": "1",
  },
});
await kafka.createTopic(topic, {
  partitions: 4,
  configs: { "segment.bytes": RETAINED_BYTES, "retention.bytes": RETAINED_BYTES },
});
await using store = await startLogstore();
const log = new EndlessLog(join(folder, "a.log"));
log.stayAheadOf(0);
const shipper = ourAgent({ command, endpoint: store.endpoint }, { compression });
await using agent = await shipper({ log, broker: kafka.brokers.join(), topic, folder });

const mediansMb = await withAdmin(kafka.brokers, (admin) => ship(() => linesIn(admin, topic)));
const { peakMb, cpuSeconds } = usageOf(agent.pid);
const grownMb =
  median(mediansMb.slice(-INTERVALS / 4)) - median(mediansMb.slice(INTERVALS / 4, INTERVALS / 2));
const millions = log.lines / 1e6;
const rows: readonly Row[] = [
  {
    work: `${minutes} min flat out, ${compression} and headers: ${millions} M lines written, as many arrived`,
    unit: "M lines per CPU second",
    better: "more",
    ours: millions / cpuSeconds,
  },
  { work: "peak memory", unit: "MB", better: "less", ours: peakMb, goal: { value: PEAK_MB_MAX } },
  {
    work: "growth from the second quarter to the last",
    unit: "MB",
    better: "less",
    ours: grownMb,
    goal: { value: GROWTH_MB_MAX },
  },
];
console.log(tableOf(rows));
if (peakMb > PEAK_MB_MAX || grownMb > GROWTH_MB_MAX) process.exitCode = 1;

/** Returns the median RSS of each interval. Fails unless the broker receives as many lines as were written. */
async function ship(countArrived: () => Promise<number>): Promise<readonly number[]> {
  const medians: number[] = [];
  const beganMs = performance.now();
  let last = { lines: 0, atMs: beganMs };
  for (let interval = 1; interval <= INTERVALS; interval += 1) {
    const samples: number[] = [];
    do {
      await sleep(POLL_MS);
      const lines = await countArrived();
      if (lines > last.lines) last = { lines, atMs: performance.now() };
      if (performance.now() - last.atMs > SILENCE_MS_MAX)
        assert.fail(`No more lines arrive: ${agent.output()}`);
      log.stayAheadOf(lines);
      samples.push(usageOf(agent.pid).residentMb);
    } while (performance.now() - beganMs < (minutes * 60_000 * interval) / INTERVALS);
    medians.push(median(samples));
    console.error(`${interval} of ${INTERVALS}: ${median(samples).toFixed(1)} MB, ${last.lines} lines`);
  }
  await eventually(async () => assert.equal(await countArrived(), log.lines), {
    timeoutMs: SILENCE_MS_MAX,
    intervalMs: POLL_MS,
  });
  return medians;
}
