import { type Command, Help, type Option } from "commander";
import { inheritedOptions } from "../../base/flag-rules.ts";
import { fullName, subCommand, verbIndex } from "./verbs.ts";

const HELP_WORDS = ["help", "--help", "-h"];
const LINE_COLUMNS_MAX = 100;
/** Commander doesn't wrap descriptions at all if they would get fewer columns than this. */
const DESCRIPTION_COLUMNS_MIN = 20;

export const OTHER_COMMANDS = "Other commands:";

const EXAMPLES = [
  ["logctl agents", "Show the status of all agents"],
  ["logctl plan -f fleet.yaml", "Preview the changes in a fleet file"],
  ["logctl endpoint health --cluster", "Check every member of the store"],
] as const;

/** Sets the layout of the help. Commands that are added afterwards inherit it. */
export function configureHelp(program: Command): void {
  program
    .helpOption("-h, --help", "show this help")
    .helpCommand("help [command]", "Show the help for a command")
    .configureHelp({
      minWidthToWrap: DESCRIPTION_COLUMNS_MIN,
      prepareContext({ helpWidth = LINE_COLUMNS_MAX }) {
        this.helpWidth = Math.min(helpWidth, LINE_COLUMNS_MAX);
      },
      optionDescription,
      visibleOptions,
      formatHelp: (command, help) =>
        command === program
          ? programHelp(program, help)
          : `${Help.prototype.formatHelp.call(help, command, help)}\nRun "logctl options" for the global options, such as --endpoints.\n`,
    });
}

/** Adds paragraphs to a command's own help and to the reference. Lists of commands keep the one-line description. */
export function addDetails(command: Command, paragraphs: readonly string[]): void {
  const summary = command.description();
  command.summary(summary).description([`${summary}.`, ...paragraphs].join("\n\n"));
}

/** The options that every command accepts, one aligned and wrapped item each. */
export function globalOptionItems(program: Command, help: Help): string[] {
  const options = help.visibleOptions(program);
  return items(
    options.map((option) => [help.optionTerm(option), help.optionDescription(option)]),
    help,
  );
}

/**
 * Rewrites a request for help: `help lease grant` becomes `lease grant --help`. For an unknown verb it drops `--help`,
 * so that commander reports the verb instead of printing the parent's help.
 */
export function arrangeHelp(program: Command, words: readonly string[]): readonly string[] {
  const argv = withFullHelp(program, words);
  if (!argv.some((word) => HELP_WORDS.includes(word))) return argv;
  const { operands, unknown } = program.parseOptions([...argv]);
  const verbs: string[] = [];
  let command = program;
  let wantsHelp = false;
  for (const name of [...operands, ...unknown].filter((word) => !word.startsWith("-"))) {
    if (command.commands.length === 0) break;
    if (name === "help") {
      wantsHelp = true;
      continue;
    }
    const next = subCommand(command, name);
    verbs.push(next?.name() ?? name);
    if (next === undefined) return verbs;
    command = next;
  }
  return wantsHelp ? [...verbs, "--help"] : argv;
}

/** `help` can be abbreviated like any other verb. */
function withFullHelp(program: Command, words: readonly string[]): readonly string[] {
  const index = verbIndex(program, words, []);
  return fullName(words[index] ?? "", ["help"]) === undefined ? words : words.with(index, "help");
}

/** Unlike commander's layout, this puts the commands before the long list of options. */
function programHelp(program: Command, help: Help): string {
  const wrap = (text: string) => help.boxWrap(text, help.helpWidth ?? LINE_COLUMNS_MAX);
  const commands = help.visibleCommands(program);
  const nameWidth = Math.max(...commands.map((command) => command.name().length));
  const groups = Map.groupBy(commands, (command) => command.helpGroup() || OTHER_COMMANDS);
  const blocks = [
    [`Usage: ${help.commandUsage(program)}`],
    [wrap(program.description())],
    ...[...groups].map(([heading, group]) => [
      heading,
      ...group.map((one) => help.formatItem(one.name(), nameWidth, help.subcommandDescription(one), help)),
    ]),
    ["Examples:", ...items(EXAMPLES, help)],
    ["Global options:", ...globalOptionItems(program, help)],
    [
      wrap("You can also set a global option in the environment, such as ETCDCTL_ENDPOINTS for --endpoints."),
      wrap('Run "logctl help <command>" for the options of a command.'),
      wrap('For the manual, see docs/README.md or run "man logctl".'),
    ],
  ];
  return `${blocks.map((lines) => lines.join("\n")).join("\n\n")}\n`;
}

function items(rows: readonly (readonly [term: string, description: string])[], help: Help): string[] {
  const width = Math.max(...rows.map(([term]) => term.length));
  return rows.map(([term, description]) => help.formatItem(term, width, description, help));
}

/** Adds the options that it inherits from a parent other than the program, such as `--cluster` of `endpoint` for `endpoint health`. */
function visibleOptions(command: Command): Option[] {
  const inherited = inheritedOptions(command).filter(({ hidden }) => !hidden);
  return [...inherited, ...new Help().visibleOptions(command)];
}

/** Like etcdctl's help, omits a default that is false, empty or 0. */
function optionDescription(option: Option): string {
  const isPlain = [false, "", 0].includes(option.defaultValue);
  const shown: Option = isPlain ? Object.assign(Object.create(option), { defaultValue: undefined }) : option;
  return new Help().optionDescription(shown);
}
