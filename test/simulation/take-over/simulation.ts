// Runs one seed: a history, the take-over, and the real file input. Then it compares what was shipped with what was owed.
import { pino } from "pino";
import { entrySchema, type FileEntry } from "../../../conf/collect/entry.ts";
import { dryRunDeps, NO_SINK } from "../../../logagent/cli/commands/dry-run.ts";
import { followPaths } from "../../../logagent/inputs/file/public.ts";
import { applyPlan, makePlan, type Plan } from "../../../logagent/migrate/take-over/plan.ts";
import { describePlan } from "../../../logagent/migrate/take-over/report.ts";
import { readFilebeat } from "../../../logagent/migrate/take-over/shippers/filebeat.ts";
import { readFluentBit } from "../../../logagent/migrate/take-over/shippers/fluent-bit.ts";
import { readVector } from "../../../logagent/migrate/take-over/shippers/vector.ts";
import { nullDisk } from "../../../logagent/state/checkpoints/null-disk.ts";
import { AgentLife } from "../file-input/agent-life.ts";
import { quickDisk } from "../file-input/data-folder.ts";
import { ModelSink } from "../file-input/model-sink.ts";
import { inOwnFolder } from "../file-input/own-folder.ts";
import { showAsWorld } from "../file-input/shown-stats.ts";
import { watchFs } from "../file-input/watched-fs.ts";
import { Rng } from "../shared/rng.ts";
import { History, settingsOf } from "./history.ts";
import { isIndistinguishable } from "./left-out.ts";
import type { LogSettings } from "./log.ts";
import { FORMATS, type Format } from "./shippers.ts";

const READERS = { filebeat: readFilebeat, "fluent-bit": readFluentBit, vector: readVector };
/** The agent has finished if it is silent for these polls. Together they exceed the 60 s that the docs allow for any wait. */
const QUIET_POLLS_MS = [1, 3, 10, 30, 30, 1].map((seconds) => seconds * 1_000);

export interface Outcome {
  readonly format: Format;
  /** The unsent lines that are on disk, and that the agent has not shipped. */
  readonly skipped: readonly string[];
  /** The command would exit with 3. */
  readonly hasWarned: boolean;
  /** The lines on disk that the old shipper had sent, and how many of those lines the agent has shipped again. */
  readonly sent: number;
  readonly repeated: number;
  /** How many histories were discarded before this one. */
  readonly discarded: number;
  readonly transcript: readonly string[];
}

export interface Scenario {
  readonly format: Format;
  readonly settings: LogSettings;
  /** What happens up to the take-over. False discards the history. */
  readonly before: (history: History) => boolean;
  /** What happens between the take-over and the agent's start. */
  readonly later: (history: History) => void;
}

/** Only one seed or scenario can run at a time in a process. */
export async function simulate(seed: number): Promise<Outcome> {
  const rng = new Rng(seed);
  const scenario: Scenario = {
    format: rng.pick(FORMATS),
    settings: settingsOf(rng),
    before(history) {
      history.runShipper();
      history.changeFiles();
      return !isIndistinguishable(history.log, history.shipper);
    },
    later(history) {
      if (rng.chance(0.5)) history.changeFiles();
    },
  };
  for (let discarded = 0; ; discarded += 1) {
    const outcome = await runScenario(scenario, rng);
    if (outcome !== undefined) return { ...outcome, discarded };
  }
}

export function runScenario(
  { format, settings, before, later }: Scenario,
  rng: Rng,
): Promise<Outcome | undefined> {
  return inOwnFolder(async (folder) => {
    using history = new History(folder, { rng, format, settings });
    history.transcript.push(`${format} ${JSON.stringify(settings)}`);
    if (!before(history)) return undefined;
    const entry = entrySchema.parse({
      path: `${folder}/*.log`,
      topic: "app",
      from: rng.pick(["beginning", "end"]),
      ...(settings.isMultiline && { multiline: { continuation: "^ " } }),
    });
    const result = await cutOver(history, { entry, later, rng });
    // The folder differs between runs, and its length sets the width of the table's first column.
    const transcript = history.transcript.map((line) =>
      line.replaceAll(`${folder}/`, "").replace(/FILE +/, "FILE  "),
    );
    return { ...result, format, discarded: 0, transcript };
  });
}

