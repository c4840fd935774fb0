import { parse, TomlError } from "smol-toml";
import { importError, type Leaf, Options, readSource, yamlLeaves } from "./options.ts";
import { brokers, type Conversion, draft, librdkafka, login, PROCESS, seconds, TUNING } from "./target.ts";

export function importVector(file: string): Conversion {
  const leaves = file.endsWith(".toml") ? tomlLeaves(file) : yamlLeaves(file, readSource(file));
  const root = new Options(leaves);
  const kafka = root
    .at("sinks")
    .children()
    .find((sink) => sink.peek("type") === "kafka");
  if (kafka === undefined) throw importError(`${file} has no kafka sink`);
  kafka.text("type");
  root
    .at("transforms")
    .mark("unsupported", "transforms are not translated: see the guides on parsing and routing");
  // Transforms are bypassed. A Set also visits the names that are added during the loop.
  const upstream = new Set(kafka.list("inputs"));
  for (const name of upstream)
    for (const input of root.at("transforms").at(name).list("inputs")) upstream.add(input);
  const codec = kafka.peek("encoding.codec");
  if (codec === "json" || codec === "text") kafka.text("encoding.codec");
  const sources = [...upstream].map((name) => root.at("sources").at(name));
  const drafts = sources
    .filter((source) => source.peek("type") === "file")
    .map((source) => {
      source.text("type");
      source.unnecessary(/^(fingerprint|glob_minimum_cooldown_ms|max_read_bytes|oldest_first)/, TUNING);
      return draft(source.list("include"), {
        topic: kafka.text("topic"),
        schema: codec === "text" ? undefined : "vector",
        container: "none",
        from: source.text("read_from"),
        excludePaths: source.list("exclude"),
        ignoreOlderThanSeconds: seconds(source.text("ignore_older_secs")),
      });
    });
  root.unnecessary(/^(api\.|data_dir$)/, PROCESS);
  kafka.unnecessary(/^(batch|buffer|healthcheck|acknowledgements|\w+_timeout_ms)/, TUNING);
  const sink = {
    brokers: brokers(kafka.list("bootstrap_servers")),
    ...librdkafka(kafka.at("librdkafka_options")),
    compression: kafka.text("compression") ?? "none",
    ...(kafka.flag("tls.enabled") && { tls: { enabled: true, ca: kafka.text("tls.ca_file") } }),
    ...(kafka.flag("sasl.enabled") && {
      sasl: login(kafka, kafka.text("sasl.mechanism") ?? "plain", "sasl.username", "sasl.password"),
    }),
  };
  return { leaves, sink, drafts, state: root.peek("data_dir") ?? "/var/lib/vector" };
}

/** The TOML parser keeps no positions, so these leaves have no line. */
function tomlLeaves(file: string): Leaf[] {
  try {
    return yamlLeaves(file, JSON.stringify(parse(readSource(file)))).map((leaf) => ({
      ...leaf,
      line: undefined,
    }));
  } catch (error) {
    throw error instanceof TomlError
      ? importError(`Cannot parse ${file}: invalid TOML at line ${error.line}`)
      : error;
  }
}
