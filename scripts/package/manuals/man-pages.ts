import { join } from "node:path";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { hasVariable, variableName } from "../../../conf/agent/env-overrides.ts";
import { leafFields } from "../../../conf/schema/schema-fields.ts";
import { FLAGS_WITHOUT_EFFECT } from "../../../conf/store/etcd-flags.ts";
import { type CommandInfo, documentedCommands, sentence, usageOf } from "../../generate/commands.ts";
import { agentOptions, inlineYaml, optionAt, typeText } from "../../generate/config-options.ts";
import type { CommandName } from "../programs.ts";
import { example, paragraphs, section, terms, text } from "./roff.ts";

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
    summary: "ship logs to Kafka, configured from a central store",
    description: [
      "`logagent` ships log files, the systemd journal and syslog messages to Kafka. It reads its collect config, which lists the logs and their topics, from logstore(1) or etcd, and applies changes immediately. A line is delivered once Kafka has acknowledged it.",
      "The agent config specifies the store, the Kafka brokers and the files that the agent may read. See logagent.yaml(5).",
      "Installing the package does not start the service. Set `store.endpoints` and `sink.brokers` in the agent config, then enable the service. If no lines arrive, run `logagent doctor` as root.",
      "Do not run `logagent run` as root with the service's config. It would create files in the data directory that the service cannot read.",
    ],
    files: {
      "/etc/logagent/agent.yaml": "The agent config of the service.",
      "/etc/logagent/logagent.env": "Optional LOGAGENT_* environment variables for the service.",
      "/var/lib/logagent": "The data directory: checkpoints and the last good config.",
    },
    examples: [
      "logagent check --config /etc/logagent/agent.yaml",
      "systemctl enable --now logagent",
      "logagent doctor",
      "logagent preview --lines 5 '/var/log/nginx/*.log'",
    ],
  },
  logstore: {
    summary: "etcd-compatible config store for logagent",
    description: [
      "`logstore` runs one member of a store. A store of three members tolerates the failure of one. Manage it with logctl(1) or etcdctl.",
      "It accepts etcd's flags. Each can also be set as an environment variable, such as `ETCD_DATA_DIR` for `--data-dir`; the flag takes precedence. The `gateway` and `grpc-proxy` commands read only flags.",
      `These etcd flags are accepted but ignored: ${FLAGS_WITHOUT_EFFECT.map((name) => `--${name}`).join(", ")}.`,
    ],
    files: {
      "/etc/logagent/logstore.env": "ETCD_* environment variables for the service.",
      "/var/lib/logstore": "The data directory of the service.",
    },
    examples: ["systemctl enable --now logstore", "logstore --data-dir data/store"],
  },
  logctl: {
    summary: "manage a logagent fleet and its store",
    description: [
      "`logctl` manages a fleet of logagent(1) hosts. It also provides the commands of etcdctl, which work with both logstore(1) and etcd.",
      "Every command accepts the global options in the next section. Each can also be set as an environment variable, such as `ETCDCTL_ENDPOINTS` for `--endpoints`.",
    ],
    files: { "~/.cache/logagent": "A cache of compiled code that speeds up startup. It is safe to delete." },
    examples: [
      "logctl put /logagent/web1/collect_config \\",
      `    '[{"path": "/var/log/nginx/*.log", "topic": "web"}]'`,
      "logctl agents",
    ],
  },
};

const EXIT_CODES = [
  { term: "0", description: "Success." },
  { term: "1", description: "Failure. The reason is printed to standard error." },
  { term: "2", description: "Invalid usage." },
];
const PAGES = ["logagent(1)", "logagent.yaml(5)", "logctl(1)", "logstore(1)"];

/** A command's man page, for section 1. */
export function commandPage(name: CommandName, command: CommandInfo, release: Release): string {
  const { summary, description, files, examples } = NOTES[name];
  const subcommands = documentedCommands(command);
  const forms = name === "logstore" ? [command, ...subcommands] : [command];
  return page({ name, number: 1, summary }, release, [
    ...section(
      "SYNOPSIS",
      forms
        .flatMap(({ words, usage }) => [`\\fB${text(words.join(" "))}\\fR ${text(usage)}`, ".br"])
        .slice(0, -1),
    ),
    ...section("DESCRIPTION", paragraphs(...description)),
    ...section("OPTIONS", terms(command.flags)),
    ...section("COMMANDS", subcommands.flatMap(commandLines)),
    ...section("EXIT STATUS", terms(EXIT_CODES)),
    ...section("FILES", terms(Object.entries(files).map(([term, description]) => ({ term, description })))),
    ...section("EXAMPLES", example(examples)),
  ]);
}

/** logagent.yaml(5) */
export function configPage(release: Release): string {
  const config = agentOptions();
  const options = leafFields(agentConfigSchema).flatMap(({ path, description, defaultValue }) => [
    ...terms([{ term: path.join("."), description: spellOutLinks(description) }]),
    ".br",
    text(
      `Type: ${typeText(path.at(-1) ?? "", optionAt(config, path.join(".")))}. ${defaultValue === undefined ? "" : `Default: \`${inlineYaml(defaultValue)}\`. `}${hasVariable(path) ? `Environment variable: ${variableName(path)}.` : ""}`,
    ),
  ]);
  return page({ name: "logagent.yaml", number: 5, summary: "the agent config file of logagent" }, release, [
    ...section("SYNOPSIS", paragraphs("/etc/logagent/agent.yaml")),
    ...section(
      "DESCRIPTION",
      paragraphs(
        "This YAML file needs to contain only the options that differ from their defaults. An unknown option is an error. The logs to ship are not listed here, but in the collect config in the store.",
        "Below, `sink.brokers` means the option `brokers` in the section `sink`. Each option has an environment variable that overrides the file. In a variable, separate list items with commas.",
      ),
    ),
    ...section("OPTIONS", options),
    ...section(
      "EXAMPLES",
      example(["store:", "  endpoints: [http://10.0.1.10:2379]", "sink:", "  brokers: [10.0.2.10:9092]"]),
    ),
  ]);
}

/** The Markdown links of a description are relative to the reference pages. */
function spellOutLinks(description: string): string {
  return description.replace(
    /\[([^\]]+)\]\((\S+?\.md[^)]*)\)/g,
    (_, label: string, link: string) => `${label} (${join("docs/reference", link)})`,
  );
}

function commandLines(command: CommandInfo): string[] {
  const { words, description, operands, flags } = command;
  const title = [...words.slice(1), usageOf(command)].join(" ").trim();
  return [
    `.SS "${text(title)}"`,
    ...paragraphs(...sentence(description).split("\n\n")),
    ...terms([...operands, ...flags]),
  ];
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
    ...section("SEE ALSO", paragraphs(others, `The full manual starts at ${manual}.`)),
  ];
  return `${lines.join("\n")}\n`;
}
