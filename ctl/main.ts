import { CommanderError } from "commander";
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
 * Runs one command line (`["put", "/a", "1"]`). Resolves with the exit code: 0 done, 1 failed, 2 wrong usage. A signal that
 * ended it before it was done ends the process too, so that a shell's loop around it ends as well.
 */
export async function main(argv: readonly string[]): Promise<number> {
  const { code, reason } = await runInProcess(argv);
  if (reason instanceof Interrupted && code === reason.exitCode) process.kill(process.pid, reason.signalName);
  // Process 1 of a container outlives its own signal.
  return code;
}

async function runInProcess(
  argv: readonly string[],
): Promise<{ readonly code: number; readonly reason: unknown }> {
  using io = processIo();
  const code = await run(argv, io);
  return { code, reason: io.signal.reason };
}

/** {@link main} with input and output of the caller's. */
export async function run(argv: readonly string[], io: Io): Promise<number> {
  const program = createProgram(io);
  using session = new Session(program, io);
  try {
    await addVerbs(program, session, argv);
    const { words, execArgs } = arrangeArguments(program, argv);
    session.execArgs = execArgs;
    program.hook("preAction", () => session.loadFormat());
    await program.parseAsync(arrangeHelp(program, words), { from: "user" });
    return session.exitCode;
  } catch (error) {
    return exitCodeOf(error, session);
  }
}

function exitCodeOf(error: unknown, { io, endsWhenStopped }: Session): number {
  // commander has printed what it had to say; help and version end this way too.
  if (error instanceof CommanderError) return error.exitCode === 0 ? DONE : WRONG_USAGE;
  if (io.signal.aborted) {
    const { reason } = io.signal;
    return reason instanceof Interrupted && !endsWhenStopped ? reason.exitCode : DONE;
  }
  const lead = error instanceof CommandFailed && error.isWholeLine ? "" : "Error: ";
  io.err(`${lead}${printedError(error)}\n`);
  return error instanceof UsageError || isBadInput(error) ? WRONG_USAGE : FAILED;
}

/** An endpoint or a limit that makes no sense. */
function isBadInput(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "EINVAL";
}
