/** The reference pages of the agent config, the collect config and the fleet file. */
import { hasVariable, variableName } from "../../conf/agent/env-overrides.ts";
import { KINDS, MESSAGE_SOURCES } from "../../conf/collect/inputs/kinds.ts";
import { ENTRIES_MAX } from "../../conf/collect/parse-config.ts";
import { unitOfField } from "../../conf/schema/coerce.ts";
import { FILE_BYTES_MAX } from "../../ctl/fleet/plan/fleet-file.ts";
import {
  agentOptions,
  allEntryFields,
  binarySize,
  entryOptions,
  fleetOptions,
  inlineYaml,
  type Option,
  optionAt,
  sectionOf,
  sourceField,
  typeText,
} from "./config-options.ts";
import { code, page, table } from "./markdown.ts";

const AGENT_INTRODUCTION = `# Agent config reference

The agent config, \`agent.yaml\`, tells an agent where the store and Kafka are and which files it may read. The logs to ship
are not listed here, but in the [collect config](collect-config.md). Every option is optional, and an unknown option is an error.

\`\`\`yaml
store:
  endpoints: [http://10.0.1.10:2379]
sink:
  brokers: [10.0.2.10:9092]
allow: [/var/log/**]
\`\`\`

- Validate the file with \`logagent check --config agent.yaml\`, or [in your editor](config-syntax.md#editor-support). Restart the
  agent to apply a change.
- An environment variable overrides the file. In a variable, separate list items with commas.
- Sizes and durations may have a unit, such as \`64MiB\` or \`10s\`. Relative paths are resolved from the file's directory. See
  [Config syntax](config-syntax.md).`;

const COLLECT_INTRODUCTION = `# Collect config reference

A collect config tells agents which logs to ship to which topics. It is a JSON list of up to ${ENTRIES_MAX.toLocaleString("en-US")} entries, kept in the
store under \`/logagent/<agent-id>/collect_config\` for one host, or \`/logagent/groups/<group>/collect_config\` for a
[group](../guides/rollouts.md#groups). A [fleet file](fleet-file.md) contains the same entries in YAML.

\`\`\`json
[
  {"path": "/var/log/nginx/*.log", "topic": "web"},
  {"path": "/var/log/shop/*.log", "topic": "shop", "multiline": {"preset": "java"}, "format": "json"},
  {"journal": {"units": ["sshd.service"]}, "topic": "auth"},
  {"syslog": {"listen": "udp://0.0.0.0:5514"}, "topic": "network"}
]
\`\`\`

An unknown field or an invalid value makes the agent reject that host's or group's config and keep its last good value. Validate a
config with \`logagent check --config agent.yaml --collect collect.json\`, or [in your editor](config-syntax.md#editor-support).
For the syntax of globs and regular expressions, see [Patterns](patterns.md).`;

const FLEET_INTRODUCTION = `# Fleet file reference

A fleet file, \`fleet.yaml\`, describes groups, their members and their collect configs, so that you can keep them in version
control. \`logctl plan\` previews its changes, \`logctl apply\` makes them, and \`logctl export\` creates one from the store. See
[Plan and apply](../guides/rollouts.md#plan-and-apply) and [editor support](config-syntax.md#editor-support).

\`\`\`yaml
groups:
  web:
    members: [10.0.0.7, 10.0.0.8]
    collect:
      - {path: /var/log/nginx/*.log, topic: web}
hosts:
  10.0.0.7:
    collect:
      - {path: /var/log/nginx/*.log, off: true}
\`\`\`

The file is one YAML or JSON document of at most ${binarySize(FILE_BYTES_MAX)}, in UTF-8 or UTF-16. Anchors and merge keys (\`<<\`) are supported, and
an alias of a list can be used as an item of another list. An unknown field is an error.`;

