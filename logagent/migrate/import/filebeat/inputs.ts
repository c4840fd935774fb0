import { PATH_FIELD } from "../../../../conf/collect/conditions.ts";
import { REASONS, Scope, Unsupported } from "../source/options.ts";
import { convertEncoding, convertGlob, Draft, FILE_PATH, type Settings } from "../target/draft.ts";
import { SIZE_NOTE, type Sink } from "../target/kafka.ts";
import { hasDockerLayout, isPodLog } from "../target/metadata.ts";
import { globsWithin } from "../target/path-patterns.ts";
import { anyOf, checkedPattern, not, type Predicate, testField } from "../target/predicates.ts";
import type { Path } from "../target/record.ts";
import { parseJson } from "./processors.ts";
import { addSyslogFields, syslogSource } from "./syslog.ts";
import { claimUnknown, isEmpty } from "./unknown-options.ts";
import { addFields, addTags, durationMs, pathOf } from "./values.ts";
import { hasVersion6Layout, isVersion5, readsField } from "./versions.ts";

export interface InputContext {
  readonly root: Scope;
  readonly sink: Sink;
  readonly directory: string;
}

/** The release whose layout the `filebeat` schema has. */
export const VERSION = "8.19.0";

const MULTILINE_LINES_MAX = 1000;
const MULTILINE_TIMEOUT_MS_DEFAULT = 5000;
/** By `negate` and `match`. logagent has no mode for "false before". */
const MULTILINE_MODES: Readonly<Record<string, string>> = {
  "true after": "start",
  "false after": "continuation",
  "true before": "end",
};
/** Options that only set a field. */
const STATIC_OPTIONS = {
  pipeline: "@metadata.pipeline",
  index: "@metadata.raw_index",
  "service.type": "service.type",
};
const TUNING =
  /^(close[._](?!eof|reader\.on_eof)|clean_|scan[._]|backoff|max_backoff|harvester_|buffer_size|force_close_files|allow_deprecated_|rotation\.|prospector\.scanner\.(check_interval|resend_on_touch))/;
/** Options of the `log` input that `filestream` has under other names. */
const IGNORED_BY_FILESTREAM = /^(multiline\.|json\.|exclude_files$|tail_files$|symlinks$|max_bytes$)/;

/** Returns a draft for each path. A draft has the input's fields, but no processor has run. */
export function convertInput(input: Scope, context: InputContext): Draft[] {
  return input.isEnabled("the input is disabled") ? convertEnabledInput(input, context) : [];
}

export function convertEnabledInput(input: Scope, context: InputContext): Draft[] {
  const type = input.either("type", "input_type").text()?.toLowerCase() ?? "log";
  const drafts = sourcesOf(input, type, context).map((settings) => {
    const draft = new Draft({ input, sink: context.sink, schema: "filebeat", settings, lineKey: "message" });
    draft.addFromSchema({
      "@timestamp": {},
      "@metadata.beat": { text: "filebeat" },
      "@metadata.type": { text: "_doc" },
      "@metadata.version": { text: VERSION },
      "input.type": { text: type },
    });
    if (type === "journald") draft.record.apply({ kind: "addUnknown" });
    else if (type === "syslog") addSyslogFields(input, draft);
    else convertFile(input, type, draft, context.root);
    if (type !== "filestream" && settings.path !== undefined)
      draft.record.apply({ kind: "set", path: ["input", "type"], value: type });
    for (const [name, field] of Object.entries(STATIC_OPTIONS))
      input.at(name).attempt((option) => {
        const value = option.text();
        if (value?.includes("%{")) throw new Unsupported("a static field cannot contain a format string");
        if (value) draft.record.apply({ kind: "set", path: pathOf(field), value });
      });
    for (const scope of [context.root, input]) {
      addFields(scope.at("fields"), draft.record, scope.flag("fields_under_root") ? [] : ["fields"]);
      scope.at("tags").attempt((tags) => addTags(tags.list(), draft.record, ["tags"]));
    }
    return draft;
  });
  input.markRest("unnecessary", "entries are identified by their paths", /^id$/);
  input.markRest("unnecessary", "Filebeat ignores it", /^(enable|input_type)$/);
  if (!isVersion5(input))
    input.markRest("unnecessary", "Filebeat ignores it since version 6", /^document_type$/);
  input.markRest("unnecessary", REASONS.state, /^(file_identity|take_over|prospector\.scanner\.fingerprint)/);
  input.markRest("unnecessary", REASONS.tuning, TUNING);
  if (input.flag("keep_null"))
    input.at("keep_null").mark("differs", "a static field without a value is omitted");
  if (type !== "journald") claimUnknown(input, "input");
  return drafts;
}

