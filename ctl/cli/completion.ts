import type { Command } from "commander";
import { SCRIPTS } from "../completion/scripts.ts";
import { FORMATS } from "../format/format.ts";
import { findOption, optionsOf } from "./flags.ts";
import { splitVerbs } from "./verbs.ts";

export interface Offer {
  readonly word: string;
  readonly description: string;
}

/** The flags that have a few values to choose from. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  "--write-out": FORMATS,
  "--consistency": ["l", "s"],
  "--load": ["small", "medium", "large", "xLarge"],
  "--order": ["ASCEND", "DESCEND"],
  "--sort-by": ["CREATE", "KEY", "MODIFY", "VALUE", "VERSION"],
};

/** What the last of the words may become. The store is not asked. */
export function offersFor(program: Command, words: readonly string[]): readonly Offer[] {
  const begun = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  if (before.includes("--")) return [];
  const { command } = splitVerbs(program, before);
  return allOffers(command, { previous: before.at(-1) ?? "", begun }).filter(({ word }) =>
    word.startsWith(begun),
  );
}

function allOffers(
  command: Command,
  { previous, begun }: { readonly previous: string; readonly begun: string },
): Offer[] {
  const plain = (word: string) => ({ word, description: "" });
  const valuesOf = (flag: string) => VALUES[findOption(command, flag)?.long ?? ""] ?? [];
  if (findOption(command, previous)?.required) return valuesOf(previous).map(plain);
  const flag = /^(-[^=]+)=/.exec(begun)?.[1];
  if (flag !== undefined) return valuesOf(flag).map((value) => plain(`${flag}=${value}`));
  if (begun.startsWith("-")) {
    const shown = optionsOf(command).filter(({ hidden }) => !hidden);
    return shown.map(({ long = "", description }) => ({ word: long, description }));
  }
  if (command.name() === "completion") return Object.keys(SCRIPTS).map(plain);
  return command.commands.map((one) => ({ word: one.name(), description: one.description() }));
}
