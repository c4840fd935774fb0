import { MAX_LINE_BYTES_DEFAULT, MAX_LINE_BYTES_MAX } from "../../../../conf/collect/common-fields.ts";
import { REASONS, type Scope, Unsupported } from "../source/options.ts";
import {
  convertEncoding,
  convertGlob,
  convertGzip,
  type Draft,
  FILE_PATH,
  OLD_FILE_NOTE,
  type Settings,
} from "../target/draft.ts";
import { convertExcludes } from "../target/excludes.ts";
import { decodersOf } from "./decoders.ts";
import {
  applyMultiline,
  applyParsers,
  containerFormatOf,
  findParser,
  findSection,
  isUndefinedParser,
  keepsContainerTime,
  reportStockParser,
} from "./parsers.ts";
import { convertRegex } from "./regex.ts";
import { syslogSource } from "./syslog.ts";

const SECONDS: Readonly<Record<string, number>> = { "": 1, s: 1, m: 60, h: 3600, d: 86_400 };
const LONG_LINE_NOTE =
  "a line above `maxLineBytes` doesn't stop the file: it is shipped in parts, which are not parsed, and skip the filters and routes on fields";
const TUNING =
  /^(buffer_chunk_size|mem_buf_limit|refresh_interval|rotate_wait|storage\.|inotify_watcher|watcher_interval|progress_check|threaded|thread\.|(static|event)_batch_size|file_cache_advise|docker_mode_flush|max_entries|receive_buffer_size)/;
const USER_FIELDS =
  "PRIORITY SYSLOG_FACILITY SYSLOG_IDENTIFIER SYSLOG_PID MESSAGE_ID CODE_FILE CODE_LINE CODE_FUNC".split(" ");
/** The fields that journald adds, from systemd.journal-fields(7), without their leading underscore. */
const TRUSTED_FIELDS =
  `PID UID GID COMM EXE CMDLINE CAP_EFFECTIVE AUDIT_SESSION AUDIT_LOGINUID SYSTEMD_CGROUP SYSTEMD_SLICE
  SYSTEMD_UNIT SYSTEMD_USER_UNIT SYSTEMD_USER_SLICE SYSTEMD_SESSION SYSTEMD_OWNER_UID SYSTEMD_INVOCATION_ID
  SELINUX_CONTEXT BOOT_ID MACHINE_ID HOSTNAME TRANSPORT STREAM_ID LINE_BREAK NAMESPACE RUNTIME_SCOPE`.split(
    /\s+/,
  );

/** The settings of an entry for each of the input's paths. */
export function sourcesOf(input: Scope, directory: string): Settings[] {
  const name = input.required("name").toLowerCase();
  input.markRest("unnecessary", REASONS.state, /^db(\.|$)/);
  if (/^filesystem$/i.test(`${input.peek("storage.type")}`))
    input.markRest("differs", REASONS.diskBuffer, /^storage\.type$/);
  input.markRest("unnecessary", REASONS.tuning, TUNING);
  input.markRest("unnecessary", "logagent has no tags", /^tag_regex$/);
  input.markRest("differs", "the entry has no rate limit: set `rateLimit`", /^rate_gate(\.|$)/);
  input.markRest("unnecessary", REASONS.process, /^rate_window$/);
  if (!input.flag("routable", true)) throw new Unsupported("only the stream processor gets its records");
  if (name === "systemd") return [journalSource(input)];
  if (name === "syslog") return [syslogSource(input)];
  if (name !== "tail") throw new Unsupported("the importer converts only tail, systemd and syslog inputs");
  input.markRest(
    "unnecessary",
    "the tail input ignores it",
    /^(host|port|listen|ipv6|net|tls|windows)(\.|$)/,
  );
  const paths = input.at("path");
  const globs = patternsOf(paths);
  if (globs.length === 0) throw new Unsupported("the input has no Path");
  return globs.map((written) => {
    const path = convertGlob(written, paths, directory);
    const excludePaths = input
      .at("exclude_path")
      .attempt((option) => convertExcludes(option, patternsOf(option), { written, path, directory }));
    return { path, ...convertGzip(written, paths), ...(excludePaths?.length && { excludePaths }) };
  });
}

/** Fluent Bit's glob(3) and fnmatch(3) have no `**`. */
function patternsOf(option: Scope): string[] {
  return option.items().map((pattern) => pattern.replace(/\*{2,}/g, "*"));
}

interface TailContext {
  readonly root: Scope;
  /** A filter reads the text inside a container runtime's wrapper. */
  readonly needsUnwrapping: boolean;
}

