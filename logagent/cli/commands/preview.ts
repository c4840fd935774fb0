import { resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { systemClock as clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError, errorCode } from "../../../base/errors.ts";
import { createLogger } from "../../../base/log/logger.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isOfKind } from "../../../conf/collect/entry.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { interpolateEntry } from "../../../conf/collect/interpolate.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import type { Variables } from "../../../conf/collect/variables.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { findJsonError } from "../../../conf/schema/json-syntax.ts";
import { variablesOf } from "../../control/config/entry-checks.ts";
import { SourceContext } from "../../inputs/file/context/source-context.ts";
import type { TailDeps } from "../../inputs/file/context/tail-deps.ts";
import { LOOK_MS } from "../../inputs/file/held/look-times.ts";
import { TailSource } from "../../inputs/file/tail-source.ts";
import type { TaskStatus } from "../../runtime/task.ts";
import { nullDisk } from "../../state/checkpoints/null-disk.ts";
import { loadConfig } from "./config-option.ts";
import { dryRunDeps } from "./dry-run.ts";
import { isAboutMessages } from "./explain-messages.ts";
import { PreviewSink } from "./preview-sink.ts";
import { printNote } from "./terminal.ts";

interface PreviewFlags {
  readonly from: FileEntry["from"];
  readonly lines?: number;
  readonly maxLineBytes?: number;
  readonly entry?: string;
  readonly offsets?: true;
  readonly follow?: true;
  readonly config?: string;
}

/** `logagent preview PATH`: prints what a task would ship, using the real input and framing code. */
export function previewCommand(): Command {
  return new Command("preview")
    .description(
      "print what a task would ship of a file, a glob or the journal; sends nothing, writes no checkpoint",
    )
    .argument(
      "<path>",
      "a file or a glob (in quotes, so that the shell leaves it alone), or the word journal",
    )
    .addOption(
      new Option("--from <where>", "where to start").choices(["beginning", "end"]).default("beginning"),
    )
    .option("--lines <count>", "stop after so many lines (default: all)", count)
    .option("--max-line-bytes <bytes>", "cut longer lines, as the entry's maxLineBytes would", count)
    .option("--entry <json>", "further fields of the entry, as in a collect config: its rules are applied")
    .option("--offsets", "print path and offset before each line")
    .option("--follow", "go on when the files grow")
    .option(
      "--config <file>",
      "the agent's YAML file, for its allow list and variables; without it every path may be read",
    )
    .action(preview);
}

async function preview(path: string, flags: PreviewFlags): Promise<void> {
  const config = flags.config === undefined ? undefined : (await loadConfig(flags.config)).config;
  const entry = previewedEntry(path, flags, variablesOf(config ?? { ip: "auto", variables: {} }));
  const allow = config?.allow ?? ["/**"];
  const logger = createLogger({ name: "preview", level: "error" });
  const ending = new AbortController();
  const end = () => ending.abort(new Error("preview ends"));
  process.stdout.once("error", (error) => {
    // The reader has exited, as with `| head`.
    if (errorCode(error) === "EPIPE") end();
    else throw error;
  });
  const sink = new PreviewSink({
    output: process.stdout,
    isTerminal: process.stdout.isTTY === true,
    notes: process.stderr,
    offsets: flags.offsets ?? false,
    linesMax: flags.lines ?? Number.POSITIVE_INFINITY,
    onLimit: end,
  });
  const networkMounts = config?.networkMounts ?? false;
  const deps = await dryRunDeps({
    ip: "preview",
    sink,
    logger,
    allow,
    networkMounts,
    disk: nullDisk,
    folder: "/",
  });
  const how = { follow: flags.follow ?? false, signal: ending.signal };
  try {
    if (entry.journal === undefined) await previewFiles(entry, { ...deps, sink }, how);
    else {
      const { previewJournal } = await import("../../inputs/journal/commands/preview.ts");
      reportRules(await previewJournal(entry, deps, how), { entry, sink });
    }
  } finally {
    await deps.checkpoints.close();
  }
}

async function previewFiles(
  entry: FileEntry,
  deps: TailDeps & { readonly sink: PreviewSink },
  { follow, signal }: { readonly follow: boolean; readonly signal: AbortSignal },
): Promise<void> {
  const { sink } = deps;
  deps.claims.add(entry);
  const context = new SourceContext(entry, deps);
  const source = new TailSource(context);
  try {
    await ship(source, signal, follow);
    await showHeld(source, { context, sink, signal });
    report(source, context, sink);
  } finally {
    source.close();
  }
}

async function ship(source: TailSource, signal: AbortSignal, follow: boolean): Promise<void> {
  const stop = () => void source.stop();
  signal.addEventListener("abort", stop, { once: true });
  do {
    await source.poll();
    if (!follow) break;
    await sleepUnlessAborted(clock, LOOK_MS, { signal });
  } while (!signal.aborted);
  await source.idle();
}

/** Shows the incomplete records at the ends of files, which an agent would hold back. */
async function showHeld(
  source: TailSource,
  {
    context,
    sink,
    signal,
  }: { readonly context: SourceContext; readonly sink: PreviewSink; readonly signal: AbortSignal },
): Promise<void> {
  for (const file of source.files) {
    const held = file.size - file.cursor.offset;
    if (held <= 0 || file.hasUnread || signal.aborted) continue;
    const [what, whose] =
      context.entry.multiline === undefined ? ["newline", "their line"] : ["record", "theirs"];
    printNote(
      `${file.generation.lane}: ${held} bytes behind the last ${what} are held until ${whose} is complete`,
    );
    await sink.showIncomplete(() => source.shipWhole(file));
  }
}

/** Prints problems and stats to stderr. Throws if no file could be read. */
function report(source: TailSource, context: SourceContext, sink: PreviewSink): void {
  const problems = context.problems.list();
  for (const problem of problems) printNote(problem.message);
  if (source.openFiles === 0) {
    throw new CodedError(
      "ENOFILE",
      `Cannot preview ${context.entry.path}: no file that can be read matches, expected at least one`,
    );
  }
  reportRules(context.totals, { entry: context.entry, sink });
}

function reportRules(
  {
    linesCut,
    linesTruncated,
    linesDropped,
  }: Pick<TaskStatus, "linesCut" | "linesTruncated" | "linesDropped">,
  { entry, sink }: { readonly entry: Pick<FileEntry, "maxLineBytes">; readonly sink: PreviewSink },
): void {
  if (linesCut > 0) printNote(`${linesCut} cuts in lines longer than ${entry.maxLineBytes} bytes`);
  if (linesTruncated > 0) printNote(`${linesTruncated} lines truncated`);
  if (linesDropped > 0) printNote(`${linesDropped} records left out by include and exclude`);
  printNote(`${sink.lines} lines`);
}

function previewedEntry(path: string, flags: PreviewFlags, variables: Variables): FileEntry | JournalEntry {
  const refused = (problem = "") => new CodedError("EBADCONFIG", `Cannot preview ${path}: ${problem}`);
  const { off, ...extra } = extraFields(path, flags.entry);
  const isOfMessages = isAboutMessages(path);
  if ("syslog" in extra || (isOfMessages && path.startsWith("syslog")))
    throw refused("a preview opens no port. Try the rules on a file with some messages");
  if (isOfMessages ? path !== "journal" : "journal" in extra)
    throw refused(`for the journal write: logagent preview journal --entry '{"journal": {"units": […]}}'`);
  if (off === true) printNote("The entry is off. This is what it would ship if it were on.");
  const parsed = parseEntry({
    ...(isOfMessages ? { journal: {}, ...extra } : { ...extra, path: resolve(path) }),
    topic: "preview",
    from: flags.from,
    ...(flags.maxLineBytes === undefined ? {} : { maxLineBytes: flags.maxLineBytes }),
  });
  if (parsed.kind === "invalid") throw refused(parsed.issues[0]?.sentence);
  const { entry, refusal } = interpolateEntry(parsed.value, variables);
  if (refusal !== undefined || isOfKind(entry, "syslog")) throw refused(refusal);
  return entry;
}

function extraFields(path: string, text = "{}"): { readonly off?: unknown } {
  const error = findJsonError(text);
  if (error !== undefined) {
    const problem = `--entry is not JSON at line ${error.line}, column ${error.column}: ${error.reason}`;
    throw new CodedError("EBADCONFIG", `Cannot preview ${path}: ${problem}`);
  }
  const fields: unknown = JSON.parse(text);
  if (typeof fields === "object" && fields !== null && !Array.isArray(fields)) return fields;
  throw new CodedError(
    "EBADCONFIG",
    `Cannot preview ${path}: --entry is ${shownValue(fields)}, expected an object`,
  );
}

function count(value: string): number {
  const number = Number(value);
  if (Number.isSafeInteger(number) && number > 0) return number;
  throw new InvalidArgumentError("expected a whole number above 0.");
}