/** Links to the guides, by dotted path. */
const AGENT_GUIDES: Readonly<Record<string, string>> = {
  ip: "[Agent identity](identity.md)",
  groups: "[Groups](../guides/rollouts.md#groups)",
  variables: "[Collect files](../guides/collect-files.md)",
  store: "[Store authentication](store-access.md)",
  "store.tls": "[Store TLS](../guides/store.md#create-certificates)",
  sink: "[Connect to Kafka](../guides/connect-to-kafka.md)",
  "sink.tls": "[Connect to Kafka](../guides/connect-to-kafka.md)",
  "sink.sasl": "[Connect to Kafka](../guides/connect-to-kafka.md)",
  "sink.transactions": "[Exactly-once delivery](../guides/exactly-once.md)",
  "syslog.tls": "[Syslog](../guides/journal-and-syslog.md#tls)",
  kubernetes: "[Pod metadata](../guides/pod-metadata.md)",
  liveTail: "[Console](../guides/console.md)",
  collect: "[Run without a store](../guides/ship-to-kafka.md#with-a-config-file)",
  collectFile: "[Run without a store](../guides/ship-to-kafka.md#with-a-config-file)",
  sinks: "[Several clusters](../guides/connect-to-kafka.md#ship-to-several-clusters)",
  http: "[HTTP endpoints](http-endpoints.md)",
  memory: "[Memory](../guides/troubleshooting.md#memory)",
  deletedFiles: "[When Kafka is down](../guides/kafka-outage.md)",
};

const ENTRY_GUIDES: Readonly<Record<string, string>> = {
  path: "[Collect files](../guides/collect-files.md)",
  journal: "[Journal](../guides/journal-and-syslog.md#the-systemd-journal)",
  syslog: "[Syslog](../guides/journal-and-syslog.md#syslog)",
  off: "[Groups](../guides/rollouts.md#groups)",
  sinks: "[Several clusters](../guides/connect-to-kafka.md#ship-to-several-clusters)",
  delivery: "[Exactly-once delivery](../guides/exactly-once.md)",
  container: "[Container logs](../guides/kubernetes.md#container-logs)",
  multiline: "[Multiline](../guides/collect-files.md#stack-traces)",
  include: "[Filter and redact](../guides/filter-and-redact.md)",
  redact: "[Filter and redact](../guides/filter-and-redact.md)",
  format: "[JSON records](../guides/parse.md#shape-the-record)",
  parse: "[Parse lines](../guides/parse.md)",
  includeWhen: "[Filter and route by field](../guides/parse.md#filter-and-route-by-field)",
  keepFields: "[Reshape records](../guides/parse.md#shape-the-record)",
  routes: "[Filter and route by field](../guides/parse.md#filter-and-route-by-field)",
  kubernetes: "[Pod metadata](../guides/pod-metadata.md)",
  docker: "[Pod metadata](../guides/pod-metadata.md#docker)",
  headers: "[Records](records.md)",
};

export function agentConfigReference(): string {
  const sections = (section: Option, path: readonly string[]): string[] => {
    const fields = Object.entries(section.properties ?? {});
    const rows = fields
      .filter(([, option]) => option.properties === undefined)
      .map(([name, option]) => [
        [[...path, name].join("."), ...(hasVariable([...path, name]) ? [variableName([...path, name])] : [])]
          .map((text) => code(text))
          .join("<br>"),
        typeText(name, option),
        defaultText(name, option),
        withGuide(option, AGENT_GUIDES[[...path, name].join(".")]),
      ]);
    const own = [
      `## ${path.length === 0 ? "General" : code(path.join("."))}`,
      withGuide(section, AGENT_GUIDES[path.join(".")]),
      table(["Option and environment variable", "Type", "Default", "Description"], rows),
    ];
    const nested = fields.flatMap(([name, option]) =>
      option.properties === undefined ? [] : sections(option, [...path, name]),
    );
    return [...(rows.length === 0 ? [] : own), ...nested];
  };
  return page("the schemas in conf/agent", [AGENT_INTRODUCTION, ...sections(agentOptions(), [])]);
}

