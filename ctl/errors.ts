import { errorMessage } from "../base/errors.ts";
import { ClientError } from "../store/client/client-error.ts";

/** Invalid usage: exit code 2. The message matches etcdctl's where it has one. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** An expected failure, with a message for the user: exit code 1. */
export class CommandFailed extends Error {
  override readonly name = "CommandFailed";
  /** Print the message without the "Error: " prefix, as etcdctl does. */
  readonly isWholeLine: boolean;

  constructor(message: string, { isWholeLine = false }: { readonly isWholeLine?: boolean } = {}) {
    super(message);
    this.isWholeLine = isWholeLine;
  }
}

/** The abort reason after SIGINT or SIGTERM. */
export class Interrupted extends Error {
  override readonly name = "Interrupted";
  readonly signalName: "SIGINT" | "SIGTERM";

  constructor(signalName: "SIGINT" | "SIGTERM") {
    super(`interrupted by ${signalName}`);
    this.signalName = signalName;
  }

  /** The shell's convention: 128 plus the signal number. */
  get exitCode(): number {
    return this.signalName === "SIGINT" ? 130 : 143;
  }
}

/** The text after "Error: ": the server's message as etcdctl prints it, or the reason why there was no response. */
export function printedError(error: unknown): string {
  if (!(error instanceof ClientError)) return errorMessage(error);
  return hasNoResponse(error) ? `context deadline exceeded: ${error.message}` : error.detail;
}

/** Like {@link printedError}, for messages that already name the endpoint. */
export function printedCause(error: ClientError): string {
  return hasNoResponse(error) ? `context deadline exceeded: ${error.detail}` : error.detail;
}

function hasNoResponse(error: ClientError): boolean {
  return error.code === "Unreachable" || error.code === "DeadlineExceeded";
}
