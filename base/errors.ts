/**
 * An expected failure: a stable `code` for programs, and a message for people that starts with what failed and gives
 * the expected and the actual value ("Cannot open WAL segment 3: format version 2, expected 1 or less").
 */
export class CodedError<Code extends string = string> extends Error {
  override readonly name: string = "CodedError";
  readonly code: Code;
  /** The config option or environment variable that is most likely wrong, where `code` does not tell. */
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

/** The `code` of an error thrown by Node ("ENOENT", "EADDRINUSE") or by us; undefined when it has none. */
export function errorCode(error: unknown): string | undefined {
  if (typeof error !== "object" || error === null || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}

/** The message of anything thrown, for a sentence that names the cause. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Has the disk, or the user's quota on it, no room left? */
export function isDiskFull(error: unknown): boolean {
  return errorCode(error) === "ENOSPC" || errorCode(error) === "EDQUOT";
}

/** For `catch`, where a start goes on without what it could not write. */
export function ignoreDiskFull(error: unknown): undefined {
  if (!isDiskFull(error)) throw error;
}

/** Returns the result of `action`, or undefined if it throws an error with a code. Any other error is a bug, and passes. */
export function unlessSystemError<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}

/** Why a file that a person named could not be read, as a clause. */
export function fileProblem(error: unknown): string {
  switch (errorCode(error)) {
    case "ENOENT":
      return "there is no such file";
    case "EISDIR":
      return "it is a folder, expected a file";
    case "ENOTDIR":
      return "a part of its path is a file, expected a folder";
    case "EACCES":
      return "this user may not read it";
    default:
      return errorMessage(error);
  }
}
