import { CodedError, fileProblem } from "../../../base/errors.ts";

/** Wraps an I/O error (not corruption) with the path and kind of the file, which the system error lacks. */
export function readError(
  what: "checkpoints" | "loss records",
  path: string,
  error: unknown,
): CodedError<string> {
  if (error instanceof CodedError) return error;
  return new CodedError("EUNREADABLE", `Cannot read ${what} ${path}: ${fileProblem(error)}`, {
    cause: error,
  });
}