export function convertTail(input: Scope, draft: Draft, context: TailContext): void {
  const { settings, record } = draft;
  draft.hasState = input.at("db").exists;
  if (!input.flag("read_from_head")) settings.from = "end";
  const newFiles = input.at("read_newly_discovered_files_from_head");
  if (!newFiles.flag("", true) && settings.from === "end")
    newFiles.mark("unsupported", "logagent reads a file that appears later from its beginning");
  settings.ignoreOlderThanSeconds = input.at("ignore_older").attempt(seconds);
  if (settings.ignoreOlderThanSeconds !== undefined) input.at("ignore_older").mark("differs", OLD_FILE_NOTE);
  settings.encoding = input.either("generic.encoding", "unicode.encoding").attempt(convertEncoding);
  settings.container = "none";
  if (input.flag("skip_empty_lines"))
    draft.drop({ kind: "line", pattern: "^$" }, input.at("skip_empty_lines"));
  if (input.flag("exit_on_eof"))
    input
      .at("exit_on_eof")
      .mark("unsupported", "the agent keeps following its files, unless you run it with --once");
  input.at("buffer_max_size").attempt((size) => convertLineLimit(size, settings));
  input.markRest("differs", LONG_LINE_NOTE, /^(skip|truncate)_long_lines$/);

  const joiners = input.at("multiline.parser");
  if (joiners.exists) {
    input.markRest(
      "unnecessary",
      "Fluent Bit ignores it with multiline.parser",
      /^(parser|docker_mode|multiline(_flush)?$)/,
    );
    draft.step(joiners, () => convertMultilineParsers(joiners, draft, context.root));
  } else if (input.flag("multiline"))
    draft.step(input.at("parser_firstline"), (use) => convertFirstLine(input, use, draft, context.root));
  else if (input.at("parser").exists)
    draft.step(input.at("parser"), (use) => convertParser(input, use, draft, context));
  input.flag("docker_mode");
  if (input.isOn("docker_mode") && settings.container === "none" && !joiners.exists)
    input.at("docker_mode").mark("unsupported", "it needs the docker parser");

  if (!input.isOn("multiline"))
    input.markRest("unnecessary", "Multiline is off", /^(multiline_flush|parser_(firstline|\d+))$/);
  if (!input.isOn("docker_mode")) input.markRest("unnecessary", "Docker_Mode is off", /^docker_mode_parser$/);
  input.markRest(
    "differs",
    "logagent keeps following a file that it has started to read",
    /^ignore_active_older_files$/,
  );

  const offsetKey = input.text("offset_key");
  if (offsetKey !== undefined) {
    settings.offsetField = offsetKey;
    // The output adds the schema's `@timestamp`.
    if (offsetKey !== "@timestamp") record.apply({ kind: "add", name: offsetKey });
  }
  const pathKey = input.text("path_key");
  if (pathKey !== undefined) record.apply({ kind: "set", path: [pathKey], value: FILE_PATH });
}

/** A line that fits Fluent Bit's buffer must stay whole. */
function convertLineLimit(size: Scope, settings: Settings): void {
  const [, count, unit = ""] = /^(\d+(?:\.\d+)?)\s*([kmg]?)/i.exec(size.text() ?? "") ?? [];
  const bytes = Math.ceil(Number(count) * 1024 ** ["", "k", "m", "g"].indexOf(unit.toLowerCase()));
  size.mark("differs", LONG_LINE_NOTE);
  if (count === undefined || bytes <= MAX_LINE_BYTES_DEFAULT) return;
  settings.maxLineBytes = Math.min(bytes, MAX_LINE_BYTES_MAX);
  size.mark("differs", "a record above the topic's `max.message.bytes` becomes a dead letter");
}

function convertMultilineParsers(use: Scope, draft: Draft, root: Scope): void {
  const names = use.items();
  const formats = (["docker", "cri"] as const).filter((format) => names.includes(format));
  const others = names.filter((name) => name !== "docker" && name !== "cri");
  if (formats.length > 0) unwrap(draft, formats.length === 1 ? formats[0] : "auto", use);
  // The first parser that matches a line gets it, and the runtime's parser matches every line of a container log.
  if (formats.length === 0 || others.includes(names[0] ?? "")) applyMultiline(root, others, draft, use);
}

