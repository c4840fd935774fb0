// Drains a backlog of raw lines to a real broker with this agent and with another version, in alternating rounds. The exit
// code is 1 if this agent's median is more than 10% worse in CPU or in elapsed time.
//
//     node bench/backlog.ts COMMIT|CHECKOUT|PROGRAM [--rounds 5] [--millions 10] [--compression zstd|gzip|none]
import { join } from "node:path";
import { parseArgs } from "node:util";
import { builtPackage } from "../test/support/built-package.ts";
import type { Row } from "./runner/benchmark.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";
import { tableOf } from "./runner/table.ts";
import { startContest, versus } from "./shipping/contest.ts";
import { accessLog, writeLog } from "./shipping/log-text.ts";
import { otherAgentCommand } from "./shipping/our-agent.ts";

const RATIO_MIN = 0.9;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "5" },
    millions: { type: "string", default: "10" },
    compression: { type: "string", default: "zstd" },
  },
});
const [version] = positionals;
const [rounds, millions] = [Number(values.rounds), Number(values.millions)];
const compression = (["zstd", "gzip", "none"] as const).find((name) => name === values.compression);
if (version === undefined || !(rounds >= 1 && millions >= 1) || compression === undefined) {
  console.error(
    "Expected another version of the agent, --rounds and --millions of 1 or more, and --compression zstd, gzip or none",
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
const log = writeLog(contest.logPath, accessLog(), { lines: millions * 1e6 });
const { ours, other } = await contest.run(log, {
  ours: { ours: { compression } },
  peers: { other: contest.otherAgent(otherCommand, { compression }) },
  isWholeFile: true,
});
const peer = { name: version, cost: other };
const rates = (["millionsPerCpuSecond", "millionsPerSecond"] as const).map(
  (metric): Row => ({
    work: `raw lines, ${compression}`,
    ...versus(metric, ours, peer),
    goal: { ratio: RATIO_MIN },
  }),
);
console.log(tableOf([...rates, { work: "peak memory", ...versus("peakMb", ours, peer) }]));
if (rates.some((rate) => rate.ours < RATIO_MIN * (rate.peer?.value ?? 0))) process.exitCode = 1;
