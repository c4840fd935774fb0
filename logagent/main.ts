import { Command, CommanderError } from "commander";
import { printableLines } from "../base/text/printable.ts";
import { redactOptionError } from "../base/text/redact.ts";
import { packageVersion } from "../base/version.ts";
import { printError } from "./cli/commands/terminal.ts";
import { allowCompilers, keepHeapSmall } from "./runtime/memory/heap.ts";

/** Only the command that is asked for is loaded. */
const COMMANDS: Readonly<Record<string, () => Promise<Command>>> = {
  run: async () => {
    // Loading alone would make the heap grow.
    keepHeapSmall();
    allowCompilers(false);
    return (await import("./cli/commands/run.ts")).runCommand();
  },
  check: async () => (await import("./cli/commands/check.ts")).checkCommand(),
  preview: async () => (await import("./cli/commands/preview.ts")).previewCommand(),
  explain: async () => (await import("./cli/commands/explain.ts")).explainCommand(),
  audit: async () => (await import("./cli/commands/audit.ts")).auditCommand(),
  doctor: async () => (await import("./cli/commands/doctor.ts")).doctorCommand(),
};

/** Exit codes of every command. */
const EXIT = { done: 0, failed: 1, usage: 2 } as const;

/**
 * The command `logagent`. Takes the arguments behind the program's name and resolves with the exit code: 0 done, 1 failed
 * (the reason is on stderr), 2 wrong usage. A command is a function that makes a commander `Command` whose action throws
 * when it fails.
 */
export async function main(argv: readonly string[]): Promise<number> {
  const program = await createProgram(argv[0] ?? "");
  for (const command of [program, ...program.commands])
    command
      .exitOverride()
      .configureOutput({ outputError: (text, write) => write(printableLines(redactOptionError(text))) });
  try {
    await program.parseAsync(withoutHelpOfUnknown(program, argv), { from: "user" });
    return EXIT.done;
  } catch (error) {
    // Commander has said what it has to say by now; help and version end here too.
    if (error instanceof CommanderError) return isHelp(error, argv) ? EXIT.done : EXIT.usage;
    printError(error);
    return EXIT.failed;
  }
}

/** The command line with the command that `word` names, or with all where it names none. */
export async function createProgram(word: string): Promise<Command> {
  const program = new Command("logagent")
    .description("ships log files to Kafka, as its config in the store says")
    .version(packageVersion());
  for (const [name, load] of Object.entries(COMMANDS))
    if (name === word || !Object.hasOwn(COMMANDS, word)) program.addCommand(await load());
  return program;
}

/** Commander answers help for any word with that of the program. The word alone it refuses, and names what was meant. */
function withoutHelpOfUnknown(program: Command, argv: readonly string[]): readonly string[] {
  const word = argv.find((argument) => !["help", "--help", "-h"].includes(argument));
  if (word === undefined || word.startsWith("-")) return argv;
  return program.commands.some((command) => command.name() === word) ? argv : [word];
}

function isHelp(error: CommanderError, argv: readonly string[]): boolean {
  return error.exitCode === 0 && argv.length > 0;
}
