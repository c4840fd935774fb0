/** The reference pages of logagent, logctl and logstore. */
import { FLAGS_WITHOUT_EFFECT } from "../../conf/store/etcd-flags.ts";
import type { CommandName } from "../package/programs.ts";
import { type CommandInfo, describeCommand, sentence, type Term, usageOf } from "./commands.ts";
import { code, codeBlock, page, prose, table } from "./markdown.ts";

const EXIT_CODES = "For exit codes, see [Exit codes](exit-codes.md).";

const INTRODUCTIONS: Readonly<Record<CommandName, readonly string[]>> = {
  logagent: [
    `\`logagent\` runs the agent, and inspects it on its own host. It reads the [agent config](agent-config.md). To get started, see
[Install](../guides/install.md) and [Doctor](diagnostics.md#doctor). ${EXIT_CODES}`,
    codeBlock("sh", ["logagent check --config agent.yaml", "logagent run --config agent.yaml"]),
  ],
  logctl: [
    `\`logctl\` manages a fleet of agents and their store. It also provides the commands of \`etcdctl\`, which work with both \`logstore\` and
etcd. See [Check agents](../guides/monitoring.md#check-agents), [Plan and apply](../guides/rollouts.md#plan-and-apply), [Rollouts](../guides/rollouts.md) and
[Run a store cluster](../guides/store.md). ${EXIT_CODES}`,
    codeBlock("sh", ["logctl --endpoints 127.0.0.1:2379 agents", "logctl plan -f fleet.yaml"]),
  ],
  logstore: [
    `\`logstore\` runs one member of the etcd-compatible store, or a proxy in front of it. See [Run a cluster](../guides/store.md),
[Proxies](etcd-compatibility.md#proxies) and [etcd compatibility](etcd-compatibility.md). ${EXIT_CODES}`,
    codeBlock("sh", ["logstore --data-dir data/store"]),
  ],
};

const FLAG_NOTES: Readonly<Record<CommandName, readonly string[]>> = {
  logagent: ["## Global flags"],
  logctl: [
    "## Global flags",
    "Every command accepts these flags. Each can also be set as an environment variable, such as `ETCDCTL_ENDPOINTS` for `--endpoints`.",
    `As in etcdctl, a command that doesn't connect ignores the connection flags, and a command without a formatted result ignores \`--write-out\` and \`--hex\`.
Any other flag that would have no effect is a usage error, or a warning where etcdctl accepts it. A flag with one value that is given twice also gets a warning.`,
  ],
  logstore: [
    "## Flags",
    `Each flag can also be set as an environment variable, such as \`ETCD_DATA_DIR\` for \`--data-dir\`, or in \`--config-file\`. A flag
overrides its variable. Durations need a unit, as in \`500ms\` or \`1h30m\`. The proxies have their own flags, and ignore the environment.`,
    `These etcd flags are accepted but ignored: ${FLAGS_WITHOUT_EFFECT.map((name) => code(`--${name}`)).join(", ")}.`,
  ],
};

export async function commandReference(name: CommandName): Promise<string> {
  const program = await describeCommand(name);
  const groups = [...Map.groupBy(program.subcommands, ({ group }) => group || "Commands")];
  const index = groups.map(
    ([group, commands]) => `- **${group}:** ${commands.flatMap(indexLinks).join(", ")}`,
  );
  return page("the command definitions", [
    `# ${name} command reference`,
    ...INTRODUCTIONS[name],
    index.join("\n"),
    ...FLAG_NOTES[name],
    ...[...Map.groupBy(program.flags, ({ group }) => group)].flatMap(([group, flags]) => [
      group === "" ? "" : `### ${group}`,
      termTable("Flag", flags),
    ]),
    ...groups.flatMap(([group, commands]) => [`## ${group}`, ...commands.flatMap(commandBlocks)]),
  ]);
}

/** A command without a description only holds its subcommands, and has no section. */
function indexLinks({ words, description, subcommands }: CommandInfo): string[] {
  if (description === "") return subcommands.flatMap(indexLinks);
  return [`[${code(words.slice(1).join(" "))}](#${words.join("-")})`];
}

/** Subcommands without flags or documented arguments are rows of a table, instead of sections. */
function commandBlocks(command: CommandInfo): string[] {
  const { words, description, operands, flags, subcommands } = command;
  const isSimple = (one: CommandInfo) =>
    one.flags.length + one.operands.length + one.subcommands.length === 0;
  const simple = subcommands.filter(isSimple).map((one) => ({ ...one, term: synopsis(one) }));
  const usage = subcommands.length === 0 || flags.length > 0 ? `${code(synopsis(command))}: ` : "";
  const own = [
    `### ${words.join(" ")}`,
    `${usage}${prose(sentence(description))}`,
    termTable(operands.length === 0 ? "Flag" : "Argument or flag", [...operands, ...flags]),
    termTable("Command", simple),
  ];
  return [
    ...(description === "" ? [] : own),
    ...subcommands.filter((one) => !isSimple(one)).flatMap(commandBlocks),
  ];
}

function synopsis(command: CommandInfo): string {
  return [...command.words, usageOf(command)].join(" ").trim();
}

function termTable(heading: string, terms: readonly Term[]): string {
  return table(
    [heading, "Description"],
    terms.map(({ term, description }) => [code(term), prose(description)]),
  );
}
