import { ZodError } from "zod";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import { CommandFailed, UsageError } from "../../../ctl/errors.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { Problem, ProblemCode } from "../../protocol/api.ts";

/** An expected failure of a request, a feed or an action. The message is shown to the user. */
export class ApiError extends CodedError<ProblemCode> {
  override readonly name = "ApiError";
}

/** Avoids 502, 503 and 504: proxies replace those responses with their own page, or mark the console as down. */
export const STATUS_OF: Readonly<Record<ProblemCode, number>> = {
  login: 401,
  secret: 401,
  refused: 403,
  denied: 403,
  invalid: 400,
  missing: 404,
  conflict: 409,
  busy: 429,
  "store-away": 424,
  failed: 500,
};

/** Converts an error to the body that the page receives. */
export function problemOf(error: unknown): Problem {
  if (error instanceof ApiError) return { code: error.code, message: error.message };
  if (error instanceof ClientError) return storeProblem(error);
  if (error instanceof ZodError) {
    const issues = error.issues.map(({ path, message }) => `${path.join(".") || "the request"}: ${message}`);
    return { code: "invalid", message: issues.join("; ") };
  }
  return { code: error instanceof UsageError ? "invalid" : "failed", message: errorMessage(error) };
}

/** Whether the error is of no expected class and should be logged. */
export function isUnexpected(error: unknown): boolean {
  return ![CodedError, ZodError, UsageError, CommandFailed].some((kind) => error instanceof kind);
}

export function isStoreUnavailable(error: unknown): boolean {
  return (
    error instanceof ClientError &&
    (error.retryable || ["Unreachable", "DeadlineExceeded"].includes(error.code))
  );
}

function storeProblem(error: ClientError): Problem {
  if (isDenied(error))
    return { code: "denied", message: `Your user does not have the required permission. ${error.message}` };
  return { code: isStoreUnavailable(error) ? "store-away" : "failed", message: error.message };
}