function journalSource(input: Scope): Settings {
  input.at("type").mark("differs", "some journal fields have other names: see the record format reference");
  const matches = input.either("include_matches.match", "include_matches");
  const matched = matches.list().map((match) => {
    const [, unit] = /^(?:_SYSTEMD_UNIT|systemd\.unit)=(.+)$/.exec(match) ?? [];
    if (unit === undefined || input.at("units").exists)
      throw new Unsupported("the importer converts `include_matches` only as a list of units");
    matches.mark("differs", "systemd's own messages about a unit are included");
    return unit;
  });
  const [units, identifiers] = [[...input.list("units"), ...matched], input.list("syslog_identifiers")].map(
    (names) => (names.length > 0 ? names : undefined),
  );
  if (isEmpty(input.at("paths"))) input.values("paths");
  const seek = input.text("seek");
  if (seek === "since") throw new Unsupported("logagent starts at the beginning or the end of the journal");
  const start = (seek ?? "cursor") === "cursor" ? input.text("cursor_seek_fallback") : seek;
  return { journal: { units, identifiers }, from: start === "tail" ? "end" : undefined };
}

function sourcesOf(input: Scope, type: string, { directory }: InputContext): Settings[] {
  if (type === "journald") return [journalSource(input)];
  if (type === "syslog") return [syslogSource(input)];
  if (!["log", "filestream", "container", "docker"].includes(type))
    throw new Unsupported(
      "the importer converts only log, filestream, container, docker, journald and syslog inputs",
    );
  const base = input.text("containers.path") ?? "/var/lib/docker/containers";
  const paths = input.either("paths", "containers.paths");
  const ids = type === "docker" ? input.list("containers.ids") : [];
  input.at("containers.ids").markRest("unnecessary", "only a docker input has it");
  const globs = [...paths.list(), ...ids.map((id) => `${base}/${id}/*.log`)];
  if (globs.length === 0) throw new Unsupported("the input has no paths");
  return globs.flatMap((glob) => paths.attempt(() => ({ path: convertGlob(glob, paths, directory) })) ?? []);
}

