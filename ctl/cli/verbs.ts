import type { Command } from "commander";
import { UsageError } from "../errors.ts";
import { findOption } from "./flags.ts";

/** Verbs that etcdctl does not have. They take no short form away from one that it has: `p` is `put`, and `ro` is `role`. */
const YIELDING = ["plan", "rollout", "console"];

/** The name that a word stands for: itself, or the only one that begins like it, as `compact` does. */
export function fullName(word: string, names: readonly string[]): string | undefined {
  if (names.includes(word)) return word;
  const begun = names.filter((name) => name.startsWith(word));
  const meant = begun.length > 1 ? begun.filter((name) => !YIELDING.includes(name)) : begun;
  return word !== "" && meant.length === 1 ? meant[0] : undefined;
}

/** The command below `command` that a word stands for. */
export function subCommand(command: Command, word: string): Command | undefined {
  const name = fullName(word, namesBelow(command));
  return command.commands.find((one) => one.name() === name || one.aliases().includes(word));
}

/** Where the first word stands that is no flag and no value of one; -1 if there is none. `names`: the verbs that may come. */
export function verbIndex(command: Command, words: readonly string[], names: readonly string[]): number {
  for (let index = 0; index < words.length && words[index] !== "--"; index++) {
    const word = words[index] ?? "";
    if (!word.startsWith("-")) return index;
    const option = findOption(command, word);
    const next = words[index + 1] ?? "";
    // A verb's own flag may stand before the verb, where nothing is known of it.
    const seemsToHaveValue =
      /^--(?!help$)[^=]+$/.test(word) && !next.startsWith("-") && !names.includes(next);
    if (option === undefined ? seemsToHaveValue : option.required) index++;
  }
  return -1;
}

/** Follows the verbs of a command line down from `program`. `verbs` has their full names, `rest` all other words. */
export function splitVerbs(
  program: Command,
  argv: readonly string[],
): { readonly command: Command; readonly verbs: readonly string[]; readonly rest: readonly string[] } {
  const verbs: string[] = [];
  const rest = [...argv];
  for (let command = program; ; ) {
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

/** Adds a verb that takes just these arguments. Any other number of them is wrong usage, told by `otherwise`. */
export function verbWithArguments(
  parent: Command,
  verb: {
    readonly name: string;
    readonly description: string;
    readonly takes: readonly string[];
    readonly otherwise: string;
  },
): Command {
  const command = parent.command(verb.name).description(verb.description).allowExcessArguments();
  for (const name of verb.takes) command.argument(`[${name}]`);
  return command.hook("preAction", ({ args }) => {
    if (args.length !== verb.takes.length) throw new UsageError(verb.otherwise);
  });
}
