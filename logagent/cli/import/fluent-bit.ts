import { globSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { importError, type Leaf, Options, readSource, yamlLeaves } from "./options.ts";
import {
  brokers,
  type Conversion,
  commaList,
  type Draft,
  draft,
  librdkafka,
  PROCESS,
  seconds,
  TUNING,
} from "./target.ts";

const INCLUDE_DEPTH_MAX = 16;

export function importFluentBit(file: string): Conversion {
  const leaves = /\.ya?ml$/.test(file)
    ? yamlLeaves(file, readSource(file)).map((leaf) => ({
        ...leaf,
        key: leaf.key.toLowerCase().replace(/^pipeline\.(\w+)s\./, "$1."),
      }))
    : classicLeaves(file);
  const root = new Options(leaves);
  const kafka = root
    .at("output")
    .children()
    .find((output) => output.peek("name")?.toLowerCase() === "kafka");
  if (kafka === undefined) throw importError(`${file} has no kafka output`);
  kafka.text("name");
  const inputs = root.at("input").children();
  const drafts = inputs.flatMap((input, index) => {
    const tag = input.peek("tag") ?? `tail.${index}`;
    if (input.peek("name")?.toLowerCase() !== "tail" || !matches(kafka, tag)) return [];
    const result = convertTail(input, kafka);
    for (const filter of root.at("filter").children())
      if (matches(filter, tag)) convertFilter(filter, result);
    return [result];
  });
  root.unnecessary(/^service\./, PROCESS);
  kafka.unnecessary(/^(retry_limit|workers|queue_full_retries|alias|storage\..*)$/, TUNING);
  const sink = { brokers: brokers(kafka.list("brokers")), ...librdkafka(kafka.at("rdkafka")) };
  return { leaves, sink, drafts, state: inputs.map((input) => input.peek("db")).find(Boolean) };
}

function classicLeaves(main: string): Leaf[] {
  const leaves: Leaf[] = [];
  const variables = new Map<string, string>();
  let section = "";
  let count = 0;
  const read = (file: string, depth: number): void => {
    if (depth > INCLUDE_DEPTH_MAX) throw importError(`Cannot read ${file}: @INCLUDE forms a cycle`);
    for (const [index, line] of readSource(file).split("\n").entries()) {
      const [, word, rest = ""] = /^([^#\s]\S*)\s*(.*)$/.exec(line.trim()) ?? [];
      if (word === undefined) continue;
      const name = word.toLowerCase();
      const value = rest.replace(
        /\$\{(\w+)\}/g,
        (whole, variable: string) => variables.get(variable) ?? whole,
      );
      if (name.startsWith("[")) section = `${name.slice(1, -1)}.${count++}.`;
      else if (name === "@set")
        variables.set(value.slice(0, value.indexOf("=")), value.slice(value.indexOf("=") + 1));
      else if (name === "@include") {
        const path = resolve(dirname(file), value);
        for (const included of path.includes("*") ? globSync(path).sort() : [path]) read(included, depth + 1);
      } else leaves.push({ key: section + name, value, file, line: index + 1 });
    }
  };
  read(main, 0);
  return leaves;
}

function matches(plugin: Options, tag: string): boolean {
  const pattern = plugin.peek("match");
  return (
    pattern !== undefined &&
    new RegExp(`^${pattern.replace(/[^\w*]/g, "\\$&").replaceAll("*", ".*")}$`).test(tag)
  );
}

function convertTail(input: Options, kafka: Options): Draft {
  for (const name of ["name", "tag"]) input.text(name);
  kafka.text("match");
  const isContainer = ["parser", "multiline.parser"].some(
    (name) =>
      /^((docker|cri)[, ]*)+$/.test(input.peek(name) ?? "") &&
      input.text(name, "the built-in container decoder is used"),
  );
  const result = draft(input.list("path").flatMap(commaList), {
    topic: commaList(kafka.text("topics") ?? "fluent-bit")[0],
    schema: "fluent-bit",
    container: isContainer ? "auto" : "none",
    from: input.flag("read_from_head") ? "beginning" : "end",
    excludePaths: input
      .list("exclude_path")
      .flatMap(commaList)
      .map((glob) => (glob.startsWith("/") ? glob : `/**/${glob}`)),
    ignoreOlderThanSeconds: seconds(input.text("ignore_older")),
  });
  if (kafka.peek("format") === "json") kafka.text("format");
  if (kafka.peek("timestamp_format") === "double") kafka.text("timestamp_format");
  for (const [from, to] of [
    ["@timestamp", kafka.text("timestamp_key")],
    ["log", isContainer ? undefined : input.text("key")],
  ])
    if (from && to && from !== to) result.rename[from] = to;
  input.text("skip_long_lines", "long lines are split, not skipped");
  input.unnecessary(
    /^(db|buffer_|mem_buf_limit|refresh_interval|rotate_wait|storage\.|alias|inotify_watcher|threaded)/,
    TUNING,
  );
  return result;
}

function convertFilter(filter: Options, { entry, fields, drop }: Draft): void {
  const name = filter.peek("name")?.toLowerCase();
  if (name === "kubernetes") {
    filter.mark("unsupported", "add `kubernetes` to an entry for /var/log/pods: see the guide Pod metadata");
    return;
  }
  const isModify = name === "modify" && !filter.at("condition").exists;
  if (!isModify && name !== "record_modifier") return;
  for (const key of ["name", "match"]) filter.text(key);
  for (const pair of filter.list(isModify ? "add" : "record")) {
    const [, key = "", value = ""] = /^(\S+)\s*(.*)$/.exec(pair) ?? [];
    fields[key] = value;
  }
  // After a filter that was not converted, `log` is the only copy of the line.
  const remove = isModify ? "remove" : "remove_key";
  drop.push(...filter.list(remove).filter((key) => key !== "log" || entry["parse"]));
  if (filter.list(remove).includes("log"))
    filter.at(remove).mark("unsupported", "removing `log` would discard the line");
}
