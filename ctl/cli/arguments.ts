import type { Command, Option } from "commander";
import { UsageError } from "../errors.ts";
import { parseBoolean } from "../format/go-text.ts";
import { findOption } from "./flags.ts";
import { splitVerbs } from "./verbs.ts";

export interface Arranged {
  /** The arguments to pass to commander. */
  readonly words: readonly string[];
  /** The arguments after `--` in `watch`: a command to run for each event. */
  readonly execArgs: readonly string[];
}

/**
 * Rewrites an etcdctl command line into the form that commander expects. Verbs come first, unabbreviated. `--flag=true`
 * and `--flag=false` become the flag or its negation. Repeated `--endpoints` are joined. Throws UsageError.
 */
export function arrangeArguments(program: Command, argv: readonly string[]): Arranged {
  const { command, verbs, rest } = splitVerbs(program, argv);
  const left = [...rest];
  let words = [...verbs];
  const endpoints: string[] = [];
  while (left.length > 0 && left[0] !== "--") {
    const word = left.shift() ?? "";
    const [, flag = word, attached] = /^(--[a-z-]+|-[a-z])=(.*)$/s.exec(word) ?? [];
    const option = findOption(command, flag);
    const value = attached ?? (option?.required ? left.shift() : undefined);
    if (option === undefined || value === undefined) words.push(word);
    else if (option.isBoolean()) words = withBoolean(words, { command, option, isOn: readFlag(flag, value) });
    else if (option.long === "--endpoints") endpoints.push(value);
    // Joined with "=", so that a value that looks like a global flag isn't parsed as one.
    else words.push(`${option.long}=${value}`);
  }
  if (endpoints.length > 0) words.splice(verbs.length, 0, `--endpoints=${endpoints.join(",")}`);
  if (command.name() !== "watch") return { words: [...words, ...left], execArgs: [] };
  if (left.length === 1)
    throw new UsageError("bad number of arguments (found separator --, but no commands)");
  return { words, execArgs: left.slice(1) };
}

/** The last occurrence of a flag wins. */
function withBoolean(
  words: readonly string[],
  { command, option, isOn }: { readonly command: Command; readonly option: Option; readonly isOn: boolean },
): string[] {
  const others = words.filter((word) => word !== option.long && word !== option.short);
  if (isOn) return [...others, `--${option.name()}`];
  const negation = `--no-${option.name()}`;
  return findOption(command, negation)?.negate ? [...others, negation] : others;
}

function readFlag(flag: string, value: string): boolean {
  try {
    return parseBoolean(value);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`invalid argument ${JSON.stringify(value)} for "${flag}" flag: ${error.message}`);
  }
}
