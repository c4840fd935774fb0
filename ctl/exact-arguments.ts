import type { Command } from "commander";
import { UsageError } from "./errors.ts";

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
