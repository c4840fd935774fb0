// Filebeat's behaviour is taken from the documentation and source of elastic/beats.
import { basename, resolve } from "node:path";
import { type ConfigFiles, openConfig } from "../source/config-files.ts";
import { importError, type Option, REASONS, Scope, Unsupported } from "../source/options.ts";
import { type Environment, expandOption } from "../source/variables.ts";
import { yamlOptions } from "../source/yaml-options.ts";
import type { Draft } from "../target/draft.ts";
import type { Conversion } from "../target/plan.ts";
import { convertInput } from "./inputs.ts";
import { convertKafka, convertRecords } from "./output.ts";
import { convertProcessors } from "./processors.ts";

/** `${NAME}`, `${NAME:default}` and `${NAME:?message}`. A default may contain one further variable. */
const VARIABLE =
  /\$(?<escaped>\$\{)|\$\{(?<name>[\w.-]+)(?::\?[^}]*|:(?<fallback>(?:\$\{[^}]*\}|[^}])*))?\}/g;
const PROCESS_OPTIONS =
  /^(logging|monitoring|xpack|http|path|max_procs|seccomp|instrumentation|features|migration|keystore|strict\.perms|filebeat\.shutdown_timeout)(\.|$)/;
const NOTES = [
  "The records have the layout of Filebeat 8, but `agent.id` is the agent ID, and `agent.ephemeral_id` and the file's inode are absent.",
];

export function importFilebeat(file: string, environment: Environment): Conversion {
  const files = openConfig(file, /^filebeat.*\.ya?ml$/);
  const written = yamlOptions(files.main);
  const variables = { ...configVariables(written, files), ...environment };
  const expand = (options: readonly Option[]) =>
    options.map((option) => expandOption(option, VARIABLE, variables));
  const main = expand(written);
  const options = [...main, ...expand(externalInputs(new Scope(main), files))];
  const root = new Scope(options);

  const kafka = root.at("output.kafka");
  if (!kafka.exists || !kafka.flag("enabled", true))
    throw importError(`Cannot import ${file}: it has no enabled output.kafka`);
  const sink = convertKafka(kafka, files.directory);
  const inputs = root
    .at("filebeat")
    .children()
    .filter(({ name }) => /^(inputs|prospectors)$/.test(name));
  for (const list of inputs) list.values();
  const drafts = inputs
    .flatMap((list) => list.children())
    .flatMap(
      (input) => input.attempt(() => convertInput(input, { root, sink, directory: files.directory })) ?? [],
    );
  for (const draft of drafts) {
    convertProcessors(draft.input.at("processors"), draft);
    addBeatFields(root, draft);
    convertProcessors(root.at("processors"), draft);
    convertRecords(kafka, draft);
  }
  claimGeneralOptions(root, files);
  if (drafts.length === 0)
    root.markRest(
      "unsupported",
      "no input could be converted",
      /^(output\.kafka|processors|fields|tags|name)/,
    );
  return { options, drafts, states: [registryOf(root)], notes: NOTES };
}

/** A variable can name another option. */
function configVariables(options: readonly Option[], { directory }: ConfigFiles): Environment {
  const plain = options.filter(({ value }) => value !== null && !String(value).includes("${"));
  const names = plain.filter(({ key }) => !/password|passphrase|secret|token|\.key$/i.test(key));
  return {
    "path.home": resolve(directory),
    "path.config": resolve(directory),
    ...Object.fromEntries(names.map(({ key, value }) => [key, String(value)])),
  };
}