async function cutOver(
  history: History,
  { entry, later, rng }: { entry: FileEntry; later: Scenario["later"]; rng: Rng },
) {
  const { world, transcript, log } = history;
  let calls = 0;
  watchFs({
    beforeCall: () => {
      calls += 1;
    },
    looked: (stats, path) => showAsWorld(stats, path, world),
  });
  try {
    history.describe();
    const { plan, lines, warnings } = await takeOver(history, entry);
    transcript.push(...lines, ...warnings.map((warning) => `warning: ${warning}`));
    later(history);
    // The application finishes its last line.
    log.write(0);
    history.describe();
    const shipped = await ship(history, { entry, plan, rng, calls: () => calls });
    return { ...compare(history, shipped), hasWarned: warnings.length > 0 };
  } finally {
    watchFs(undefined);
  }
}

/** The steps of `logagent take-over`, with the simulated clock. */
async function takeOver({ world, shipper, clock }: History, entry: FileEntry) {
  const folder = `${world.folder}.c`;
  const state = READERS[shipper.behavior.program](shipper.writeState(`${folder}/state`), {});
  const logger = pino({ level: "silent" });
  const parts = { ip: "host", sink: NO_SINK, logger, allow: [`${world.folder}/**`], networkMounts: true };
  const deps = { ...(await dryRunDeps({ ...parts, disk: nullDisk, folder })), clock };
  await using _checkpoints = deps.checkpoints;
  await followPaths([entry], deps);
  const plan = await makePlan([state], { entries: [entry], deps, signal: new AbortController().signal });
  const { lines, warnings } = await describePlan(plan, deps);
  return { plan, lines, warnings: [...state.warnings, ...warnings] };
}

/** Writes the checkpoints, starts an agent on them, and returns the lines that it ships. */
async function ship(
  { world, clock, transcript }: History,
  { entry, plan, rng, calls }: { entry: FileEntry; plan: Plan; rng: Rng; calls: () => number },
): Promise<readonly string[]> {
  const shipped: string[] = [];
  const sink = new ModelSink({
    delivered: ({ bytes, from, to }) => {
      const lines = linesOf(bytes);
      shipped.push(...lines);
      transcript.push(`  shipped ${from}-${to}: ${lines[0]?.slice(0, 12)}`);
    },
    settles: () => undefined,
  });
  const logger = pino(
    { base: null, timestamp: false },
    { write: (line) => transcript.push(`  ${line.trim()}`) },
  );
  const disk = quickDisk();
  const begin = () =>
    AgentLife.begin({
      ...{ disk: disk.forProcess(), clock, random: rng.random, logger, sink },
      ...{ logs: world.folder, dataDir: `${world.folder}.c` },
      ...{
        chunkPoolBytes: 1 << 22,
        openFilesMax: 100,
        isWide: false,
        flushIntervalMs: 0,
        pollsDuringScan: 0,
      },
      activity: () => calls() + sink.deliveryCount,
    });
  const writer = await begin();
  for (const entryPlan of plan.entries) applyPlan(entryPlan, writer.checkpoints);
  await writer.stop();

  const agent = await begin();
  await agent.apply([entry]);
  for (let quiet = 0; quiet < QUIET_POLLS_MS.length;) {
    const { deliveryCount } = sink;
    await agent.poll();
    sink.settleAll();
    clock.advance(QUIET_POLLS_MS[quiet] ?? 0);
    quiet = sink.deliveryCount === deliveryCount ? quiet + 1 : 0;
  }
  await agent.stop();
  return shipped;
}

/** The oracle. Lines are counted, because the lines of a banner are in every file. */
function compare({ log, otherLog, shipper }: History, shipped: readonly string[]) {
  const [sent, unsent]: [string[], string[]] = [[], []];
  for (const content of [...log.onDisk(), ...otherLog.onDisk()]) {
    const sentTo = shipper.sentTo.get(content) ?? 0;
    if (content.log === log.path) sent.push(...linesOf(content.bytes.subarray(0, sentTo)));
    unsent.push(...linesOf(content.bytes.subarray(sentTo)));
  }
  const unclaimed = Map.groupBy(shipped, (line) => line);
  const claim = (line: string) => unclaimed.get(line)?.pop() !== undefined;
  const skipped = unsent.filter((line) => !claim(line));
  return { skipped, sent: sent.length, repeated: sent.filter(claim).length };
}

function linesOf(bytes: Buffer): string[] {
  return bytes.toString().match(/[^\n]+/g) ?? [];
}
