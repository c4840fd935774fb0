import { resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { CodedError, errorCode } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { createLogger } from "../../../base/log/logger.ts";
import { counted } from "../../../base/text/format.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { type Entry, kindOf, schemaOf } from "../../../conf/collect/entry.ts";
import { fieldWarnings } from "../../../conf/collect/field-rules.ts";
import { MESSAGE_SOURCES } from "../../../conf/collect/inputs/kinds.ts";
import { interpolateEntry } from "../../../conf/collect/interpolate.ts";
import { grokWarnings } from "../../../conf/collect/parse/grok-warnings.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import type { Variables } from "../../../conf/collect/variables.ts";
import { ruleWarnings } from "../../../conf/collect/warnings.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { findJsonError } from "../../../conf/schema/json-syntax.ts";
import { variablesOf } from "../../control/config/entry-checks.ts";
import type { RuleCounts } from "../../inputs/input.ts";
import { commandsOf } from "../../inputs/kinds.ts";
import { loadHashKey } from "../../runtime/hash-key.ts";
import { nullDisk } from "../../state/checkpoints/null-disk.ts";
import { loadConfig } from "./config-option.ts";
import { dryRunDeps } from "./dry-run.ts";
import { isAboutMessages } from "./explain-messages.ts";
import { ExplainedPreview } from "./preview-explain.ts";
import { PreviewSink } from "./preview-sink.ts";
import { printNote } from "./terminal.ts";

interface PreviewFlags {
  readonly from: Entry["from"];
  readonly lines?: number;
  readonly maxLineBytes?: number;
  readonly entry?: string;
  readonly offsets?: true;
  readonly explain?: true;
  readonly follow?: true;
  readonly config?: string;
}

/** `logagent preview PATH`: prints what a task would ship, using the real input and framing code. */
export function previewCommand(): Command {
  return new Command("preview")
    .description(
      "Print the records that would be shipped from a file, a glob or the journal, without sending them or writing checkpoints",
    )
    .argument("<path>", 'file, glob (quote it so that the shell does not expand it), or "journal"')
    .addOption(
      new Option("--from <where>", "where to start reading")
        .choices(["beginning", "end"])
        .default("beginning"),
    )
    .option("--lines <count>", "stop after this many records (default: no limit)", count)
    .option(
      "--max-line-bytes <bytes>",
      "split lines that are longer than this many bytes, like the entry field maxLineBytes",
      count,
    )
    .option(
      "--entry <json>",
      "additional entry fields to apply, such as multiline or exclude, as a JSON object",
    )
    .option("--offsets", "prefix each record with its path and byte offset")
    .addOption(
      new Option(
        "--explain",
        "show the result of each stage, and why a line is dropped or does not parse",
      ).conflicts("offsets"),
    )
    .option("--follow", "keep running and print new records as they are written")
    .option(
      "--config <file>",
      "agent config whose allow list, variables and redaction key apply (default: none, so every path is allowed)",
    )
    .action(preview);
}

async function preview(path: string, flags: PreviewFlags): Promise<void> {
  const config = flags.config === undefined ? undefined : (await loadConfig(flags.config)).config;
  const entry = await previewedEntry(path, flags, variablesOf(config ?? { ip: "auto", variables: {} }));
  const commands = await commandsOf(kindOf(entry));
  invariant(commands.preview !== undefined, "kinds without a preview are rejected");
  for (const warning of [...ruleWarnings(entry), ...fieldWarnings(entry)]) printNote(`warning: ${warning}`);
  const hashKey = hashKeyFor(entry, config);
  const allow = config?.allow ?? ["/**"];
  const logger = createLogger({ name: "preview", level: "error" });
  const ending = new AbortController();
  const end = () => ending.abort(new Error("the preview has finished"));
  process.stdout.once("error", (error) => {
    // The reader has exited, as with `| head`.
    if (errorCode(error) === "EPIPE") end();
    else throw error;
  });
  const explained = flags.explain && new ExplainedPreview(entry, hashKey);
  const sink = new PreviewSink({
    output: process.stdout,
    isTerminal: process.stdout.isTTY === true,
    notes: process.stderr,
    offsets: flags.offsets ?? false,
    format: explained?.format.bind(explained),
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
  try {
    const counts = await commands.preview(explained?.inputEntry ?? entry, {
      deps: { ...deps, hashKey },
      follow: flags.follow ?? false,
      signal: ending.signal,
      note: printNote,
      showIncomplete: (ship) => sink.showIncomplete(ship),
    });
    const { linesDropped, linesSampled, parseFailures } = explained ?? counts;
    reportRules(
      { ...counts, linesDropped, linesSampled, parseFailures, ...explained?.redactions.status },
      entry,
      sink,
    );
  } finally {
    await deps.checkpoints.close();
  }
}

/** Reads the key only if a rule needs it, because usually only the agent's user may. */
function hashKeyFor({ redact }: Entry, config: AgentConfig | undefined): Uint8Array | undefined {
  if (!redact.some(({ hash }) => hash)) return undefined;
  const key = config && loadHashKey(config);
  if (key === undefined)
    printNote(
      "hashes are shown as the rule's replacement: pass --config with an agent config that has redaction.keyFile",
    );
  return key;
}

function reportRules(
  { linesCut, linesTruncated, linesDropped, linesSampled, parseFailures, redactions = [] }: RuleCounts,
  entry: Entry,
  sink: PreviewSink,
): void {
  if (linesCut > 0)
    printNote(`${counted(linesCut, "split")} in lines longer than ${entry.maxLineBytes} bytes`);
  if (linesTruncated > 0) printNote(`${counted(linesTruncated, "line")} truncated`);
  if (linesDropped > 0) printNote(`${counted(linesDropped, "record")} dropped by filters`);
  if (linesSampled > 0) printNote(`${counted(linesSampled, "record")} withheld by sampling`);
  if (parseFailures > 0)
    printNote(`${counted(parseFailures, "record")} failed to parse (--explain shows why)`);
  for (const { rule, matches } of redactions)
    printNote(`redact rule ${rule}: ${counted(matches, "match", "matches")}`);
  printNote(`${counted(sink.lines, "record")} printed`);
}

async function previewedEntry(path: string, flags: PreviewFlags, variables: Variables): Promise<Entry> {
  const refused = (problem = "") => new CodedError("EBADCONFIG", `Cannot preview ${path}: ${problem}`);
  const { off, ...extra } = extraFields(path, flags.entry);
  const isOfMessages = isAboutMessages(path);
  const kinds = MESSAGE_SOURCES.filter(
    (kind) => kind in extra || (isOfMessages && path.split(":")[0] === kind),
  );
  for (const kind of kinds) {
    const { preview, noPreviewReason = `${schemaOf(kind).noun} cannot be previewed` } =
      await commandsOf(kind);
    if (preview === undefined) throw refused(noPreviewReason);
  }
  // A message entry is previewed under the bare name of its kind.
  const misnamed = kinds.find((kind) => !isOfMessages || path !== kind);
  if (misnamed !== undefined)
    throw refused((await commandsOf(misnamed)).previewUsage ?? `use: logagent preview ${misnamed}`);
  if (off === true) printNote("The entry is disabled. This is what it would ship if it were enabled.");
  const parsed = parseEntry({
    ...(isOfMessages ? { [path]: {}, ...extra } : { ...extra, path: resolve(path) }),
    topic: "preview",
    from: flags.from,
    ...(flags.maxLineBytes === undefined ? {} : { maxLineBytes: flags.maxLineBytes }),
  });
  if (parsed.kind === "invalid") throw refused(parsed.issues[0]?.sentence);
  const { entry, refusal } = interpolateEntry({ ...parsed.value, rateLimit: undefined }, variables);
  if (refusal !== undefined) throw refused(refusal);
  for (const warning of grokWarnings(entry)) printNote(`warning: ${warning}`);
  // Only --explain shows the topic.
  return flags.explain && entry.pathPattern === undefined && typeof extra.topic === "string"
    ? { ...entry, topic: extra.topic }
    : entry;
}

function extraFields(path: string, text = "{}"): { readonly off?: unknown; readonly topic?: unknown } {
  const error = findJsonError(text);
  if (error !== undefined) {
    const problem = `--entry is not valid JSON at line ${error.line}, column ${error.column}: ${error.reason}`;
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
  throw new InvalidArgumentError("Expected a positive integer.");
}