function externalInputs(root: Scope, files: ConfigFiles): Option[] {
  const config = root.either("filebeat.config.inputs", "filebeat.config.prospectors");
  if (!config.exists) return [];
  config.markRest("unnecessary", "logagent reloads `collectFile` when it changes", /^reload\./);
  if (!config.flag("enabled", true)) {
    config.markRest("unnecessary", "it is disabled");
    return [];
  }
  const found = config.at("path").attempt((path) => {
    const matches = files.find(path.required());
    if (matches.length === 0) throw new Unsupported("it matches no files: import on a host that has them");
    return matches;
  });
  // Each file is a list of inputs.
  return (found ?? []).flatMap((file, index) =>
    yamlOptions(file).map((option) => ({
      ...option,
      key: `filebeat.${config.name}.file${index + 1}-${option.key}`,
    })),
  );
}

/** Filebeat adds these after an input's own processors. */
function addBeatFields(root: Scope, { input, record }: Draft): void {
  const ofHost = { text: "${hostname}" };
  record.addFromSchema({
    "ecs.version": { text: "8.0.0" },
    "host.name": ofHost,
    "agent.id": { text: "${ip}" },
    "agent.name": ofHost,
    "agent.type": { text: "filebeat" },
    "agent.version": { text: "8.19.0" },
  });
  const name = root.at("name").attempt((scope) => scope.text());
  if (name) record.set([], { host: { name }, agent: { name } });
  if (input.flag("publisher_pipeline.disable_host")) record.remove(["host"]);
  if (!input.key.startsWith("filebeat.prospectors.")) return;

  // Only Filebeat 5 and 6 accept `prospectors`, and their consumers know the fields by other names.
  const note = "the records have the layout of Filebeat 6, without `beat.version` and `log.file.path`";
  input.at("paths").mark("differs", note);
  for (const field of ["agent", "ecs"]) record.remove([field]);
  record.set([], { beat: { name: name ?? ofHost.text, hostname: ofHost.text }, prospector: { type: "log" } });
  const type = input.at("document_type");
  if (input.at("input_type").exists) record.set([], { input_type: "log", type: type.text() ?? "log" });
}

function claimGeneralOptions(root: Scope, files: ConfigFiles): void {
  const modules = root.at("filebeat.config.modules");
  const pattern = modules.peek("path");
  const enabled = pattern !== undefined && modules.isOn("enabled", true) ? files.find(pattern) : [];
  const moduleNote = "modules are not imported: add an entry with a `parse` preset for each";
  if (enabled.length === 0) modules.mark("unnecessary", "no module is enabled there");
  else modules.mark("unsupported", `${moduleNote} (${enabled.map(({ name }) => basename(name)).join(", ")})`);
  const inline = root.at("filebeat.modules");
  inline.mark(
    inline.children().length === 0 ? "unnecessary" : "unsupported",
    inline.children().length === 0 ? "it is empty" : moduleNote,
  );
  root
    .at("filebeat.autodiscover")
    .mark("unsupported", "add an entry with `docker` or `kubernetes`: see the guide Pod metadata");

  for (const output of root
    .at("output")
    .children()
    .filter(({ name }) => name !== "kafka"))
    if (output.isOn("enabled", true)) output.mark("unsupported", REASONS.otherOutput);
    else output.mark("unnecessary", "the output is disabled");
  root.markRest("unnecessary", REASONS.process, PROCESS_OPTIONS);
  root.markRest(
    "unnecessary",
    "it sets up Elasticsearch or Kibana, not Kafka",
    /^(setup|cloud|filebeat\.overwrite_pipelines)(\.|$)/,
  );
  root.markRest("unnecessary", REASONS.state, /^filebeat\.registry/);
  root.markRest(
    "unnecessary",
    REASONS.tuning,
    /^(queue|bulk_queue_size|filebeat\.(spool_size|idle_timeout|publish_async))/,
  );
  root.markRest("unnecessary", "there are no global fields", /^fields_under_root$/);
}

function registryOf(root: Scope): string {
  const home = root.peek("path.home");
  const data = root.peek("path.data") ?? (home === undefined ? "/var/lib/filebeat" : `${home}/data`);
  return resolve(data, root.either("filebeat.registry.path", "filebeat.registry_file").peek() ?? "registry");
}
