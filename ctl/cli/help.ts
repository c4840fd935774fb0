import type { Command } from "commander";
import { fullName, subCommand, verbIndex } from "./verbs.ts";

const HELP_WORDS = ["help", "--help", "-h"];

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