function convertParser(input: Scope, use: Scope, draft: Draft, { root, needsUnwrapping }: TailContext): void {
  const name = use.required();
  if (isUndefinedParser(root, name)) {
    use.mark(
      "differs",
      "the config doesn't define it, so lines are not parsed, as in Fluent Bit unless `-R` loads the parser",
    );
    draft.record.apply({ kind: "addUnknown" });
    return;
  }
  const format = containerFormatOf(root, name, draft);
  const parser = findSection(root.at("parser"), name);
  const isContainerLog = /\/(containers|pods)\//.test(draft.settings.path ?? "");
  const isUnwrapped =
    format !== undefined && isContainerLog && (needsUnwrapping || input.isOn("docker_mode"));
  if (format === undefined || !(isUnwrapped || (format === "cri" && parser === undefined))) {
    // As plain JSON, Docker's lines give exactly Fluent Bit's records.
    applyParsers([findParser(root, name, use)], draft, { use });
    draft.record.apply({ kind: "removeLine" });
    return;
  }
  unwrap(draft, format, use);
  parser?.markRest("converted", "logagent's container decoder replaces it", /^(name|format|regex|time_)/);
  if (parser === undefined) reportStockParser(name, use);
  else convertLogDecoders(parser, draft);
  const { record } = draft;
  if (parser !== undefined && !keepsContainerTime(parser)) record.apply({ kind: "remove", path: ["time"] });
  if (format === "docker") return;
  const regex = parser?.peek("regex") ?? "(?<logtag>)(?<message>)";
  const [flag = "logtag", line = "message"] = [...regex.matchAll(/\(\?<(\w+)>/g)]
    .map(([, group]) => group)
    .slice(-2);
  record.apply({ kind: "remove", path: ["_p"] });
  record.apply({ kind: "set", path: [flag], value: "F" });
  if (line !== "log") record.apply({ kind: "move", from: ["log"], to: [line] });
}

/** Converts the decoders of a parser that the container decoder replaces. */
function convertLogDecoders(parser: Scope, draft: Draft): void {
  for (const { kind, option, field, target } of decodersOf(parser))
    option.attempt(() => {
      if (kind !== "json" || field !== "log")
        throw new Unsupported("logagent decodes only JSON in the `log` of a container's line");
      draft.parsing.requireUnparsedLine(["log"]);
      if (target !== "") draft.record.apply({ kind: "removeLine" });
      draft.parsing.parseLine({ preset: "json" }, target === "" ? [] : [target]);
      option.mark("differs", REASONS.notJson);
    });
}

/** Uses logagent's container decoder. */
function unwrap(draft: Draft, format: Settings["container"], use: Scope): void {
  const { record } = draft;
  draft.settings.container = format;
  draft.addFromSchema({ stream: { condition: "stream" }, time: {}, _p: {} });
  if (format === "docker") record.apply({ kind: "remove", path: ["_p"] });
  if (format !== "cri") use.mark("differs", "a line from Docker loses its trailing newline, and its `attrs`");
}

/** The old multiline mode, in which a parser's regular expression finds the first line. */
function convertFirstLine(input: Scope, use: Scope, draft: Draft, root: Scope): void {
  const parser = findParser(root, use.required(), use);
  const flushSeconds = input.integer("multiline_flush");
  draft.settings.multiline = {
    start: convertRegex(parser.required("regex")),
    timeoutMs: flushSeconds && flushSeconds * 1000,
  };
  applyParsers([parser], draft, { use, isFirstLine: true });
  draft.record.apply({ kind: "removeLine" });
  input.at("parser").mark("unnecessary", "Fluent Bit ignores it with Multiline");
}

export function addJournalFields(input: Scope, { record }: Draft): void {
  // journald accepts no other names.
  record.apply({ kind: "addUnknown", names: /^[A-Z0-9_]+$/ });
  const strips = input.flag("strip_underscores");
  for (const name of TRUSTED_FIELDS)
    record.apply({ kind: "add", name: `_${name}`, path: [strips ? name : `_${name}`], isOptional: true });
  for (const name of USER_FIELDS) record.apply({ kind: "add", name, isOptional: true });
  if (strips)
    input
      .at("strip_underscores")
      .mark("differs", "the kernel's, udev's and most audit fields keep their underscore");
}

function journalSource(input: Scope): Settings {
  const filters = input.list("systemd_filter");
  const [units, identifiers] = [/^_SYSTEMD_UNIT=(.+)$/, /^SYSLOG_IDENTIFIER=(.+)$/].map((pattern) => {
    const values = filters.flatMap((filter) => pattern.exec(filter)?.[1] ?? []);
    return values.length > 0 && values.length === filters.length ? values : undefined;
  });
  if (filters.length > 0 && units === undefined && identifiers === undefined)
    throw new Unsupported("the importer converts only filters on either _SYSTEMD_UNIT or SYSLOG_IDENTIFIER");
  input.at("name").mark("differs", REASONS.journal);
  input.at("max_fields").mark("differs", "logagent has no such limit");
  if (!input.isOn("lowercase")) input.text("lowercase");
  if (input.peek("systemd_filter_type")?.toLowerCase() === "or") input.text("systemd_filter_type");
  return {
    journal: {
      units,
      identifiers,
      directory: input.text("path")?.replace(/\/+$/, ""),
    },
    from: input.flag("read_from_tail") ? "end" : undefined,
  };
}

export function seconds(scope: Scope): number | undefined {
  const [, count, unit = ""] = /^(\d+)([smhd]?)$/i.exec(scope.text() ?? "0") ?? [];
  if (count === undefined) throw new Unsupported("it is not a duration");
  return Number(count) * (SECONDS[unit.toLowerCase()] ?? 1) || undefined;
}
