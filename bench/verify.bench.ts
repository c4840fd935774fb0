import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { startLogstore } from "../test/support/harness.ts";
import { startKafka, withAdmin } from "../test/support/kafka/broker.ts";
import { eventually, run, temporaryFolder } from "../test/support/process.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { linesIn } from "./runner/topic-lines.ts";
import { accessLog, writeLog } from "./shipping/log-text.ts";
import { AGENT_ID, ourAgent } from "./shipping/our-agent.ts";

const LINES = { full: 10e6, quick: 1e6 };
const TOPIC = "verified";
const PATIENT = { timeoutMs: 600_000, intervalMs: 500 };

/** Measures the whole `logctl verify` process on what an agent has shipped, against kcat. */
export const benchmark: Benchmark = async (context) => [
  ...(await measure(context, "gzip")),
  ...(await measure(context, "zstd")),
];

async function measure(context: Parameters<Benchmark>[0], compression: string): ReturnType<Benchmark> {
  const folder = temporaryFolder("verify");
  await using kafka = await startKafka({ jvm: "full", heapMiB: 1024 });
  await using store = await startLogstore();
  const [broker, { endpoint }] = [kafka.brokers.join(), store];
  await kafka.createTopic(TOPIC, { partitions: 4 });
  const log = writeLog(join(folder, "a.log"), accessLog(), {
    lines: LINES[context.isQuick ? "quick" : "full"],
  });
  const shipper = ourAgent({ command: await context.command("logagent"), endpoint }, { compression });
  await using _agent = await shipper({ log, broker, topic: TOPIC, folder });
  await withAdmin(kafka.brokers, (admin) =>
    eventually(async () => assert.equal(await linesIn(admin, TOPIC), log.lines), PATIENT),
  );
  const logctl = [
    ...(await context.command("logctl")),
    "--endpoints",
    endpoint,
    "verify",
    "--host",
    AGENT_ID,
  ];

  const timed = async (command: readonly string[]) => {
    const file = join(folder, "usage");
    const { code, stdout, stderr } = await run("time", ["-o", file, "-f", "%U %S %M", ...command], PATIENT);
    assert.equal(code, 0, stdout + stderr);
    const [user = 0, system = 0, peakKiB = 0] = readFileSync(file, "utf8").split(" ").map(Number);
    const cost = { millionsPerCpuSecond: log.lines / 1e6 / (user + system), peakMb: (peakKiB * 1024) / 1e6 };
    return { cost, stdout, stderr };
  };
  await timed([...logctl, "--drained"]);
  const { ours, kcat } = await interleave(
    {
      ours: async () => {
        const { cost, stdout } = await timed([...logctl, "--since", "1d", "--brokers", broker, "-w", "json"]);
        assert.partialDeepStrictEqual(JSON.parse(stdout), {
          result: "complete",
          recordsRead: log.lines,
          hosts: [{ files: [{ records: log.lines }] }],
        });
        return cost;
      },
      kcat: async () => {
        const consume = `exec kcat -C -b ${broker} -t ${TOPIC} -e -X check.crcs=true -f '%h\\n' > /dev/null`;
        const { cost, stderr } = await timed(["sh", "-c", consume]);
        const ends = [...stderr.matchAll(/at offset (\d+)/g)].map(([, offset]) => Number(offset));
        assert.equal(
          ends.reduce((sum, end) => sum + end, 0),
          log.lines,
          stderr,
        );
        return cost;
      },
    },
    context,
  );
  const pair = (metric: keyof typeof ours) => ({
    ours: ours[metric],
    peer: { name: "kcat", value: kcat[metric] },
  });
  return [
    {
      work: `\`logctl verify\` of ${log.lines / 1e6} million records, ${compression}`,
      unit: "M records per CPU second",
      better: "more",
      ...pair("millionsPerCpuSecond"),
      goal: { value: 1 },
    },
    {
      work: `peak memory, ${compression}`,
      unit: "MB",
      better: "less",
      ...pair("peakMb"),
      goal: { value: 200 },
    },
  ];
}
