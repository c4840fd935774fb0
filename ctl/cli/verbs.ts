import type { Command } from "commander";
import { UsageError } from "../errors.ts";
import { findOption } from "./flags.ts";

/** These verbs lose a tie, so that etcdctl's abbreviations keep working: `p` is `put`, `r` is `role`, and `v` is `version`. */
const LOW_PRIORITY_VERBS = ["plan", "rollout", "console", "replay", "verify", "top", "watermark"];

/** Resolves an exact name or an unambiguous prefix, such as `compact` for `compaction`. */
export function fullName(word: string, names: readonly string[]): string | undefined {
  if (names.includes(word)) return word;
  const begun = names.filter((name) => name.startsWith(word));
  const meant = begun.length > 1 ? begun.filter((name) => !LOW_PRIORITY_VERBS.includes(name)) : begun;
  return word !== "" && meant.length === 1 ? meant[0] : undefined;
}

/** Finds a subcommand by name, abbreviation or alias. */
export function subCommand(command: Command, word: string): Command | undefined {
  const name = fullName(word, namesBelow(command));
  return command.commands.find((one) => one.name() === name || one.aliases().includes(word));
}

/** The index of the first word that is neither a flag nor a flag's value, or -1. `names` lists the possible verbs. */
export function verbIndex(command: Command, words: readonly string[], names: readonly string[]): number {
  for (let index = 0; index < words.length && words[index] !== "--"; index++) {
    const word = words[index] ?? "";
    if (!word.startsWith("-")) return index;
    const option = findOption(command, word);
    const next = words[index + 1] ?? "";
    // A verb's own flag can precede the verb. It's unknown at this level, so guess whether it takes a value.
    const seemsToHaveValue =
      /^--(?!help$)[^=]+$/.test(word) && !next.startsWith("-") && !names.includes(next);
    if (option === undefined ? seemsToHaveValue : option.required) index++;
  }
  return -1;
}

/** Walks down the subcommands of a command line. Returns their full names in `verbs`, and all other words in `rest`. */
export function splitVerbs(
  program: Command,
  argv: readonly string[],
): { readonly command: Command; readonly verbs: readonly string[]; readonly rest: readonly string[] } {
  const verbs: string[] = [];
  const rest = [...argv];
  for (let command = program; ;) {
    const index = verbIndex(command, rest, namesBelow(command));
    const next = subCommand(command, rest[index] ?? "");
    if (next === undefined) return { command, verbs, rest };
    verbs.push(next.name());
    rest.splice(index, 1);
    command = next;
  }
}

function namesBelow(command: Command): string[] {
  return command.commands.map((one) => one.name());
}

/** Adds a verb with a fixed number of arguments. Any other number throws UsageError with `usageMessage`. */
export function verbWithArguments(
  parent: Command,
  verb: {
    readonly name: string;
    readonly description: string;
    readonly takes: readonly string[];
    readonly usageMessage: string;
  },
): Command {
  const command = parent.command(verb.name).description(verb.description).allowExcessArguments();
  for (const name of verb.takes) command.argument(`[${name}]`);
  return command.hook("preAction", ({ args }) => {
    if (args.length !== verb.takes.length) throw new UsageError(verb.usageMessage);
  });
}
