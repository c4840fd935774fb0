import { stringify } from "yaml";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { variableName } from "../../../conf/agent/env-overrides.ts";
import { leafFields } from "../../../conf/schema/schema-fields.ts";
import { FLAGS_WITHOUT_EFFECT } from "../../../conf/store/etcd-flags.ts";
import type { CommandName } from "../programs.ts";
import { example, paragraphs, section, terms, text } from "./roff.ts";
import { allVerbs, type Verb } from "./verbs.ts";

export interface Release {
  readonly version: string;
  readonly timeSeconds: number;
}

/** The hand-written parts of a man page. */
interface Notes {
  readonly summary: string;
  readonly description: readonly string[];
  readonly files: Readonly<Record<string, string>>;
  readonly examples: readonly string[];
}

const NOTES: Readonly<Record<CommandName, Notes>> = {
  logagent: {
    summary: "ship logs to Kafka, as a central store says",
    description: [
      "`logagent` asks logstore(1), or etcd, for its list of logs and topics. It applies each change of the list at once. A line counts as delivered when Kafka has acknowledged it.",
      "Its own config says where the store and the brokers are, and which files it may open: see logagent.yaml(5).",
      "Installing starts nothing. Set `store.endpoints` and `sink.brokers` in the config, and enable the service. If no line arrives, run `logagent doctor` as root.",
      "Do not type `logagent run` as root with the config of the service. It leaves files in the data folder that the service may not read.",
    ],
    files: {
      "/etc/logagent/agent.yaml": "The config that the service reads.",
      "/etc/logagent/logagent.env": "LOGAGENT_* variables for the service, if the file is there.",
      "/var/lib/logagent": "Checkpoints, and the last good list.",
    },
    examples: [
      "logagent check --config /etc/logagent/agent.yaml",
      "systemctl enable --now logagent",
      "logagent doctor",
      "logagent preview --lines 5 '/var/log/nginx/*.log'",
    ],
  },
  logstore: {
    summary: "keep the config of logagent, with the API of etcd",
    description: [
      "`logstore` is one member of a store. Three members go on when one is lost. logctl(1) and etcdctl work on it.",
      "It has the flags of etcd. Each is also a variable: `--data-dir` is `ETCD_DATA_DIR`. A flag counts before its variable.",
      `These flags of etcd are accepted, and have no effect: ${FLAGS_WITHOUT_EFFECT.map((name) => `--${name}`).join(", ")}.`,
    ],
    files: {
      "/etc/logagent/logstore.env": "ETCD_* variables for the service.",
      "/var/lib/logstore": "The data of the service.",
    },
    examples: ["systemctl enable --now logstore", "logstore --data-dir data/store"],
  },
  logctl: {
    summary: "change and show the store of logagent, or any etcd",
    description: [
      "`logctl` has the verbs of etcdctl, and those that manage a fleet of logagent(1).",
      "Each verb takes the options of the next section. Each of them is also a variable: `--endpoints` is `ETCDCTL_ENDPOINTS`.",
    ],
    files: { "~/.cache/logagent": "Compiled code, for a faster start. It may be deleted at any time." },
    examples: [
      "logctl put /logagent/web1/collect_config \\",
      `    '[{"path": "/var/log/nginx/*.log", "topic": "web"}]'`,
      "logctl agents",
    ],
  },
};

const EXIT_CODES = [
  { term: "0", description: "Done." },
  { term: "1", description: "Failed. The reason is on stderr." },
  { term: "2", description: "Wrong usage." },
];
const PAGES = ["logagent(1)", "logagent.yaml(5)", "logctl(1)", "logstore(1)"];

/** A command's man page, for section 1. */
export function commandPage(name: CommandName, command: Verb, release: Release): string {
  const { summary, description, files, examples } = NOTES[name];
  const verbs = allVerbs(command)
    .slice(1)
    .filter((verb) => verb.verbs.length === 0 || verb.flags.length > 0);
  const forms = name === "logstore" ? [command, ...verbs] : [command];
  return page({ name, number: 1, summary }, release, [
    ...section(
      "SYNOPSIS",
      forms
        .flatMap(({ words, usage }) => [`\\fB${text(words.join(" "))}\\fR ${text(usage)}`, ".br"])
        .slice(0, -1),
    ),
    ...section("DESCRIPTION", paragraphs(...description)),
    ...section("OPTIONS", terms(command.flags)),
    ...section("COMMANDS", verbs.flatMap(verbLines)),
    ...section("EXIT STATUS", terms(EXIT_CODES)),
    ...section("FILES", terms(Object.entries(files).map(([term, description]) => ({ term, description })))),
    ...section("EXAMPLES", example(examples)),
  ]);
}

/** logagent.yaml(5) */
export function configPage(release: Release): string {
  const options = leafFields(agentConfigSchema).flatMap(({ path, description, defaultValue }) => [
    ...terms([{ term: path.join("."), description }]),
    ".br",
    text(
      `${defaultValue === undefined ? "" : `Default: \`${inline(defaultValue)}\`. `}Variable: ${variableName(path)}.`,
    ),
  ]);
  return page({ name: "logagent.yaml", number: 5, summary: "the config file of logagent" }, release, [
    ...section("SYNOPSIS", paragraphs("/etc/logagent/agent.yaml")),
    ...section(
      "DESCRIPTION",
      paragraphs(
        "The file is YAML. It needs to hold only what differs from the defaults. An unknown option is an error. What to ship is not in this file, but in the store.",
        "Below, `sink.brokers` stands for the option `brokers` in the section `sink`. Each option has a variable, which counts before the file. A list has commas there.",
      ),
    ),
    ...section("OPTIONS", options),
    ...section(
      "EXAMPLES",
      example(["store:", "  endpoints: [http://10.0.1.10:2379]", "sink:", "  brokers: [10.0.2.10:9092]"]),
    ),
  ]);
}

function verbLines({ words, usage, description, operands, flags }: Verb): string[] {
  const title = [...words.slice(1), flags.length === 0 ? usage.replace("[options]", "").trim() : usage];
  const sentence = `${description.charAt(0).toUpperCase()}${description.slice(1).replace(/\.?$/, ".")}`;
  return [`.SS "${text(title.join(" ").trim())}"`, text(sentence), ...terms([...operands, ...flags])];
}

function page(
  { name, number, summary }: { readonly name: string; readonly number: number; readonly summary: string },
  { version, timeSeconds }: Release,
  body: readonly string[],
): string {
  const day = new Date(timeSeconds * 1000).toISOString().slice(0, 10);
  const others = PAGES.filter((other) => other !== `${name}(${number})`).join(", ");
  const manual = `/usr/share/doc/${name.startsWith("logagent") ? "logagent" : "logstore"}/README.md`;
  const lines = [
    `.TH ${name.toUpperCase()} ${number} ${day} "logagent ${text(version)}" "logagent manual"`,
    // Turn off hyphenation, which would break copying a flag or a path.
    ...[".nh", ".ad l"],
    ...section("NAME", [`${name} \\- ${text(summary)}`]),
    ...body,
    ...section("SEE ALSO", paragraphs(others, `The whole manual begins at ${manual}.`)),
  ];
  return `${lines.join("\n")}\n`;
}

function inline(value: unknown): string {
  return stringify(value, { collectionStyle: "flow", flowCollectionPadding: false, lineWidth: 0 }).trimEnd();
}
