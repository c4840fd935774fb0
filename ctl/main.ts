import { CommanderError } from "commander";
import { watchFlags } from "../base/flag-rules.ts";
import { arrangeArguments } from "./cli/arguments.ts";
import { arrangeHelp } from "./cli/help.ts";
import { type Io, processIo } from "./cli/io.ts";
import { Session } from "./cli/session.ts";
import { CommandFailed, Interrupted, printedError, UsageError } from "./errors.ts";
import { addVerbs, createProgram } from "./program.ts";

const DONE = 0;
const FAILED = 1;
const WRONG_USAGE = 2;

/**
 * Runs one command line (`["put", "/a", "1"]`) and returns the exit code: 0 success, 1 failure, 2 usage error. If a
 * signal interrupted the command, it's raised again, so that a surrounding shell loop stops too.
 */
export async function main(argv: readonly string[]): Promise<number> {
  const { code, reason } = await runInProcess(argv);
  if (reason instanceof Interrupted && code === reason.exitCode) process.kill(process.pid, reason.signalName);
  // PID 1 in a container survives that signal.
  return code;
}

async function runInProcess(
  argv: readonly string[],
): Promise<{ readonly code: number; readonly reason: unknown }> {
  using io = processIo();
  const code = await run(argv, io);
  return { code, reason: io.signal.reason };
}

/** Like {@link main}, with the caller's I/O. */
export async function run(argv: readonly string[], io: Io): Promise<number> {
  const program = createProgram(io);
  using session = new Session(program, io);
  try {
    await addVerbs(program, session, argv);
    const { words, execArgs } = arrangeArguments(program, argv);
    session.execArgs = execArgs;
    watchFlags(program, ({ message, isLenient }) => {
      if (!isLenient) throw new UsageError(message);
      io.err(`Warning: ${message}\n`);
    });
    program.hook("preAction", () => session.loadFormat());
    await program.parseAsync(arrangeHelp(program, words), { from: "user" });
    return session.exitCode;
  } catch (error) {
    return exitCodeOf(error, session);
  }
}

function exitCodeOf(error: unknown, { io, runsUntilStopped: endsWhenStopped }: Session): number {
  // commander has already printed its message. It also throws after printing the help or the version.
  if (error instanceof CommanderError) return error.exitCode === 0 ? DONE : WRONG_USAGE;
  if (io.signal.aborted) {
    const { reason } = io.signal;
    return reason instanceof Interrupted && !endsWhenStopped ? reason.exitCode : DONE;
  }
  const lead = error instanceof CommandFailed && error.isWholeLine ? "" : "Error: ";
  io.err(`${lead}${printedError(error)}\n`);
  return error instanceof UsageError || isBadInput(error) ? WRONG_USAGE : FAILED;
}

/** An invalid endpoint or limit. */
function isBadInput(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EINVAL";
}
