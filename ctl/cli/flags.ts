import { type Command, InvalidArgumentError, Option } from "commander";
import { UsageError } from "../errors.ts";
import { parseCount, parseInt64 } from "../format/go-text.ts";

export const DEFAULT_PREFIX = "/logagent";

/** Lets `--flag=false` turn off each flag that the command has so far: it is arranged into a hidden `--no-flag`. */
export function addOpposites(command: Command): void {
  for (const option of command.options.filter((one) => one.isBoolean())) {
    command.addOption(new Option(option.long?.replace("--", "--no-") ?? "").hideHelp());
  }
}

/** A flag of its own whose name begins with `--no-`. commander would take it for the opposite of another one. */
export function flagWithNo(name: `--no-${string}`, description: string): Option {
  const option = new Option(name, description).default(false);
  option.negate = false;
  return option;
}

/** The options that may follow a command: its own, and those of the commands above it. */
export function optionsOf(command: Command): readonly Option[] {
  return [...command.options, ...(command.parent === null ? [] : optionsOf(command.parent))];
}

/** `flag`: `--write-out` or `-w`. */
export function findOption(command: Command, flag: string): Option | undefined {
  return optionsOf(command).find(({ long, short }) => flag === long || flag === short);
}

/** Reads the number of an option; what is wrong with it is told together with the option's name. */
export function countOption(text: string): number {
  try {
    // Go's flags also take 0x10, 0o20 and 0b10000.
    return parseCount(/^0(x[\da-f]+|o[0-7]+|b[01]+)$/i.test(text) ? BigInt(text).toString() : text);
  } catch (error) {
    throw error instanceof UsageError ? new InvalidArgumentError(error.message) : error;
  }
}

/** `--prefix` of the verbs that are about a fleet. Its value has no slash at its end. */
export function addPrefixOption(command: Command): Command {
  const withoutSlash = (key: string) => key.replace(/\/+$/, "");
  return command.option("--prefix <key>", "where the agents' keys are", withoutSlash, DEFAULT_PREFIX);
}

/** A lease id in hexadecimal. Throws UsageError in etcdctl's words, which start with `what`. */
export function parseLeaseId(text: string, what: "bad lease ID" | "bad lease ID arg"): bigint {
  try {
    return parseInt64(text, 16);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`${what} (${error.message}), expecting ID in Hex`);
  }
}
