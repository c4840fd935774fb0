import { type Command, Option } from "commander";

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
