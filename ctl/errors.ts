import { constants } from "node:os";
import { errorMessage } from "../base/errors.ts";
import { ClientError } from "../store/client/client-error.ts";

/** The command was called wrongly: exit code 2. The message is etcdctl's where it has one. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** The command did not do what it was asked for, and says why: exit code 1. */
export class CommandFailed extends Error {
  override readonly name = "CommandFailed";
  /** etcdctl prints no "Error: " before it. */
  readonly isWholeLine: boolean;

  constructor(message: string, { isWholeLine = false }: { readonly isWholeLine?: boolean } = {}) {
    super(message);
    this.isWholeLine = isWholeLine;
  }
}

/** Why a command ends before it is done: a person pressed Ctrl-C, or a supervisor sent SIGTERM. */
export class Interrupted extends Error {
  override readonly name = "Interrupted";
  readonly signalName: "SIGINT" | "SIGTERM";

  constructor(signalName: "SIGINT" | "SIGTERM") {
    super(`interrupted by ${signalName}`);
    this.signalName = signalName;
  }

  /** What a shell shows for a command that a signal ended: 130 after Ctrl-C, 143 after SIGTERM. */
  get exitCode(): number {
    return 128 + constants.signals[this.signalName];
  }
}

/** What follows "Error: ": the store's own words, as etcdctl prints them; where there was no answer, why not. */
export function printedError(error: unknown): string {
  if (!(error instanceof ClientError)) return errorMessage(error);
  return isWithoutAnswer(error) ? `context deadline exceeded: ${error.message}` : error.detail;
}

/** {@link printedError} where the endpoint that was asked is named already. */
export function printedCause(error: ClientError): string {
  return isWithoutAnswer(error) ? `context deadline exceeded: ${error.detail}` : error.detail;
}

function isWithoutAnswer(error: ClientError): boolean {
  return error.code === "Unreachable" || error.code === "DeadlineExceeded";
}
