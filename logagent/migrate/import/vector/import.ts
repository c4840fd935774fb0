// Follows the source of Vector 0.56. test/interop/import compares the file source and the kafka sink with the real program.

import { parse, TomlError } from "smol-toml";
import { commaList } from "../../../../base/text/format.ts";
import { type ConfigFile, openConfig } from "../source/config-files.ts";
import { fingerprintFlags } from "../source/fingerprints.ts";
import { importError, type Option, REASONS, Scope, Unsupported } from "../source/options.ts";
import { type Environment, expandOption, HOSTNAME } from "../source/variables.ts";
import { yamlOptions } from "../source/yaml-options.ts";
import {
  convertEncoding,
  convertGlob,
  convertGzip,
  Draft,
  FILE_PATH,
  OLD_FILE_NOTE,
  type Settings,
} from "../target/draft.ts";
import { convertExcludes } from "../target/excludes.ts";
import {
  convertBrokers,
  convertCompression,
  convertLibrdkafka,
  convertLogin,
  convertTls,
  convertVerification,
  isOff,
  KEY_NOTE,
  requireBrokers,
  SIZE_NOTE,
  type Sink,
} from "../target/kafka.ts";
import { addPodMetadata, addRelatedMetadata } from "../target/metadata.ts";
import type { Conversion } from "../target/plan.ts";
import { POD_LOGS } from "../target/pod-globs.ts";
import { checkedPattern, not, type Predicate } from "../target/predicates.ts";
import { type Path, refuseSecret } from "../target/record.ts";
import { matchesWildcard } from "../target/wildcards.ts";
import { convertJournald, convertSyslog } from "./message-sources.ts";
import { convertTransform, expandTemplate, pathOf, refusalOf } from "./transforms.ts";

/** `$NAME`, `${NAME}`, `${NAME:-default}` and `${NAME:?message}`. */
const VARIABLE =
  /\$(?<escaped>\$)|\$(?<bare>[A-Za-z_]\w*)|\$\{(?<name>[\w.]+)(?::?-(?<fallback>[^}]*)|:?\?[^}]*)?\}/g;
const MULTILINE_MODES: Readonly<Record<string, string>> = {
  halt_before: "start",
  continue_through: "continuation",
  halt_with: "end",
};
const SOURCE_TUNING =
  /^(fingerprint|glob_minimum_cooldown|max_read_bytes|oldest_first|rotate_wait|internal_metrics|acknowledgements|batch_size)/;
const SELECTOR_FIELDS = new Map([
  ["metadata.name", "pod"],
  ["metadata.namespace", "namespace"],
  ["spec.nodeName", "node"],
]);
const MULTILINE_TIMEOUT_MS_MIN = 100;
const LEGACY_MULTILINE_TIMEOUT_MS = 1000;
const FIRST_LINE_NOTE = "lines are also joined to a first line that doesn't match it";
const DATA_DIRECTORY_DEFAULT = "/var/lib/vector";

/** Where `log_schema` puts the line and its timestamp. */
type SchemaPaths = Readonly<Record<"line" | "time", Path>>;

