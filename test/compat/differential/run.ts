import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import {
  type FailedRound,
  FOLDER,
  failureText,
  initialProgress,
  type Progress,
  runRounds,
  shrinkToFile,
} from "./campaign.ts";
import { generate, ROUND_OPERATIONS } from "./generate.ts";
import type { Operation } from "./operations.ts";
import { runRound } from "./round.ts";
import { operationsIn, tallyText } from "./tally.ts";

// `npm run soak -- differential`. See README.md for the flags.
const { values } = parseArgs({
  options: {
    operations: { type: "string", default: "100000" },
    seed: { type: "string", default: "1" },
    parallel: { type: "string", default: "4" },
    tries: { type: "string", default: "150" },
    round: { type: "string" },
    replay: { type: "string" },
  },
});

// The "exit" handlers stop the stores and remove their folders.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));

const seed = numberOf("seed");
if (values.replay !== undefined) await replay(values.replay);
else if (values.round !== undefined) await runOne(numberOf("round"));
else await runAll(numberOf("operations"));

async function runAll(operations: number): Promise<void> {
  const file = path.join(FOLDER, `progress-${seed}-${operations}.json`);
  const progress: Progress = existsSync(file)
    ? JSON.parse(readFileSync(file, "utf8"))
    : initialProgress({ seed, operations });
  const logProgress = () =>
    console.log(
      `Seed ${seed}: ${operationsIn(progress.tally)} of ${operations} operations, ${Math.round(process.uptime())} s`,
    );
  const onRound = () => {
    writeFileSync(`${file}.new`, JSON.stringify(progress));
    renameSync(`${file}.new`, file);
    logProgress();
  };
  const onFailure = (one: FailedRound) => console.log(failureText(one));
  mkdirSync(FOLDER, { recursive: true });
  logProgress();
  const failed = await runRounds(progress, {
    parallel: Math.max(1, numberOf("parallel")),
    onRound,
    onFailure,
  });
  console.log(tallyText(progress.tally));
  if (failed.length > 0) return report(failed);
  console.log(`${operationsIn(progress.tally)} operations left no difference unexplained.`);
  rmSync(file, { force: true });
}

async function runOne(round: number): Promise<void> {
  const operations = await generate({ seed, round, count: ROUND_OPERATIONS });
  const { tally, failure } = await runRound(operations);
  if (failure === undefined) console.log(`${tallyText(tally)}\nThe round left no difference unexplained.`);
  else {
    const failed = { seed, round, failure, operations: operations.slice(0, failure.index + 1) };
    console.log(failureText(failed));
    await report([failed]);
  }
}

async function replay(file: string): Promise<void> {
  const operations: Operation[] = JSON.parse(readFileSync(file, "utf8"));
  const { failure } = await runRound(operations);
  if (failure === undefined) return console.log("The case left no difference unexplained.");
  console.log(`Operation ${failure.index}: ${JSON.stringify(operations[failure.index])}\n${failure.message}`);
  process.exitCode = 1;
}

async function report(failed: readonly FailedRound[]): Promise<void> {
  process.exitCode = 1;
  const [first] = failed;
  if (first !== undefined)
    console.log((await shrinkToFile(first, { triesMax: numberOf("tries"), folder: FOLDER })).text);
}

function numberOf(flag: "operations" | "seed" | "parallel" | "tries" | "round"): number {
  const text = values[flag] ?? "";
  if (/^\d+$/.test(text)) return Number(text);
  console.error(`--${flag} takes a whole number, found "${text}"`);
  process.exit(2);
}
