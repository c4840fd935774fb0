/**
 * An expected failure, with a stable `code` for programs. The message says what failed, then the actual and the
 * expected value: "Cannot open WAL segment 3: format version 2, expected 1 or less".
 */
export class CodedError<Code extends string = string> extends Error {
  override readonly name: string = "CodedError";
  readonly code: Code;
  /** The config option or environment variable that is probably wrong, if `code` does not imply it. */
  declare readonly option?: string;

  constructor(
    code: Code,
    message: string,
    options?: { readonly cause?: unknown; readonly option?: string | undefined },
  ) {
    super(message, options);
    this.code = code;
    if (options?.option !== undefined) this.option = options.option;
  }
}

/** The `code` of a Node error ("ENOENT") or a CodedError, if there is one. */
export function errorCode(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** The message of any thrown value. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

function isDiskFull(error: unknown): boolean {
  return errorCode(error) === "ENOSPC" || errorCode(error) === "EDQUOT";
}

/** A `catch` handler for writes that startup can do without. */
export function ignoreDiskFull(error: unknown): undefined {
  if (!isDiskFull(error)) throw error;
}

/** A `catch` handler for reads of state that need not exist. State that is only unreadable must never count as missing. */
export function ignoreMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}

export function isMissing(error: unknown): boolean {
  return errorCode(error) === "ENOENT" || errorCode(error) === "ENOTDIR";
}

/** Returns the result of `action`, or undefined if it throws an error with a code. Other errors propagate. */
export function unlessSystemError<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}

/** Why a file that the user named could not be read, as part of an error message. */
export function fileProblem(error: unknown): string {
  switch (errorCode(error)) {
    case "ENOENT":
      return "no such file";
    case "EISDIR":
      return "it is a directory, expected a file";
    case "ENOTDIR":
      return "a component of the path is not a directory";
    case "EACCES":
      return "permission denied";
    default:
      return errorMessage(error);
  }
}