export function importVector(file: string, environment: Environment): Conversion {
  const { main, directory } = openConfig(file, /\.(toml|ya?ml|json)$/);
  const isToml = main.name.endsWith(".toml") || /^\[(sources|sinks)\./m.test(main.text);
  const options = (isToml ? tomlOptions(main) : yamlOptions(main)).map((option) =>
    expandOption(option, VARIABLE, environment),
  );
  const root = new Scope(options);
  const kafkas = root
    .at("sinks")
    .children()
    .filter((sink) => sink.peek("type") === "kafka");
  if (kafkas.length === 0) throw importError(`Cannot import ${file}: it has no kafka sink`);

  const drafts = kafkas.flatMap((output) => {
    const sink = convertKafka(output, directory);
    const upstream = upstreamOf(output, root);
    const transforms = upstream.filter(({ key }) => key.startsWith("transforms."));
    const convertAlong = (source: Scope, chain: readonly Scope[] | undefined) =>
      (source.attempt(() => convertSource(source, sink, directory)) ?? []).map((draft) => {
        const paths = applyLogSchema(root.at("log_schema"), draft);
        if (chain === undefined) draft.record.apply({ kind: "addUnknown" });
        for (const transform of chain ?? []) convertTransform(transform, draft, paths.line);
        convertRecords(output, draft, paths);
        return draft;
      });
    if (!transforms.some(refusalOf))
      return chainsTo(output, upstream).flatMap(({ source, chain }) => convertAlong(source, chain));
    for (const transform of transforms)
      transform.mark(
        "unsupported",
        `the entries bypass it, because ${refusalOf(transform) ?? "another transform of its sink was not converted"}`,
      );
    return upstream
      .filter((component) => !transforms.includes(component))
      .flatMap((source) => convertAlong(source, undefined));
  });
  claimRest(root);
  const sources = drafts.filter(({ hasState }) => hasState).map(({ input }) => input);
  const states = sources.map(
    (source) => source.peek("data_dir") ?? root.peek("data_dir") ?? DATA_DIRECTORY_DEFAULT,
  );
  const takeOverFlags = fingerprintFlags(sources, {
    offset: "fingerprint.ignored_header_bytes",
    length: "fingerprint.lines",
  });
  return { options, drafts, states: [...new Set(states)], takeOverFlags, notes: [] };
}

/** Each way from a source to the consumer. `later` has the transforms from the consumer on. */
function chainsTo(
  consumer: Scope,
  upstream: readonly Scope[],
  later: readonly Scope[] = [],
): { readonly source: Scope; readonly chain: readonly Scope[] }[] {
  const inputs = commaList(consumer.peek("inputs") ?? "");
  return upstream
    .filter(
      (one) =>
        !later.includes(one) && inputs.some((input) => matchesWildcard(input.split(".")[0] ?? "", one.name)),
    )
    .flatMap((one) =>
      one.key.startsWith("sources.")
        ? { source: one, chain: later }
        : chainsTo(one, upstream, [one, ...later]),
    );
}

/** `log_schema` renames the fields of all sources, unless a source has its own key. */
function applyLogSchema(schema: Scope, draft: Draft): SchemaPaths {
  for (const field of ["message", "timestamp", "host", "source_type"])
    schema.at(`${field}_key`).attempt((key) => {
      const name = key.text();
      if (!draft.input.at(key.name).exists) renameField(draft, field, name);
    });
  return {
    line: pathOf(schema.peek("message_key") ?? "message"),
    time: pathOf(schema.peek("timestamp_key") || "timestamp"),
  };
}

/** Applies an option such as `host_key`. An empty name removes the field. */
function renameField({ record }: Draft, field: string, name = field): void {
  const to = pathOf(name);
  if (to.length === 0) record.apply({ kind: "remove", path: [field] });
  else if (to.join(".") !== field && record.has(to)) throw new Unsupported("another field has this name");
  else record.apply({ kind: "move", from: [field], to });
}

/** The TOML parser keeps no positions, so these options have no line. */
function tomlOptions({ name, text }: ConfigFile): Option[] {
  try {
    return yamlOptions({ name, text: JSON.stringify(parse(text)) }).map((option) => ({
      ...option,
      line: undefined,
    }));
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    // The message's further lines quote the source, which may hold a secret.
    const cause = error.message.split("\n")[0]?.replace(/^Invalid TOML document: /, "");
    throw importError(`Cannot parse ${name}: line ${error.line} is invalid TOML: ${cause}`);
  }
}

/** The sources and transforms that feed a sink. */
function upstreamOf(sink: Scope, root: Scope): Scope[] {
  const components = [...root.at("sources").children(), ...root.at("transforms").children()];
  const reached = new Set([sink]);
  // A Set's iterator also visits the members that the loop adds.
  for (const consumer of reached)
    for (const input of consumer.at("inputs").attempt((inputs) => inputs.list()) ?? []) {
      // An input such as `router.errors` names one output of a component.
      const matching = components.filter(({ name }) => matchesWildcard(input.split(".")[0] ?? "", name));
      if (matching.length === 0)
        consumer.at("inputs").mark("unsupported", "it names a component that is not in this file");
      for (const component of matching) reached.add(component);
    }
  return [...reached].slice(1);
}

function convertSource(source: Scope, sink: Sink, directory: string): Draft[] {
  const start = (settings: Settings) => {
    const draft = new Draft({ input: source, sink, schema: "vector", settings, lineKey: "message" });
    draft.addFromSchema({
      timestamp: {},
      host: { text: settings.syslog ? undefined : HOSTNAME },
      source_type: { text: source.peek("type") },
    });
    if (settings.path !== undefined) draft.addFromSchema({ file: { text: FILE_PATH } });
    return draft;
  };
  source.markRest("unnecessary", REASONS.tuning, SOURCE_TUNING);
  source.markRest("unnecessary", REASONS.state, /^data_dir$/);
  source.markRest("unnecessary", REASONS.process, /^(graph|proxy)\./);
  convertNamespace(source.at("log_namespace"));
  const type = source.text("type");
  if (type === "journald") return [convertJournald(source, start)];
  if (type === "syslog") return [convertSyslog(source, start)];
  if (type === "kubernetes_logs") {
    const included = source.list("include_paths_glob_patterns").filter((glob) => glob !== "**/*");
    if (included.some((glob) => !glob.startsWith("/var/log/pods/")))
      throw new Unsupported(
        "the importer converts only include_paths_glob_patterns that start with /var/log/pods",
      );
    return (included.length > 0 ? included : [POD_LOGS]).map((glob) =>
      convertPods(source, start({ path: glob.replace(/\/\*\*(\/\*)?$/, "/**/*.log") })),
    );
  }
  if (type !== "file")
    throw new Unsupported("the importer converts only file, kubernetes_logs, journald and syslog sources");
  const include = source.at("include");
  return include.list().map((glob) => {
    const path = convertGlob(glob, include, directory);
    if (/[*?[]/.test(glob))
      include.mark("differs", "wildcards are case-sensitive, and skip names that start with a dot");
    const excludePaths = convertExcludes(source.at("exclude"), source.list("exclude"), {
      written: glob,
      path,
      directory,
    });
    return convertFile(
      source,
      start({ path, ...convertGzip(glob, include), ...(excludePaths.length > 0 && { excludePaths }) }),
    );
  });
}

function convertNamespace(option: Scope): void {
  if (option.isOn())
    option.mark("unsupported", "the records have the fields of Vector's default log namespace");
  else option.mark("converted");
}

function convertIgnoreOlder(option: Scope, { settings }: Draft): void {
  settings.ignoreOlderThanSeconds = option.integer() || undefined;
  option.mark("differs", OLD_FILE_NOTE);
}

function convertFile(source: Scope, draft: Draft): Draft {
  const { settings, record } = draft;
  settings.container = "none";
  if (source.text("read_from") === "end") settings.from = "end";
  convertIgnoreOlder(source.either("ignore_older_secs", "ignore_older"), draft);
  settings.encoding = source.at("encoding.charset").attempt(convertEncoding);
  for (const name of ["ignore_checkpoints", "start_at_beginning"])
    if (source.flag(name))
      source.at(name).mark("differs", "logagent doesn't read the files again at each start");
  source.at("ignore_not_found").mark("unnecessary", "a missing file is not an error");
  source.at("max_line_bytes").mark("differs", SIZE_NOTE);
  if (!source.at("max_line_bytes").exists)
    source.at("type").mark("differs", "a line above 100 KiB is shipped, not dropped");
  if (!source.at("encoding.charset").exists)
    source.at("type").mark("differs", "a byte order mark is removed, and selects the encoding");
  source.at("line_delimiter").attempt((option) => {
    const delimiter = option.text() ?? "\n";
    if (delimiter === "\n") source.at("type").mark("differs", "a line that ends in CRLF loses its CR");
    else if (delimiter === "\r\n") option.mark("differs", "an LF without a CR also ends a line");
    else throw new Unsupported("logagent ends a line only at LF or CRLF");
  });
  source.either("remove_after_secs", "remove_after").mark("unsupported", "logagent never deletes a log");
  for (const field of ["host", "file"])
    source.at(`${field}_key`).attempt((key) => renameField(draft, field, key.text()));
  source.at("offset_key").attempt((key) => {
    const path = pathOf(key.text() ?? "");
    if (path.length === 0) return;
    if (record.has(path) || path.some((name) => name.includes(".")))
      throw new Unsupported("the offset needs an unused name without a literal dot");
    settings.offsetField = path.join(".");
    record.apply({ kind: "add", name: settings.offsetField });
  });
  source.at("message_start_indicator").attempt((start) => {
    if (!start.exists) return;
    settings.multiline = {
      start: multilinePattern(start),
      timeoutMs: multilineTimeout(source.at("multi_line_timeout")) ?? LEGACY_MULTILINE_TIMEOUT_MS,
    };
    start.mark("differs", FIRST_LINE_NOTE);
  });
  source.markRest("unnecessary", "it applies only to message_start_indicator", /^multi_line_timeout$/);
  source.at("multiline").attempt((multiline) => {
    if (!multiline.exists) return;
    const mode = MULTILINE_MODES[multiline.required("mode")];
    if (mode === undefined) throw new Unsupported("logagent has no such multiline mode");
    const condition = multiline.at("condition_pattern");
    settings.multiline = {
      [mode]: multilinePattern(condition),
      timeoutMs: multilineTimeout(multiline.at("timeout_ms")),
    };
    multiline.at("start_pattern").mark("differs", FIRST_LINE_NOTE);
    if (mode === "end") condition.mark("differs", "a first line that matches it is a whole record");
  });
  return draft;
}

function multilinePattern(option: Scope): string {
  const pattern = checkedPattern(option.required());
  option.mark("differs", "a record above `multiline.maxLines` or `.maxBytes` is split into parts");
  if (/\\[bdsw]/i.test(pattern)) option.mark("differs", "\\b, \\d, \\s and \\w know only ASCII");
  return pattern;
}

function multilineTimeout(option: Scope): number | undefined {
  const timeoutMs = option.integer();
  if (timeoutMs === undefined || timeoutMs >= MULTILINE_TIMEOUT_MS_MIN) return timeoutMs;
  option.mark("differs", `it is raised to ${MULTILINE_TIMEOUT_MS_MIN} ms`);
  return MULTILINE_TIMEOUT_MS_MIN;
}

function convertPods(source: Scope, draft: Draft): Draft {
  draft.addFromSchema({ stream: {} });
  draft.record.apply({ kind: "remove", path: ["host"] });
  addPodMetadata(draft, source.at("type"));
  addRelatedMetadata(draft, "node");
  if (source.flag("insert_namespace_fields", true)) {
    addRelatedMetadata(draft, "namespace");
    const isExcluded: Predicate = {
      kind: "field",
      name: "kubernetes.namespaceLabels.vector.dev/exclude",
      test: { equals: "true" },
    };
    draft.drop(isExcluded, source.at("type"));
    convertSelector(source.at("extra_namespace_label_selector"), draft, (key) => `namespaceLabels.${key}`);
  } else
    source.markRest(
      "unnecessary",
      "Vector doesn't watch namespaces without insert_namespace_fields",
      /^extra_namespace_label_selector$/,
    );
  convertSelector(source.at("extra_field_selector"), draft, (key) => SELECTOR_FIELDS.get(key));
  source.at("type").mark("differs", "the annotation vector.dev/exclude-containers is not followed");
  for (const kind of ["", "pod_", "namespace_", "node_"])
    for (const field of source.at(`${kind}annotation_fields`).children())
      field.attempt(() => {
        const [from, to] = [["kubernetes", field.name], field.text()];
        if (to) draft.record.apply({ kind: "move", from, to: pathOf(to) });
        else draft.record.apply({ kind: "remove", path: from });
      });
  const excluded = source.list("exclude_paths_glob_patterns");
  if (excluded.length > 0)
    draft.settings.excludePaths = excluded.map((glob) => glob.replace(/^(?=\*\*\/)/, "/"));
  convertIgnoreOlder(source.at("ignore_older_secs"), draft);
  source.markRest("differs", SIZE_NOTE, /^max_(merged_)?line_bytes$/);
  source.markRest("unnecessary", REASONS.tuning, /^(use_apiserver_cache|delay_deletion_ms)$/);
  source.markRest("unnecessary", "the runtime's timestamps have a zone", /^timezone$/);
  draft.settings.kubernetes = {
    ...draft.settings.kubernetes,
    selector: [source.text("extra_label_selector"), "vector.dev/exclude!=true"].filter(Boolean).join(","),
  };
  if (source.text("read_from") === "end") draft.settings.from = "end";
  if (!source.flag("auto_partial_merge", true))
    source.at("auto_partial_merge").mark("unsupported", "logagent always joins the parts of a line");
  source.at("ingestion_timestamp_field").attempt((field) => {
    if (field.text()) throw new Unsupported("a record has only the runtime's timestamp");
  });
  source
    .at("kube_config_file")
    .mark("unsupported", "set the API server and its credentials in the agent config's `kubernetes` section");
  source
    .at("self_node_name")
    .mark("unnecessary", "the agent config's `kubernetes.nodeName` defaults to the host name");
  return draft;
}

/** `nameOf` gives a key's name below `kubernetes` in conditions. */
function convertSelector(selector: Scope, draft: Draft, nameOf: (key: string) => string | undefined): void {
  selector.attempt(() => {
    for (const term of selector.items()) {
      const [, key, operator, equals = ""] = /^([\w./-]+)\s*(!=|==?)\s*(\S*)$/.exec(term) ?? [];
      const name = key && nameOf(key);
      if (!name) throw new Unsupported("the importer converts only = and != on a name or a label");
      const matches: Predicate = { kind: "field", name: `kubernetes.${name}`, test: { equals } };
      draft.drop(operator === "!=" ? matches : not(matches), selector);
    }
  });
}

function convertKafka(output: Scope, directory: string): Sink {
  output.text("type");
  const base: Sink = {
    brokers: convertBrokers(output.at("bootstrap_servers")),
    compression: convertCompression(output.at("compression")),
  };
  const [tls, sasl] = [output.at("tls"), output.at("sasl")];
  if (tls.isEnabled("TLS is disabled", false)) {
    base.tls = convertTls(
      { ca: tls.at("ca_file"), cert: tls.at("crt_file"), key: tls.at("key_file") },
      directory,
    );
    for (const [name, level, property] of [
      ["verify_certificate", "none", "enable.ssl.certificate.verification"],
      ["verify_hostname", "certificate", "ssl.endpoint.identification.algorithm"],
    ] as const)
      if (output.at("librdkafka_options").at(property).exists)
        tls.at(name).mark("unnecessary", `${property} in librdkafka_options overrides it`);
      else convertVerification(tls.at(name), base, isOff(tls.at(name)) ? level : "full");
  }
  if (sasl.isEnabled("SASL is disabled", false))
    base.sasl = convertLogin({
      mechanism: sasl.at("mechanism"),
      username: sasl.at("username"),
      password: sasl.at("password"),
    });
  output.markRest("unnecessary", REASONS.acks, /^acknowledgements/);
  output.markRest("unnecessary", REASONS.retries, /^message_timeout_ms$/);
  if (output.peek("buffer.type") === "disk") output.markRest("differs", REASONS.diskBuffer, /^buffer/);
  output.markRest("unnecessary", REASONS.tuning, /^(batch|buffer|healthcheck|socket_timeout_ms)/);
  output.markRest("unnecessary", REASONS.process, /^graph\./);
  output.markRest("unnecessary", "the kafka sink ignores it", /^proxy\./);
  output.markRest("differs", "the sink has no rate limit: set `rateLimit` in its entries", /^rate_limit_/);
  return requireBrokers(convertLibrdkafka(output.at("librdkafka_options"), base, directory), output);
}

/** Converts the options of the sink that depend on a source's fields. */
function convertRecords(output: Scope, draft: Draft, { line, time }: SchemaPaths): void {
  const { settings, record } = draft;
  output.at("topic").attempt((topic) => {
    settings.topic = expandTemplate(topic.required(), draft);
  });
  if (settings.topic === undefined)
    draft.input.mark("unsupported", "the source gets no entry: its topic was not converted");
  output.at("key_field").attempt((key) => {
    if (key.exists && draft.setKeyField(pathOf(key.required()))) key.mark("differs", KEY_NOTE);
  });
  if (!draft.hasKey) settings.partitioner = "round-robin";
  output.either("headers_key", "headers_field").attempt((key) => {
    if (key.exists) convertHeaders(pathOf(key.required()), draft);
  });

  const encoding = output.at("encoding");
  encoding.attempt(() => {
    const codec = encoding.text("codec") ?? encoding.text();
    const [dropped, kept] = [encoding.at("except_fields"), encoding.at("only_fields")];
    for (const path of dropped.list().map(pathOf)) {
      record.apply({ kind: "discard", path });
      if (path.length > 1) dropped.mark("differs", "an object that has no field left may be omitted");
    }
    if (kept.exists) record.apply({ kind: "keep", paths: kept.list().map(pathOf) });
    if (codec === "text" || codec === "raw_message") {
      draft.shipOnly(line);
      encoding.markRest("unnecessary", "this codec doesn't use it", /^(timestamp_format$|json\.)/);
      return;
    }
    if (codec !== "json") throw new Unsupported("logagent writes only JSON and raw lines");
    const format = encoding.at("timestamp_format");
    if (!record.has(time)) format.mark("unnecessary", "the records have no timestamp");
    else if ((format.text() ?? "rfc3339") !== "rfc3339")
      format.mark("unsupported", "the `vector` schema writes the timestamp only in RFC 3339");
    if (record.has(time) && settings.kubernetes === undefined)
      encoding.at("codec").mark("differs", "the read time has milliseconds, not nanoseconds");
    if (encoding.flag("json.pretty")) encoding.at("json.pretty").mark("differs", "the JSON is not indented");
  });
}

/** Each string in the object at `path` is a header. */
function convertHeaders(path: Path, draft: Draft): void {
  const { record, settings } = draft;
  if (record.find(path) === undefined) return;
  const pairs = record.keys(path).map((name) => {
    const origin = record.find([...path, name]);
    const text = origin?.kind === "static" ? origin.value : origin?.kind === "schema" && origin.text;
    if (typeof text !== "string" || text.includes(FILE_PATH))
      throw new Unsupported(`logagent cannot use ${name} as a header`);
    refuseSecret([name], text);
    return [name, text] as const;
  });
  if (pairs.length > 0) settings.customHeaders = Object.fromEntries(pairs);
}

function claimRest(root: Scope): void {
  const isOwnTelemetry = (component: Scope) => /^internal_(metrics|logs)$/.test(component.peek("type") ?? "");
  for (const sink of root.at("sinks").children()) {
    const type = sink.peek("type");
    if (type === "kafka") continue;
    if (type === "console") sink.mark("differs", REASONS.console);
    else if (type === "blackhole") sink.mark("unnecessary", REASONS.unused);
    else if (upstreamOf(sink, root).every(isOwnTelemetry)) sink.markRest("unnecessary", REASONS.process);
    else sink.mark("unsupported", REASONS.otherOutput);
  }
  // If another sink needs one of these, that sink is unsupported.
  for (const component of [...root.at("sources").children(), ...root.at("transforms").children()])
    if (component.at("type").options.every(({ verdict }) => verdict === undefined))
      component.markRest("unnecessary", REASONS.unused);
  root.markRest("unnecessary", REASONS.state, /^data_dir$/);
  convertNamespace(root.at("schema.log_namespace"));
  root.markRest(
    "unnecessary",
    REASONS.process,
    /^(api|healthchecks|acknowledgements|expire_metrics\w*|tests|timezone|telemetry|proxy|wildcard_matching|schema|\w+_ewma_\w+|metrics_storage_refresh_period|log_schema\.metadata_key)(\.|$)/,
  );
}
