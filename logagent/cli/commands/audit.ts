import { Command, Option } from "commander";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { isFolderLocked } from "../../../base/fs/folder-lock.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../../../conf/agent/sinks.ts";
import { type FileEntry, isFileEntry } from "../../../conf/collect/entry.ts";
import { readsHostFiles } from "../../../conf/collect/pod-volumes.ts";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { refusedRotatedFiles } from "../../doctor/facts/rotated.ts";
import { DirectoryCache } from "../../files/directory-cache.ts";
import { rotatedMatcher } from "../../files/glob-walk.ts";
import { MountTable } from "../../files/mounts.ts";
import { openProblem } from "../../files/open.ts";
import { type Inspection, inspect } from "../../inputs/file/commands/inspect.ts";
import { ambiguousProblem, howToShip, SourceContext } from "../../inputs/file/public.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import { dataPath } from "../../state/data-files.ts";
import { type Audit, audit } from "../audit/audit.ts";
import { type AuditedLedger, ledgerText, readLedger } from "../audit/audit-ledger.ts";
import { auditText, lossesText } from "../audit/audit-text.ts";
import { type FileLocation, locateCopies, locateFiles, withBuffered } from "../audit/file-locations.ts";
import { readAccounts, type StoredAccounts } from "../audit/read-accounts.ts";
import { configOption, loadConfig, MISSING_CONFIG, sinkOption } from "./config-option.ts";
import { type AgentOnDisk, readAgent } from "./dry-run.ts";
import { configOfDataDir } from "./run-flags.ts";
import { MultilineError, printLines, printNote } from "./terminal.ts";

interface AuditFlags {
  readonly config?: string;
  readonly dataDir?: string;
  readonly sink: string;
  readonly output: "table" | "json";
}

/** Further problems are only counted. */
const PROBLEMS_SHOWN_MAX = 100;
/** An audit has no timeout. */
const NEVER = new AbortController().signal;

/** `logagent audit`: accounts for every byte, using the data folder and the files on disk. Read-only. */
export function auditCommand(): Command {
  return new Command("audit")
    .addOption(configOption("required without --data-dir"))
    .option("--data-dir <dir>", "data directory of an agent that was started with `run --path`")
    .description(
      "Report the acknowledged, lost and pending bytes of each file, and fail if they are inconsistent (read-only)",
    )
    .addOption(
      new Option("-o, --output <format>", "output format").choices(["table", "json"]).default("table"),
    )
    .addOption(sinkOption())
    .action(run);
}

async function configOf({ config, dataDir }: AuditFlags, command: Command): Promise<AgentConfig> {
  if (dataDir === undefined) return (await loadConfig(config ?? command.error(MISSING_CONFIG))).config;
  if (command.getOptionValueSource("config") === "cli")
    command.error("error: --config cannot be used with --data-dir");
  return configOfDataDir(dataDir, process.env).config;
}

async function run(flags: AuditFlags, command: Command): Promise<void> {
  const { sink, output } = flags;
  const config = await configOf(flags, command);
  // Check before reading the checkpoints, because an exiting agent writes them before it unlocks.
  const hasAgent = await hasAgentIn(config.dataDir);
  const { dataDir } = configOfSink(config, sink);
  const written = await readAccounts(dataPath(dataDir, "checkpoints"));
  const others = sinkNames(config).filter((name) => name !== sink);
  if (others.length > 0) printNote(`Auditing sink ${sink}. Use --sink for the others: ${others.join(", ")}`);
  const { located, unshipped, unselected } = await searchLogFolders(config, sink, written.checkpoints.files);
  const locations = withBuffered(located, dataPath(dataDir, "diskBuffer"));
  const accounts = audit(written, { locations, hasAgent, unselected });
  const result = { ...accounts, problems: [...accounts.problems, ...unshipped] };
  const ledger = await readLedger(config.dataDir, { otherSinks: others, losses: written.losses.values() });
  if (output === "json") process.stdout.write(json(written, result, ledger));
  else
    printLines(
      `${auditText(result)}${lossesText(written.losses.values())}${ledgerText(ledger)}${asOf(written)}`.split(
        "\n",
      ),
    );
  const { problems } = result;
  if (problems.length === 0) {
    if (output === "table") printLines([verdict(result)]);
    return;
  }
  const shown = problems.slice(0, PROBLEMS_SHOWN_MAX);
  if (problems.length > shown.length) shown.push(`and ${problems.length - shown.length} more`);
  throw new MultilineError("EAUDIT", ["Audit failed:", ...shown]);
}

