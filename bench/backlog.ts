// Drains a backlog to a real broker with this agent and with another version, in alternating rounds. The exit
// code is 1 if this agent's median is more than 10% worse in CPU or in elapsed time.
//
//     node bench/backlog.ts COMMIT|CHECKOUT|PROGRAM [--rounds 5] [--millions 10] [--compression zstd|gzip|none]
//         [--text access|broker|json] [--entry JSON] [--other-entry JSON]
import { join } from "node:path";
import { parseArgs } from "node:util";
import { builtPackage } from "../test/support/built-package.ts";
import type { Row } from "./runner/benchmark.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { tableOf } from "./runner/table.ts";
import { brokerLog } from "./shipping/broker-log.ts";
import { startContest, versus } from "./shipping/contest.ts";
import { accessLog, writeLog } from "./shipping/log-text.ts";
import { otherAgentCommand } from "./shipping/our-agent.ts";
import { linesOf } from "./shipping/rule-texts.ts";

const RATIO_MIN = 0.9;
const TEXTS = new Map<string, () => Buffer | Promise<Buffer>>([
  ["access", accessLog],
  ["broker", brokerLog],
  [
    "json",
    async () =>
      Buffer.from(
        linesOf(await brokerLog())
          .map(asJson)
          .join("\n"),
        "latin1",
      ),
  ],
]);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "5" },
    millions: { type: "string", default: "10" },
    compression: { type: "string", default: "zstd" },
    text: { type: "string", default: "access" },
    entry: { type: "string", default: "{}" },
    "other-entry": { type: "string" },
  },
});
const [version] = positionals;
const [rounds, millions] = [Number(values.rounds), Number(values.millions)];
const compression = (["zstd", "gzip", "none"] as const).find((name) => name === values.compression);
const text = TEXTS.get(values.text);
if (
  version === undefined ||
  text === undefined ||
  !(rounds >= 1 && millions >= 1) ||
  compression === undefined
) {
  console.error(
    "Expected another version of the agent, --rounds and --millions of 1 or more, --compression zstd, gzip or none, and --text access, broker or json",
  );
  process.exit(2);
}

cleanUpOnSignals();
const otherCommand = await otherAgentCommand(version);
const built = await builtPackage();
await using contest = await startContest({
  rounds,
  isQuick: false,
  command: async (program) => [join(built, "usr/bin", program)],
});
const log = writeLog(contest.logPath, await text(), { lines: millions * 1e6 });
const { ours, other } = await contest.run(log, {
  ours: { ours: { compression, ...JSON.parse(values.entry) } },
  peers: {
    other: contest.otherAgent(otherCommand, {
      compression,
      ...JSON.parse(values["other-entry"] ?? values.entry),
    }),
  },
  isWholeFile: true,
});
const peer = { name: version, cost: other };
const rates = (["millionsPerCpuSecond", "millionsPerSecond"] as const).map(
  (metric): Row => ({
    work: `${values.entry === "{}" ? "raw lines" : values.entry}, ${compression}`,
    ...versus(metric, ours, peer),
    goal: { ratio: RATIO_MIN },
  }),
);
console.log(tableOf([...rates, { work: "peak memory", ...versus("peakMb", ours, peer) }]));
if (rates.some((rate) => rate.ours < RATIO_MIN * (rate.peer?.value ?? 0))) process.exitCode = 1;

function asJson(msg: string, n: number): string {
  return JSON.stringify({
    time: new Date(1_700_000_000_000 + 3 * n).toISOString(),
    level: "info",
    request: { n },
    msg,
  });
}
