import type { Command, Option } from "commander";
import { UsageError } from "../errors.ts";
import { parseBoolean } from "../format/go-text.ts";
import { findOption } from "./flags.ts";
import { splitVerbs } from "./verbs.ts";

export interface Arranged {
  /** For commander. */
  readonly words: readonly string[];
  /** What follows `--` on a `watch`: the command to run for each event. */
  readonly execArgs: readonly string[];
}

/**
 * Arranges a command line written for etcdctl for commander. The verbs come first, with their full names. `--flag=true` and
 * `--flag=false` become the flag, or its opposite. Several `--endpoints` become one. Throws UsageError.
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
    // In one word, so that a value which looks like a global flag is not taken for one.
    else words.push(`${option.long}=${value}`);
  }
  if (endpoints.length > 0) words.splice(verbs.length, 0, `--endpoints=${endpoints.join(",")}`);
  if (command.name() !== "watch") return { words: [...words, ...left], execArgs: [] };
  if (left.length === 1)
    throw new UsageError("bad number of arguments (found separator --, but no commands)");
  return { words, execArgs: left.slice(1) };
}

/** What is said last of a flag holds. */
function withBoolean(
  words: readonly string[],
  { command, option, isOn }: { readonly command: Command; readonly option: Option; readonly isOn: boolean },
): string[] {
  const others = words.filter((word) => word !== option.long && word !== option.short);
  if (isOn) return [...others, `--${option.name()}`];
  const opposite = `--no-${option.name()}`;
  return findOption(command, opposite)?.negate ? [...others, opposite] : others;
}

function readFlag(flag: string, value: string): boolean {
  try {
    return parseBoolean(value);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`invalid argument ${JSON.stringify(value)} for "${flag}" flag: ${error.message}`);
  }
}
