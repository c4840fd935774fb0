import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { TlsFileProblem } from "../../../base/tls-files.ts";
import { DeliveryError } from "../destination.ts";
import { outcomeOf, SILENCES } from "./outcomes.ts";
import type { PartitionResult } from "./protocol/produce.ts";

/** A broker's text may list thousands of records. */
const DETAIL_CHARACTERS_MAX = 300;

/** The error for a code in an answer. Its message starts with `what` failed. */
export function protocolError(
  code: number,
  what: string,
  { errorMessage: message, recordErrors, ...broker }: Partial<PartitionResult> = {},
): DeliveryError {
  const { name, remedy, hint, mayBeWritten = false } = outcomeOf(code, broker);
  const sentence = (detail = "") => {
    const isHintNeeded = detail === "" || remedy === "wait";
    const why = [detail.slice(0, DETAIL_CHARACTERS_MAX), isHintNeeded && hint].filter(Boolean).join("; ");
    return `${what}: ${name}${why === "" ? "" : ` (${why})`}`;
  };
  const [firstDetail] = recordErrors?.values() ?? [];
  return new DeliveryError(name, sentence(firstDetail || message), {
    remedy: remedy === "done" ? "again" : remedy,
    isTopicStale: remedy !== "set-aside" && remedy !== "rewrite",
    mayBeWritten,
    refusedLines: new Map(
      remedy === "set-aside"
        ? recordErrors?.entries().map(([line, detail]) => [line, sentence(detail)] as const)
        : [],
    ),
  });
}

export function loginError(why: string): DeliveryError {
  return new DeliveryError("SASL_AUTHENTICATION_FAILED", `the SASL login failed (sink.sasl): ${why}`, {
    remedy: "wait",
  });
}

/** Has the other side ended the connection? */
export function isCutOff(error: unknown): boolean {
  return errorCode(error) === "ECONNRESET" || errorCode(error) === "EPIPE";
}

/**
 * What a certificate, ours or the broker's, is refused for, which a person must mend: codes of Node's TLS (X.509 certificate
 * error codes) and of OpenSSL for the alerts of the other side.
 */
const CERTIFICATE_PROBLEMS: ReadonlySet<string> = new Set([
  "CERT_HAS_EXPIRED",
  "CERT_NOT_YET_VALID",
  "CERT_REJECTED",
  "CERT_REVOKED",
  "CERT_UNTRUSTED",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE",
  "ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED",
  "ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN",
  "ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED",
  "ERR_SSL_TLSV1_ALERT_UNKNOWN_CA",
  "ERR_TLS_CERT_ALTNAME_INVALID",
  "INVALID_CA",
  "INVALID_PURPOSE",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);

/** A broker could not be reached, or did not answer. */
export function connectionError(
  what: string,
  cause: unknown,
  { mayBeWritten = true }: { readonly mayBeWritten?: boolean } = {},
): DeliveryError {
  const root = rootCause(cause);
  const code = errorCode(root) ?? "NETWORK_EXCEPTION";
  const isCertificate = CERTIFICATE_PROBLEMS.has(code);
  const needsPerson = isCertificate || (root instanceof DeliveryError && root.remedy === "wait");
  return new DeliveryError(
    code,
    `${what}: ${errorMessage(root).trim()}${isCertificate ? " (see sink.tls)" : ""}`,
    {
      remedy: SILENCES[needsPerson ? "connection not acceptable" : "connection failed"],
      isTopicStale: true,
      mayBeWritten,
      problemCode: isCertificate || /^ERR_(?:SSL|TLS)_/.test(code) ? "kafka-tls-failed" : undefined,
      cause,
    },
  );
}

/** One of the PEM files of the options cannot be read, or is of no use: DeliveryError "ETLSFILE", which names option and file. */
export function tlsFileError({ name, path, cause }: TlsFileProblem): DeliveryError {
  const message = `Cannot read sink.tls.${name} ${path}: ${errorMessage(cause)}`;
  return new DeliveryError("ETLSFILE", message, { remedy: "wait", cause });
}

/** Node wraps the errors of a name with several addresses, and kafkajs wraps all. */
export function rootCause(error: unknown): unknown {
  let root = error;
  for (;;) {
    if (root instanceof DeliveryError) return root;
    if (root instanceof AggregateError && root.errors.length > 0) root = root.errors[0];
    else if (root instanceof Error && root.cause !== undefined) root = root.cause;
    else return root;
  }
}