function convertFile(input: Scope, type: string, draft: Draft, root: Scope): void {
  const { settings, record } = draft;
  const path = settings.path ?? "";
  draft.addFromSchema({
    "log.offset": {},
    "log.file.path": /[*?[]/.test(path)
      ? { text: FILE_PATH, condition: PATH_FIELD, glob: path }
      : { text: path },
    "log.flags": { isOptional: true },
  });
  if (hasVersion6Layout(input, root)) {
    record.apply({ kind: "move", from: ["log", "offset"], to: ["offset"] });
    record.apply({ kind: "move", from: ["log", "file", "path"], to: ["source"] });
    // Only joined lines have flags. Without them, the name `log` is free for a key of a JSON line.
    if (isEmpty(input.at("multiline"))) record.apply({ kind: "remove", path: ["log", "flags"] });
  }
  settings.container = "none";
  settings.encoding = input.at("encoding").attempt(convertEncoding);
  const ageMs = input.at("ignore_older").attempt(durationMs);
  settings.ignoreOlderThanSeconds = ageMs && Math.ceil(ageMs / 1000);

  if (/^(auto|line_feed|carriage_return_line_feed)$/.test(input.peek("line_terminator") ?? ""))
    input.text("line_terminator");

  const isFilestream = type === "filestream";
  const scanner = isFilestream ? input.at("prospector.scanner") : input;
  selectFiles(scanner, draft);
  draft.followsSymlinks = scanner.isOn("symlinks");
  if (draft.followsSymlinks)
    scanner.at("symlinks").mark("converted", "`allow` must cover the links' targets");
  else scanner.at("symlinks").mark("differs", "logagent follows symlinks whose targets `allow` covers");
  const recursion = scanner.either("recursive_glob.enabled", "recursive_glob");
  if (recursion.isOn() || !path.includes("**"))
    recursion.mark("unnecessary", "`**` always matches any depth");
  input.at(isFilestream ? "message_max_bytes" : "max_bytes").mark("differs", SIZE_NOTE);
  input.either("close_eof", "close.reader.on_eof").mark("unnecessary", REASONS.tuning);

  let messageKey: string | undefined;
  const convertJson = (json: Scope, target: string) => {
    messageKey = json.text("message_key") || undefined;
    if (messageKey !== undefined) messageKey = [target, messageKey].filter(Boolean).join(".");
    const isDockerJson = settings.container === "none" && (hasDockerLayout(draft) || isPodLog(draft));
    const isKeyLog = json.peek("message_key") === "log" && !isFilestream;
    const joinsDockerLines = isDockerJson && isKeyLog && !isEmpty(input.at("multiline"));
    // Every JSON line then has a `log`, which replaces Filebeat's own.
    const replacesLog = (isDockerJson || isKeyLog) && target === "" && json.isOn("overwrite_keys");
    const laterSteps = new Scope(
      [input, root.at("processors"), root.at("output")].flatMap(({ options }) => options),
    );
    if (replacesLog && !readsField(laterSteps, "log.file.path"))
      record.apply({ kind: "removeUnparsed", path: ["log"] });
    if (joinsDockerLines) unwrapDockerJson(json, draft, pathOf(target));
    else parseJson(json, draft, { target: pathOf(target), keepsLine: false });
    if (messageKey !== undefined && !joinsDockerLines)
      json
        .at("message_key")
        .mark(
          "differs",
          "its value keeps its type and a trailing newline, and a line without it gets no empty one",
        );
    if (isFilestream && messageKey !== undefined && messageKey !== "message")
      record.apply({ kind: "copy", from: pathOf(messageKey), to: ["message"] });
    claimUnknown(json, "json");
  };
  if (isFilestream) {
    if (input.text("ignore_inactive")) settings.from = "end";
    input
      .at("ignore_inactive")
      .mark("differs", "`from: end` also skips the old lines of a file that grows later");
    input.markRest("unnecessary", "Filebeat ignores it in a filestream input", IGNORED_BY_FILESTREAM);
    for (const item of input.at("parsers").children())
      draft.step(item, () => {
        // With too little indentation, a parser's options are its siblings, and Filebeat refuses to start.
        const [parser, ...others] = item.children();
        if (parser === undefined || others.length > 0)
          throw new Unsupported("an item must be exactly one parser");
        parser.values();
        if (parser.name === "container") convertContainer(parser, draft);
        else if (parser.name === "multiline") convertMultiline(parser, draft);
        else if (parser.name === "ndjson") convertJson(parser, parser.text("target") ?? "");
        else if (parser.name === "include_message")
          filterLines(parser.at("patterns"), draft, { path: ["message"], keeps: true });
        else throw new Unsupported("the importer knows no equivalent of this parser");
      });
  } else {
    input.markRest(
      "unnecessary",
      "only a filestream input has it",
      /^(parsers|prospector|message_max_bytes)(\.|$)/,
    );
    if (input.flag("tail_files")) settings.from = "end";
    if (type !== "log") convertContainer(type === "docker" ? input.at("containers") : input, draft);
    else input.markRest("unnecessary", "only a container input has it", /^(format|stream)$/);
    if (!isEmpty(input.at("json")))
      draft.step(input.at("json"), (json) => convertJson(json, json.flag("keys_under_root") ? "" : "json"));
    if (!isEmpty(input.at("multiline")))
      input.at("multiline").attempt((multiline) => convertMultiline(multiline, draft));
  }

  // Filebeat skips empty lines.
  draft.drop({ kind: "line", pattern: "^$" }, input);
  for (const name of ["include_lines", "exclude_lines"])
    input.at(name).attempt((patterns) => {
      if (patterns.list().length === 0) return;
      if (draft.isParsed && messageKey === undefined)
        throw new Unsupported("with JSON, it needs a message_key");
      filterLines(patterns, draft, {
        path: pathOf(messageKey ?? "message"),
        keeps: name === "include_lines",
      });
    });
}

function filterLines(
  patterns: Scope,
  draft: Draft,
  { path, keeps }: { readonly path: Path; readonly keeps: boolean },
): void {
  const matches = anyOf(
    patterns.list().map((text) => testField(draft.record, path, { pattern: checkedPattern(text) })),
  );
  draft.drop(keeps ? not(matches) : matches, patterns);
}

function convertContainer(options: Scope, draft: Draft): void {
  const format = options.text("format");
  draft.settings.container = format === "docker" || format === "cri" ? format : "auto";
  draft.addFromSchema({ stream: { condition: "stream" } });
  if (options.name === "container" && format !== "cri")
    options.mark("differs", "a line from Docker loses its trailing newline");
  const stream = options.text("stream") ?? "all";
  draft.input.markRest(
    "converted",
    "logagent detects the format, and joins partial lines",
    /^(cri\.(parse_flags|force))$/,
  );
  if (draft.input.isOn("combine_partial")) draft.input.text("combine_partial");
  if (stream !== "all")
    draft.drop(not(testField(draft.record, ["stream"], { equals: stream })), options.at("stream"));
}

/** Filebeat joins the `log` of Docker's JSON lines. In logagent, only the container decoder runs before `multiline`. */
function unwrapDockerJson(json: Scope, { settings, record }: Draft, target: Path): void {
  if (record.has([...target, "log"])) {
    // Before Filebeat 7, `log` has at most the flags.
    if (record.hasAlways(["log"]) && !json.flag("overwrite_keys"))
      throw new Unsupported("Docker's `log` collides with Filebeat's own");
    record.apply({ kind: "remove", path: ["log"] });
  }
  settings.container = "docker";
  settings.containerTimeField = "time";
  record.apply({ kind: "move", from: ["message"], to: [...target, "log"] });
  record.apply({ kind: "add", name: "stream", path: [...target, "stream"], condition: "stream" });
  record.apply({ kind: "add", name: "time", path: [...target, "time"] });
  json.mark("differs", "`@timestamp` is Docker's time, and `attrs` is absent");
}

function convertMultiline(options: Scope, draft: Draft): void {
  if (draft.isParsed) throw new Unsupported("logagent joins lines before it parses them, not after");
  if (draft.settings.multiline !== undefined) throw new Unsupported("an entry has only one `multiline`");
  const mode = MULTILINE_MODES[`${options.flag("negate")} ${options.text("match")}`];
  if ((options.text("type") ?? "pattern") !== "pattern" || mode === undefined)
    throw new Unsupported("logagent has no such multiline mode");
  const lines = options.integer("max_lines");
  const maxLines = lines && Math.max(2, Math.min(lines, MULTILINE_LINES_MAX));
  options
    .at("max_lines")
    .mark("differs", `a record above ${maxLines} lines is split into parts, and none is dropped`);
  if (lines === undefined)
    options
      .at("pattern")
      .mark(
        "differs",
        "Filebeat truncates a record at 500 lines by default, but logagent ships the rest in further parts",
      );
  draft.settings.multiline = {
    [mode]: checkedPattern(options.required("pattern")),
    maxLines,
    timeoutMs: Math.max(100, durationMs(options.at("timeout")) ?? MULTILINE_TIMEOUT_MS_DEFAULT),
  };
  if (!options.isOn("skip_newline")) options.text("skip_newline");
  claimUnknown(options, "multiline");
}

/** A pattern that no glob can express becomes a condition on the path. */
function selectFiles(scanner: Scope, draft: Draft): void {
  const { settings } = draft;
  const matches = (pattern: string): Predicate => ({
    kind: "field",
    name: PATH_FIELD,
    test: { pattern: checkedPattern(pattern) },
  });
  const skip = (files: Predicate, option: Scope) => {
    draft.drop(files, option);
    option.mark(
      "differs",
      "the unwanted files are read, and their lines are dropped: globs in `excludePaths` would cost less",
    );
  };
  scanner.at("exclude_files").attempt((option) => {
    for (const pattern of option.list()) {
      const globs = globsWithin(pattern, settings.path ?? "");
      if (globs === undefined) {
        skip(matches(pattern), option);
        draft.droppedPaths.push(pattern);
      } else if (globs.length > 0) settings.excludePaths = [...(settings.excludePaths ?? []), ...globs];
    }
  });
  // Only a filestream input has include_files.
  if (scanner === draft.input) return;
  scanner.at("include_files").attempt((option) => {
    if (option.list().length > 0) skip(not(anyOf(option.list().map(matches))), option);
  });
}
