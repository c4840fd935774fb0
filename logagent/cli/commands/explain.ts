import { dirname, join, resolve } from "node:path";
import { Command } from "commander";
import { CodedError } from "../../../base/errors.ts";
import { compileGlob, matchesAny } from "../../../base/patterns/glob.ts";
import { parseRotatedName, uncompressedPath } from "../../../base/patterns/rotated-names.ts";
import { isStandalone } from "../../../conf/agent/config.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { MESSAGE_SOURCES } from "../../../conf/collect/inputs/kinds.ts";
import { containerPathOf, readsHostFiles, readsVolumes } from "../../../conf/collect/pod-volumes.ts";
import { sinksOfEntry } from "../../../conf/collect/sink-names.ts";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { foldersOf } from "../../files/directory-cache.ts";
import { statOf } from "../../files/stat.ts";
import { pathLines, rowsOf } from "../../inputs/file/commands/explain-text.ts";
import { inspect } from "../../inputs/file/commands/inspect.ts";
import { EXCLUDED, howToShip } from "../../inputs/file/public.ts";
import type { TailDeps } from "../../inputs/task.ts";
import { keyOf } from "../../state/checkpoints/checkpoint.ts";
import { loadConfig, sinkOption, withConfig } from "./config-option.ts";
import { type AgentOnDisk, readAgent } from "./dry-run.ts";
import { isAboutMessages, messageBlocks, readerBlocks } from "./explain-messages.ts";
import { originNotes, whyOff } from "./explain-origins.ts";
import { printLines } from "./terminal.ts";

/** One line, or the lines of a table. */
type Paragraph = string | readonly string[];

/** `logagent explain PATH`: shows the plan that a freshly started agent would make for the files of one log. */
export function explainCommand(): Command {
  return withConfig(new Command("explain"))
    .description("Explain why a file is or is not shipped, and list its rotated files (read-only)")
    .argument(
      "<path>",
      `log file or rotated file, or an input type (${MESSAGE_SOURCES.join(", ")}) to describe the entries of that type`,
    )
    .addOption(sinkOption())
    .action(explain);
}

async function explain(
  typed: string,
  flags: { readonly config: string; readonly sink: string },
): Promise<void> {
  const path = isAboutMessages(typed) ? typed : resolve(typed);
  const { config } = await loadConfig(flags.config);
  await using agent = await readAgent(config, flags.sink);
  if (agent === undefined) {
    const why = `the data directory ${config.dataDir} has no applied collect config. Start the agent${isStandalone(config) ? "" : " and put a collect config for it in the store"}`;
    throw new CodedError("ENOCONFIG", `Cannot explain ${path}: ${why}`);
  }
  const blocks = isAboutMessages(typed) ? await messageBlocks(typed, agent) : await fileBlocks(path, agent);
  printLines(blocks.flatMap((block, index) => (index === 0 ? block : [""].concat(block))));
}

async function fileBlocks(path: string, agent: AgentOnDisk): Promise<readonly Paragraph[]> {
  const blocks: Paragraph[] = [...(await readerBlocks(path, agent))];
  for (const entry of entriesNear(path, agent)) {
    const inspection = await inspect(entry, agent.deps);
    const rows = rowsOf(inspection, agent.deps);
    const logPaths = new Set(
      rows
        .filter((row) => path === entry.path || row.logPath === path || isSameFileAs(row.path, path))
        .map(({ logPath }) => logPath),
    );
    for (const logPath of logPaths) blocks.push(pathLines(entry, logPath, rows));
    const isOwner = agent.deps.owners.ownerOf(path) === entry.path;
    if (isOwner && logPaths.size === 0)
      blocks.push(`${path} matches entry ${entry.path}, but there is no readable file at that path.`);
    if (isOwner || logPaths.size > 0)
      blocks.push(...originNotes(entry, agent), ...messagesOf(inspection.problems));
  }
  if (blocks.length === 0)
    blocks.push(
      whyOff(path, agent) ??
        whyInVolumes(path, agent) ??
        whyElsewhere(path, agent.deps) ??
        whyUnmatched(path, agent.deps),
    );
  return blocks;
}

/** The entry that matches a path, and the entries whose logs may have been rotated to it. */
function entriesNear(path: string, { entries, deps }: AgentOnDisk): readonly FileEntry[] {
  const folders = [dirname(path), dirname(dirname(path))];
  const logs = folders.flatMap((folder) =>
    parseRotatedName(path).map(({ original }) => join(folder, original)),
  );
  const near = new Set([path, uncompressedPath(path), ...logs].map((one) => deps.owners.ownerOf(one)));
  for (const checkpoint of deps.checkpoints.all())
    if (foldersOf(checkpoint).some((folder) => folders.includes(folder))) near.add(checkpoint.entry);
  return entries.filter(readsHostFiles).filter((entry) => near.has(entry.path));
}

function isSameFileAs(found: string | undefined, requested: string): boolean {
  if (found === undefined || found === requested) return found === requested;
  const [one, other] = [statOf(found), statOf(requested)];
  return one !== undefined && other !== undefined && keyOf(one) === keyOf(other);
}

function whyInVolumes(path: string, { entries }: AgentOnDisk): string | undefined {
  const inContainer = containerPathOf(path) ?? path;
  const entry = entries.find((one) => readsVolumes(one) && matchesAny(compileGlob(one.path), inContainer));
  return (
    entry &&
    `${path} matches entry ${entry.path}, which reads pod volumes. Only the running agent knows their files: see logctl agents.`
  );
}

/** If the path's entry ships only to other sinks, says which. */
function whyElsewhere(path: string, { owners }: TailDeps): string | undefined {
  const entry = owners.ownerInAnySink(path);
  if (entry === undefined || owners.known(entry.path) !== undefined) return undefined;
  const sinks = sinksOfEntry(entry);
  return `${path} matches entry ${entry.path}, which ships to ${sinks.join(", ")}. Run this again with --sink ${sinks[0]}.`;
}

function whyUnmatched(path: string, { owners }: TailDeps): string {
  if (owners.ownerOf(path) === EXCLUDED)
    return `${path} is not shipped: it matches the excludePaths of its entry.`;
  const stats = statOf(path);
  if (stats === undefined)
    return `${path} does not exist, and no entry matches it. Specify a single file, not a glob.`;
  if (!stats.isFile()) return `${path} is not a regular file. Specify a single log file.`;
  return `${path} is not shipped: no entry matches it, and it is not a rotated file of a shipped log; ${howToShip(path)}`;
}
