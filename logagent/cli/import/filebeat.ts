import { globSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { importError, Options, readSource, yamlLeaves } from "./options.ts";
import {
  ACKS,
  brokers,
  type Conversion,
  type Draft,
  draft,
  login,
  PROCESS,
  type Settings,
  seconds,
  TUNING,
} from "./target.ts";

export function importFilebeat(file: string): Conversion {
  const leaves = yamlLeaves(file, readSource(file));
  const pattern = new Options(leaves).text("filebeat.config.inputs.path");
  if (pattern !== undefined && new Options(leaves).text("filebeat.config.inputs.enabled") !== "false") {
    const files = globSync(resolve(dirname(file), pattern.replace("${path.config}", ".")));
    if (files.length === 0)
      new Options(leaves).at("filebeat.config.inputs.path").mark("unsupported", "matches no files");
    for (const [index, name] of files.entries())
      leaves.push(...yamlLeaves(name, readSource(name), `filebeat.inputs.file${index}-`));
  }
  const root = new Options(leaves);
  const kafka = root.at("output.kafka");
  if (!kafka.exists || kafka.text("enabled") === "false")
    throw importError(`${file} has no enabled output.kafka`);
  const inputs = [...root.at("filebeat.inputs").children(), ...root.at("filebeat.prospectors").children()];
  const drafts = inputs.flatMap((input) => convertInput(input, root, kafka));
  for (const output of root.at("output").children())
    if (output.peek("enabled") === "false") output.mark("unnecessary", "the output is disabled");
  root.unnecessary(
    /^(logging|setup|monitoring|xpack|http|path|max_procs|queue|filebeat\.(shutdown_timeout|registry|config\.\w+\.reload))/,
    PROCESS,
  );
  root.unnecessary(
    /^filebeat\.config\.modules/,
    "modules are not imported: check `filebeat modules list` for enabled ones",
  );
  const state = root.peek("filebeat.registry.path") ?? "registry";
  return {
    leaves,
    sink: convertSink(kafka),
    drafts,
    state: resolve(root.peek("path.data") ?? "/var/lib/filebeat", state),
  };
}

function convertSink(kafka: Options): Settings {
  kafka.unnecessary(/^required_acks$/, ACKS);
  kafka.unnecessary(
    /^(version|workers?|metadata|max_retries|backoff|bulk_|timeout|broker_timeout|channel_buffer_size|keep_alive|max_message_bytes|compression_level|codec\.json\.escape_html|partition\.\w+\.(reachable_only|group_events))/,
    TUNING,
  );
  const ssl = kafka.at("ssl");
  const ca = ssl.list("certificate_authorities");
  if (ca.length > 1)
    ssl.at("certificate_authorities").mark("unsupported", "join the files into one for sink.tls.ca");
  // Filebeat also accepts inline PEM, which must not be copied.
  const key = ssl.peek("key")?.includes("-----") ? undefined : ssl.text("key");
  return {
    brokers: brokers(kafka.list("hosts")),
    clientId: kafka.text("client_id"),
    compression: kafka.text("compression") ?? "gzip",
    ...(ssl.exists &&
      ssl.text("enabled") !== "false" && {
        tls: { enabled: true, ca: ca[0], cert: key && ssl.text("certificate"), key },
      }),
    ...(kafka.peek("username") && {
      sasl: login(kafka, kafka.text("sasl.mechanism") ?? "plain", "username", "password"),
    }),
  };
}

function convertInput(input: Options, root: Options, kafka: Options): Draft[] {
  if (input.text("enabled") === "false") {
    input.mark("unnecessary", "the input is disabled");
    return [];
  }
  const type = input.text("type") ?? input.text("input_type") ?? "log";
  if (!["log", "filestream", "container"].includes(type)) {
    input.mark("unsupported", "this input type is not imported");
    return [];
  }
  const encoding = input.text("encoding");
  const result = draft(input.list("paths"), {
    schema: "filebeat",
    include: input.list("include_lines"),
    exclude: input.list("exclude_lines"),
    encoding: encoding === "plain" ? undefined : encoding,
    from: input.flag("tail_files") ? "end" : undefined,
    ignoreOlderThanSeconds: seconds(input.text("ignore_older")),
    container: type === "container" ? "auto" : "none",
  });
  const { entry, fields } = result;
  for (const name of ["exclude_files", "prospector.scanner.exclude_files"]) {
    const suffixes = input.list(name).map((regex) => /^\\?(\.\w+)\$$/.exec(regex)?.[1]);
    if (suffixes.includes(undefined))
      input.at(name).mark("unsupported", "rewrite it as globs in excludePaths");
    else if (suffixes.length > 0) entry["excludePaths"] = suffixes.map((suffix) => `/**/*${suffix}`);
  }
  for (const parser of [input, ...input.at("parsers").children()]) {
    convertMultiline(parser.at("multiline"), entry);
    const json = parser.at(parser === input ? "json" : "ndjson");
    if (json.exists) {
      const target = parser === input ? (json.flag("keys_under_root") ? "" : "json") : json.text("target");
      entry["parse"] = { preset: "json", target: target || undefined };
      json.text("add_error_key", "errors are in logagent.parse_error");
    }
  }
  const custom = { ...root.at("fields").values(), ...input.at("fields").values() };
  const isUnderRoot = [root, input].map((scope) => scope.flag("fields_under_root")).includes(true);
  const tags = [...root.list("tags"), ...input.list("tags")];
  Object.assign(fields, custom, tags.length > 0 && { tags });
  if (isUnderRoot && Object.keys(fields).length > 0) result.rename["fields"] = "";
  else if (tags.length > 0) result.rename["fields.tags"] = "tags";
  for (const scope of [input, root])
    for (const step of scope.at("processors").children()) convertProcessor(step, result);
  const topic = (kafka.text("topic") ?? "").replace(/%\{\[([^}]+)\]\}/g, (whole, reference: string) => {
    const name = reference.replaceAll("][", ".");
    return String(custom[isUnderRoot ? name : name.replace(/^fields\./, "")] ?? whole);
  });
  if (topic === "" || topic.includes("%{")) {
    input.mark(
      "unsupported",
      "its topic is not a constant or a static field: add the entry by hand, with routes",
    );
    return [];
  }
  entry["topic"] = topic;
  kafka.text("partition.round_robin");
  if (kafka.peek("codec.json.pretty") === "false") kafka.text("codec.json.pretty");
  if (
    kafka.peek("codec.format.string") === "%{[message]}" &&
    !entry["parse"] &&
    Object.keys(result.rename).every((name) => name.startsWith("fields"))
  ) {
    kafka.text("codec.format.string");
    entry["schema"] = undefined;
  }
  input.unnecessary(
    /^(id$|close|clean_|scan_frequency|backoff|max_backoff|harvester_|buffer_size|file_identity|prospector\.scanner\.(check_interval|fingerprint))/,
    TUNING,
  );
  return [result];
}

function convertMultiline(options: Options, entry: Settings): void {
  const mode = `${options.peek("negate") ?? "false"} ${options.peek("match")}`;
  const field = { "true after": "start", "false after": "continuation", "true before": "end" }[mode];
  if (field === undefined || (options.peek("type") ?? "pattern") !== "pattern") return;
  for (const name of ["type", "negate", "match"]) options.text(name);
  const maxLines = Math.min(
    1000,
    Number(options.text("max_lines", "at most 1000; longer records are split") ?? 500),
  );
  entry["multiline"] = {
    [field]: options.text("pattern"),
    maxLines,
    timeoutMs: Math.round((seconds(options.text("timeout")) ?? 5) * 1000),
  };
}

function convertProcessor(step: Options, { drop, rename }: Draft): void {
  if (step.leaves.some(({ key }) => /\.(when|if)\./.test(key))) return;
  if (!step.peek("drop_fields.fields")?.includes("/")) drop.push(...step.list("drop_fields.fields"));
  for (const pair of step.at("rename.fields").children())
    rename[pair.text("from") ?? ""] = pair.text("to") ?? "";
  step.unnecessary(
    /^(drop_fields|rename)\.(ignore_missing|fail_on_error)$/,
    "missing fields are always ignored",
  );
}
