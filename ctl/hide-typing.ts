import { CommandFailed } from "./errors.ts";

/**
 * Turns the terminal's echo off, until the result is disposed of. Undefined: the input is no terminal. Throws CommandFailed.
 * Node's raw mode would also turn off the editing of the line, and Ctrl-C.
 */
export function hideTyping(): Disposable | undefined {
  if (!process.getBuiltinModule("node:tty").isatty(0)) return undefined;
  const problem = stty("-echo");
  if (problem !== undefined)
    throw new CommandFailed(`cannot hide the password while it is typed: ${problem}`);
  // If this fails, Node restores the terminal when the process ends.
  return { [Symbol.dispose]: () => void stty("echo") };
}

/** Returns what went wrong. */
function stty(setting: string): string | undefined {
  const { spawnSync } = process.getBuiltinModule("node:child_process");
  const { error, status } = spawnSync("stty", [setting], { stdio: ["inherit", "ignore", "ignore"] });
  return error?.message ?? (status === 0 ? undefined : `stty ended with ${status}`);
}
