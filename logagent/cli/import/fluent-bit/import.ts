import { resolve } from "node:path";
import { openConfig } from "../source/config-files.ts";
import { importError, REASONS, Scope, Unsupported } from "../source/options.ts";
import type { Environment } from "../source/variables.ts";
import { Draft, type Settings } from "../target/draft.ts";
import type { Sink } from "../target/kafka.ts";
import type { Conversion } from "../target/plan.ts";
import { matchesPattern } from "../target/predicates.ts";
import { intersects, matchesWildcard, onlyStars } from "../target/wildcards.ts";
import { convertFilter } from "./filters.ts";
import { convertTail, sourcesOf } from "./inputs.ts";
import { addSchemaFields, convertKafka, convertRecords, schemaOf } from "./output.ts";
import { convertRegex } from "./regex.ts";
import { readFluentBit } from "./syntax.ts";

interface Flow {
  readonly input: Scope;
  readonly settings: Settings;
  readonly filters: readonly Scope[];
  readonly output: Scope;
  readonly sink: Sink;
}

export function importFluentBit(file: string, environment: Environment): Conversion {
  const files = openConfig(file, /^(fluent-?bit|td-agent-bit)\.(conf|ya?ml)$/);
  const options = readFluentBit(files, environment);
  const root = new Scope(options);
  const [inputs = [], filters = [], outputs = []] = ["input", "filter", "output"].map((kind) =>
    root.at(kind).children(),
  );
  const sinks = new Map(
    outputs
      .filter((output) => pluginOf(output) === "kafka")
      .map((output) => [output, convertKafka(output, files.directory)]),
  );
  if (sinks.size === 0) throw importError(`Cannot import ${file}: it has no kafka output`);

  const flows = inputs.flatMap((input) => {
    const instance = `${pluginOf(input)}.${inputs.filter((other) => pluginOf(other) === pluginOf(input)).indexOf(input)}`;
    const flowsOf = (settings: Settings) => {
      const tag = tagOf(input.text("tag") ?? instance, settings);
      const matching = filters.filter((filter) => receives(filter, tag));
      return [...sinks].flatMap(([output, sink]) =>
        receives(output, tag) ? { input, settings: { ...settings }, filters: matching, output, sink } : [],
      );
    };
    const found = input.attempt(() => sourcesOf(input, files.directory).flatMap(flowsOf));
    if (found?.length === 0) input.mark("unsupported", "no Kafka output matches its tag");
    return found ?? [];
  });
  const drafts = flows.map((flow) => convertFlow(flow, root));
  claimRest(root, flows);

  const databases = flows.flatMap(({ input }) =>
    pluginOf(input) === "tail" ? (input.peek("db") ?? []) : [],
  );
  const hasNoDatabase = flows.some(({ input }) => pluginOf(input) === "tail" && !input.at("db").exists);
  return {
    options,
    drafts,
    states: [...new Set(databases.map((path) => resolve(files.directory, path)))],
    notes: hasNoDatabase
      ? ["An input has no DB, so there are no offsets to take over. Its entries start at `from`."]
      : [],
  };
}

function convertFlow({ input, settings, filters, output, sink }: Flow, root: Scope): Draft {
  const lineKey = settings.journal ? "MESSAGE" : (input.text("key") ?? "log");
  const draft = new Draft({ input, sink, schema: schemaOf(output), settings, lineKey });
  addSchemaFields(draft);
  if (settings.journal) draft.record.setIncomplete();
  else {
    const needsUnwrapping = filters.some((filter) =>
      ["parser", "multiline", "kubernetes"].includes(pluginOf(filter)),
    );
    input.attempt(() => convertTail(input, draft, { root, needsUnwrapping }));
  }
  for (const filter of filters) draft.step(filter, () => convertFilter(filter, draft, root));
  convertRecords(output, draft);
  return draft;
}

/** The tag of a source's records. It has a `*` for each part that depends on the file or unit. */
function tagOf(tag: string, { path }: Settings): string {
  if (tag.includes("<")) return tag.replace(/<\w+>/g, "*");
  return path === undefined ? tag : tag.replace("*", () => onlyStars(path).slice(1).replaceAll("/", "."));
}

/** Whether a filter or output gets all records with this tag. It is unsupported if it gets only some. */
function receives(plugin: Scope, tag: string): boolean {
  const result = plugin.attempt(() => {
    const [pattern, regex] = [plugin.text("match"), plugin.text("match_regex")];
    if (pattern !== undefined && matchesWildcard(pattern, tag)) return true;
    // A NUL stands for any text: only `.` and negated classes match it.
    if (regex !== undefined && matchesPattern(`^(?:${convertRegex(regex)})`, tag.replaceAll("*", "\0")))
      return true;
    if (tag.includes("*") && (regex !== undefined || intersects(pattern ?? "", tag)))
      throw new Unsupported("it may match only some files of an input: give those an input of their own");
    return false;
  });
  return result === true;
}

function claimRest(root: Scope, flows: readonly Flow[]): void {
  const isUsed = (plugin: Scope) =>
    flows.some(({ filters, output }) => [...filters, output].some(({ key }) => key === plugin.key));
  // An unconverted input or a rewritten tag may still feed a plugin that no flow reaches.
  const hasUnknownTags =
    root
      .at("filter")
      .children()
      .some((filter) => pluginOf(filter) === "rewrite_tag") ||
    root
      .at("input")
      .children()
      .some((input) => !flows.some((flow) => flow.input.key === input.key));
  for (const plugin of [...root.at("filter").children(), ...root.at("output").children()]) {
    const name = pluginOf(plugin);
    if (plugin.key.startsWith("output.") && name !== "kafka")
      if (name === "stdout") plugin.mark("differs", REASONS.console);
      else if (name === "null") plugin.mark("unnecessary", REASONS.unused);
      else plugin.mark("unsupported", REASONS.otherOutput);
    else if (isUsed(plugin)) continue;
    else if (hasUnknownTags) plugin.mark("unsupported", "it matches no input that was converted");
    else plugin.markRest("unnecessary", "it matches no input");
  }
  for (const parser of [...root.at("parser").children(), ...root.at("multiline_parser").children()])
    if (parser.at("name").options.every(({ verdict }) => verdict === undefined))
      parser.markRest("unnecessary", "no converted input or filter uses this parser");
  root.at("service.streams_file").mark("unsupported", "logagent has no stream processor");
  root.markRest(
    "unnecessary",
    REASONS.process,
    /^(service(\.|$)|(input|filter|output)\.\d+\.(alias|log_level|log_suppress_interval)$)/,
  );
}

function pluginOf(section: Scope): string {
  return section.peek("name")?.toLowerCase() ?? "";
}