/** Returns where each stream is, the streams without an entry, and a message for each rotated file that no agent has shipped or will ship. */
async function searchLogFolders(config: AgentConfig, sink: string, checkpoints: readonly Checkpoint[]) {
  const mounts = new MountTable({ allowsNetwork: config.networkMounts });
  const locate = (entries: readonly FileEntry[]) => {
    const globs = new Map(entries.map(({ path, rotated }) => [path, rotated]));
    const match = rotatedMatcher({ mounts, signal: NEVER });
    const rotatedFoldersOf = async (one: Checkpoint) => (await match(globs.get(one.entry), one.path)).folders;
    return locateFiles(checkpoints, new DirectoryCache(mounts), rotatedFoldersOf);
  };
  let located: Map<Checkpoint, FileLocation> | undefined;
  const unshipped: string[] = [];
  const unselected = new Set<string>();
  try {
    await using agent = await readAgent(config, sink);
    if (agent === undefined) return { located: await locate([]), unshipped, unselected };
    const entries = agent.entries.filter(isFileEntry);
    located = new Map(await locate(entries));
    for (const one of checkpoints) if (agent.deps.owners.shipperOf(one) === undefined) unselected.add(one.id);
    const byEntry = Map.groupBy(checkpoints, ({ entry }) => entry);
    for (const entry of entries.filter(readsHostFiles)) {
      const own = byEntry.get(entry.path) ?? [];
      const context = new SourceContext(entry, agent.deps);
      for (const [one, copy] of await locateCopies(own, located, context, { signal: NEVER }))
        located.set(one, copy);
      const { steps, unclear, missed } = await inspect(entry, agent.deps);
      warnOfBlockedLogs(steps, agent.deps);
      unshipped.push(...messagesOf(unclear.map(ambiguousProblem)));
      const forbidden = await outsideAllow(entry, own, agent.deps);
      for (const path of forbidden)
        unshipped.push(
          `Not shipped: ${path} is a rotated file of ${entry.path} that is outside allow; to ship it, add its path to allow in the agent config`,
        );
      for (const { path, logPath } of missed.filter(({ path }) => !forbidden.has(path)))
        unshipped.push(
          `Not shipped: ${path} is a rotated file of ${logPath} that the agent missed; ${howToShip(path)}`,
        );
    }
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    printNote(`warning: cannot search the log directories for missed files: ${errorMessage(error)}`);
  }
  return { located: located ?? (await locate([])), unshipped, unselected };
}

/** No row shows that `allow` blocks a file. Its lines are still on disk, so the audit doesn't fail. */
function warnOfBlockedLogs(steps: Inspection["steps"], { allow, scans }: AgentOnDisk["deps"]): void {
  for (const { place, checkpoint } of steps.map(({ scanResult }) => scanResult)) {
    if (place.kind !== "live" && place.kind !== "moved") continue;
    if (place.stats.size <= (checkpoint?.offset ?? 0)) continue;
    if (openProblem(place.path, { allow, mounts: scans.mounts })?.code !== "path-not-allowed") continue;
    printNote(
      `warning: ${place.path} is outside allow; to ship it, add its real path to allow in the agent config`,
    );
  }
}

/** The unshipped files of an entry's `rotated` glob that `allow` forbids. Permissions are ignored: the agent's user may differ. */
async function outsideAllow(
  entry: FileEntry,
  checkpoints: readonly Checkpoint[],
  { allow, scans: { mounts }, own }: AgentOnDisk["deps"],
): Promise<ReadonlySet<string>> {
  if (entry.rotated === undefined) return new Set();
  const refused = await refusedRotatedFiles(entry, checkpoints, {
    limits: { allow, mounts, own },
    signal: NEVER,
  });
  return new Set(
    refused.filter(({ problem }) => problem.code === "path-not-allowed").map(({ path }) => path),
  );
}

/** Returns false on an I/O error, which is reported when the folder is read. */
async function hasAgentIn(dataDir: string): Promise<boolean> {
  try {
    return await isFolderLocked(dataDir);
  } catch (error) {
    if (errorCode(error) !== undefined) return false;
    throw error;
  }
}

function verdict({ totals, unaccounted }: Audit): string {
  const hasLosses = totals.lost + totals.lossesUnknown + unaccounted.records > 0;
  return `Audit passed: the counts are consistent${hasLosses ? ", but there are loss records" : ""}`;
}

function asOf({ checkpoints, writtenAtMs }: StoredAccounts): string {
  const end = checkpoints.isClosed
    ? "the agent shut down cleanly"
    : "the time of the last checkpoint; later activity is not included";
  return `As of ${new Date(writtenAtMs).toISOString()}: ${end}`;
}

function json(
  { checkpoints, writtenAtMs, losses }: StoredAccounts,
  result: Audit,
  ledger: AuditedLedger,
): string {
  const records = [...losses.values()].map(({ noticedAtMs, ...loss }) => ({
    ...loss,
    at: new Date(noticedAtMs).toISOString(),
  }));
  const { rows, removed, totals, unaccounted, problems } = result;
  const sections = result.sections.filter(({ accounts }) => accounts.length > 0);
  const value = {
    asOf: new Date(writtenAtMs).toISOString(),
    isClosed: checkpoints.isClosed,
    files: rows.map(({ size, ...row }) => ({ ...row, size: size ?? null })),
    removed,
    totals,
    losses: records,
    ledger,
    unaccounted,
    ...Object.fromEntries(sections.map(({ field, accounts }) => [field, accounts])),
    addsUp: problems.length === 0,
    problems,
  };
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
