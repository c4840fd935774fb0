// Rotates logs under a real agent, with a random pause after each system call, so that scans land between the steps. It prints each
// entry that has missing or duplicate lines, or a warning. The seed fixes the pauses, but not the agent's timing.
//
//   node bench/rotation-steps/run.ts [--seconds 120] [--pause-ms 40] [--only symlink] [--agent VERSION] [--seed 1]
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { root } from "../../scripts/build/dependency-cache.js";
import { startProcess, temporaryFolder } from "../../test/support/process.ts";
import { seededRandom } from "../../test/support/simulation/seeded-random.ts";
import { otherAgentCommand } from "../shipping/our-agent.ts";
import { SCHEMES } from "./schemes.ts";
import { SteppedLog } from "./stepped-log.ts";

const ROTATE_EVERY_MS = 3_000;
const WRITE_EVERY_MS = 100;
/** Longer than the interval of the agent's search for rotated files. */
const SETTLE_MS = 13_000;
const WARN = 40;

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "120" },
    "pause-ms": { type: "string", default: "40" },
    only: { type: "string", default: "" },
    agent: { type: "string", default: root },
    seed: { type: "string", default: "1" },
  },
});

const folder = temporaryFolder("rotation-steps");
const trials = Object.entries(SCHEMES)
  .filter(([name]) => name.includes(values.only))
  .flatMap(([name, scheme]) => scheme.globs.map((glob) => ({ name, scheme, glob })))
  .map((trial, index) => {
    const random = seededRandom(Number(values.seed) * 1_000 + index);
    // Short pauses are the most likely.
    const pause = () => sleep(random.next() * random.next() * 3 * Number(values["pause-ms"]));
    return { ...trial, random, log: new SteppedLog(join(folder, "logs", `${trial.name}_${index}`), pause) };
  });
await Promise.all(trials.map(({ scheme, log }) => scheme.rotate(log, 0)));

const config = {
  ip: "host",
  sink: { type: "file", path: join(folder, "out") },
  dataDir: join(folder, "data"),
  allow: [`${folder}/logs/**`],
  http: "127.0.0.1:0",
  collect: trials.map(({ log, glob }) => ({ path: join(log.folder, glob), topic: "lines" })),
};
writeFileSync(join(folder, "agent.json"), JSON.stringify(config));
const [command] = await otherAgentCommand(values.agent);
await using agent = await startProcess(command, ["run", "--config", join(folder, "agent.json")], {
  readyLine: "agent is ready",
});

const writes = setInterval(() => {
  for (const { log } of trials) log.write();
}, WRITE_EVERY_MS);
const untilMs = performance.now() + Number(values.seconds) * 1_000;
let rotations = 0;
await Promise.all(
  trials.map(async ({ scheme, log, random }) => {
    for (let turn = 1; performance.now() < untilMs; turn += 1) {
      await sleep(ROTATE_EVERY_MS * (0.5 + random.next()));
      await scheme.rotate(log, turn);
      rotations += 1;
    }
  }),
);
clearInterval(writes);
await sleep(SETTLE_MS);
await agent.stop();

const shipped = readFileSync(join(folder, "out", "lines.log"), "utf8").split("\n");
const logged = agent.output().split("\n");
const rows = trials.map(({ name, glob, log }) => {
  const lines = shipped.filter((line) => line.startsWith(`${basename(log.folder)} `));
  const distinct = new Set(lines).size;
  const warnings = logged
    .filter((line) => line.includes(`${log.folder}/`))
    .map((line) => JSON.parse(line) as { readonly level: number; readonly loss?: object })
    .filter(({ level }) => level >= WARN);
  const lossRecords = warnings.filter(({ loss }) => loss !== undefined).length;
  const counts = {
    missing: log.lines - distinct,
    duplicates: lines.length - distinct,
    lossRecords,
    otherWarnings: warnings.length - lossRecords,
  };
  return { name, glob, counts };
});
const wrong = rows.filter(({ counts }) => Object.values(counts).some((count) => count !== 0));
if (wrong.length > 0) console.table(wrong.map(({ name, glob, counts }) => ({ name, glob, ...counts })));
console.log(`${rotations} rotations: ${rows.length - wrong.length} entries right, ${wrong.length} wrong`);
