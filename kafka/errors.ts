import { errorCode, errorMessage } from "../base/errors.ts";
import { isTlsMisconfigured, withoutTlsNoise } from "../base/net/tls-errors.ts";
import type { TlsFileProblem } from "../base/net/tls-files.ts";
import { DeliveryError } from "./delivery-error.ts";
import { outcomeOf } from "./error-codes.ts";
import type { PartitionResult } from "./protocol/produce.ts";

/** A broker's error message can list thousands of records. */
const DETAIL_CHARACTERS_MAX = 300;

/** Converts the error code of a response. The message starts with `what`. */
export function protocolError(
  code: number,
  what: string,
  { errorMessage: message, recordErrors, ...broker }: Partial<PartitionResult> = {},
): DeliveryError {
  const { name, remedy, hint, problemCode, mayBeWritten = false } = outcomeOf(code, broker);
  const sentence = (detail = "") => {
    const isHintNeeded = detail === "" || remedy === "wait";
    const why = [detail.slice(0, DETAIL_CHARACTERS_MAX), isHintNeeded && hint].filter(Boolean).join("; ");
    return `${what}: ${name}${why === "" ? "" : ` (${why})`}`;
  };
  const [firstDetail] = recordErrors?.values() ?? [];
  return new DeliveryError(name, sentence(firstDetail || message), {
    remedy: remedy === "done" ? "retry" : remedy,
    isTopicStale: remedy !== "dead-letter" && remedy !== "rewrite",
    mayBeWritten,
    problemCode,
    refusedLines: new Map(
      remedy === "dead-letter"
        ? recordErrors?.entries().map(([line, detail]) => [line, sentence(detail)] as const)
        : [],
    ),
  });
}

export function loginError(why: string, option?: string): DeliveryError {
  return new DeliveryError("SASL_AUTHENTICATION_FAILED", `SASL authentication failed (sink.sasl): ${why}`, {
    remedy: "wait",
    option,
  });
}

export function isConnectionReset(error: unknown): boolean {
  return errorCode(error) === "ECONNRESET" || errorCode(error) === "EPIPE";
}

/**
 * The error for a broker that was unreachable or did not respond. The retry uses fresh metadata and a new connection. A
 * certificate, SASL, API version or cluster id error needs an operator.
 */
export function connectionError(
  what: string,
  cause: unknown,
  { mayBeWritten = true }: { readonly mayBeWritten?: boolean } = {},
): DeliveryError {
  const root = rootCause(cause);
  const code = errorCode(root) ?? "NETWORK_EXCEPTION";
  const isTls = isTlsMisconfigured(code);
  const needsOperator = isTls || (root instanceof DeliveryError && root.remedy === "wait");
  return new DeliveryError(
    code,
    `${what}: ${withoutTlsNoise(errorMessage(root)).trim()}${isTls ? " (see sink.tls)" : ""}`,
    {
      remedy: needsOperator ? "wait" : "retry",
      isTopicStale: true,
      mayBeWritten,
      problemCode: isTls || /^ERR_(?:SSL|TLS)_/.test(code) ? "kafka-tls-failed" : undefined,
      cause,
    },
  );
}

/** The error for an unreadable or invalid PEM file. It names the option and the path. */
export function tlsFileError({ name, path, cause }: TlsFileProblem): DeliveryError {
  const message = `Cannot read sink.tls.${name} ${path}: ${errorMessage(cause)}`;
  return new DeliveryError("ETLSFILE", message, { remedy: "wait", cause });
}

/** Unwraps errors: Node aggregates those of a host with several addresses, and kafkajs wraps every error. */
export function rootCause(error: unknown): unknown {
  let root = error;
  for (;;) {
    if (root instanceof DeliveryError) return root;
    if (root instanceof AggregateError && root.errors.length > 0) root = root.errors[0];
    else if (root instanceof Error && root.cause !== undefined) root = root.cause;
    else return root;
  }
}