export function collectConfigReference(): string {
  const fields = allEntryFields();
  const kinds = KINDS.map((kind) => entryOptions(kind).properties ?? {});
  const basic = [...KINDS.map(sourceField), "topic", "from", "off"];
  const others = Object.keys(fields).filter((name) => !basic.includes(name));
  const isShared = (name: string) => kinds.every((kind) => name in kind);
  const isObject = (option: Option) => sectionOf(option).properties !== undefined;
  const rows = (names: readonly string[]) =>
    Object.entries(fields)
      .filter(([name]) => names.includes(name))
      .toSorted(([a], [b]) => names.indexOf(a) - names.indexOf(b))
      .map(([name, option]) => [
        code(name),
        isObject(option) ? `[${typeText(name, option)}](#${name.toLowerCase()})` : typeText(name, option),
        name === "topic" ? "required" : defaultText(name, option),
        withGuide(option, ENTRY_GUIDES[name]),
      ]);
  const objects = Object.entries(fields).filter(([, option]) => isObject(option));
  return page("the schemas in conf/collect", [
    COLLECT_INTRODUCTION,
    "## Entry",
    `An entry has a \`topic\` and exactly one of these inputs: ${KINDS.map((kind) => code(sourceField(kind))).join(", ")}.`,
    fieldTable(rows(basic)),
    "## File fields",
    `These fields require \`path\`, and cannot be used with ${MESSAGE_SOURCES.map(code).join(" or ")}. The exception is \`multiline\`, which also applies to \`journal\`.`,
    fieldTable(rows(others.filter((name) => !isShared(name)))),
    "## Record fields",
    "These fields work with every input.",
    fieldTable(rows(others.filter(isShared))),
    ...objects.flatMap(([name, option]) => [
      `## ${code(name)}`,
      ENTRY_GUIDES[name] === undefined ? "" : `For examples, see ${ENTRY_GUIDES[name]}.`,
      fieldTable(sectionRows(sectionOf(option), option.items === undefined ? `${name}.` : `${name}[].`)),
    ]),
  ]);
}

export function fleetFileReference(): string {
  const file = fleetOptions();
  const rows = (name: string, prefix: string) =>
    sectionRows(sectionOf(optionAt(file, name)), prefix, { collect: "list of [entries](collect-config.md)" });
  return page("the schema in ctl/fleet/plan/fleet-file.ts", [
    FLEET_INTRODUCTION,
    "## Top-level fields",
    fieldTable([
      ...sectionRows(file, ""),
      [code("x-<name>"), "any", "", "Ignored. Use it to define YAML anchors."],
    ]),
    "## `groups`",
    fieldTable(rows("groups", "groups.<group>.")),
    "## `hosts`",
    fieldTable(rows("hosts", "hosts.<agent-id>.")),
  ]);
}

function fieldTable(rows: readonly (readonly string[])[]): string {
  return table(["Field", "Type", "Default", "Description"], rows);
}

function sectionRows(
  section: Option,
  prefix: string,
  types: Readonly<Record<string, string>> = {},
): string[][] {
  return Object.entries(section.properties ?? {}).map(([name, option]) => [
    code(prefix + name),
    types[name] ?? typeText(name, option),
    section.required?.includes(name) ? "required" : defaultText(name, option),
    option.description ?? "",
  ]);
}

/** Empty if there is no default, or if it is an empty string, list or map. */
function defaultText(name: string, { default: value }: Option): string {
  if (value === undefined || ['""', "[]", "{}"].includes(JSON.stringify(value))) return "";
  const size = typeof value === "number" && unitOfField(name) === "bytes" ? binarySize(value) : undefined;
  const text = code(typeof value === "string" ? value : inlineYaml(value));
  return size === undefined ? text : `${text} (${size})`;
}

function withGuide({ description = "" }: Option, guide: string | undefined): string {
  return guide === undefined ? description : `${description} See ${guide}.`;
}
