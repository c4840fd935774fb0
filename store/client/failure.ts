import type { ServiceError } from "@grpc/grpc-js";
import { errorCode } from "../../base/errors.ts";
import { withoutTlsNoise } from "../../base/net/tls-errors.ts";
import { GRPC_CODE, STORE_ERRORS, type StoreErrorCode } from "../proto/errors.ts";
import type { ClientErrorCode } from "./types.ts";

/** How one try at one endpoint failed. */
export interface Failure {
  readonly code: ClientErrorCode;
  /** The store's words, or the transport's, without the wrapping of the library. */
  readonly detail: string;
  /** False only where the request provably did not leave this process, or was turned away unread: then even a write may be sent again. */
  readonly left: boolean;
  /** Another try, or another endpoint, may succeed. */
  readonly transient: boolean;
  /** The store itself said no: the connection is good. */
  readonly answered: boolean;
  readonly cause: unknown;
}

/** Trouble on the way to the store and back, that no gRPC status tells of; another try may do better. */
export class TransportTrouble extends Error {
  override readonly name = "TransportTrouble";
  /** As in {@link Failure}. */
  readonly left: boolean;

  constructor(message: string, options: { readonly left: boolean; readonly cause?: unknown }) {
    super(message, options);
    this.left = options.left;
  }
}

const CODE_BY_TEXT: ReadonlyMap<string, StoreErrorCode> = new Map(
  Object.entries(STORE_ERRORS).map(([code, [, text]]) => [text, code as StoreErrorCode]),
);

/** What grpc-js says when a call ended before it had a connection to leave by. */
const NOT_SENT = /^(No connection established|Channel closed before call started)/;

/** etcd's words for a request without (good) credentials; it does not always use the status code of its own for them. */
const NOT_AUTHENTICATED = /^etcdserver: (invalid auth token|user name is empty|authentication failed)/;

const PERMISSION_DENIED = "etcdserver: permission denied";

/** Users or roles have changed since the token was given. An older etcd has the second wording. */
const OUTDATED_TOKEN = /^(etcdserver: revision of auth store is old|auth: revision in header is old)/;

/** What grpc-js throws for a call on a connection that was closed while the call was about to begin. */
const SHUT_DOWN = "Channel has been shut down";

/** OpenSSL's words for two common mistakes, and ours. It puts them among addresses and the names of its source files. */
const TLS_PROBLEMS = [
  [
    "alert certificate required",
    "TLS: certificate required; give the client one (store.tls.cert, or --cert) and its key",
  ],
  ["wrong version number", "TLS: wrong version number; the store speaks without TLS at this address"],
] as const;

/** grpc-js passes on only the text of a socket's error. These are the codes that Node gives the same errors. */
const SOCKET_ERRORS: readonly (readonly [RegExp, string])[] = [
  [/altnames/, "ERR_TLS_CERT_ALTNAME_INVALID"],
  [/certificate has expired/, "CERT_HAS_EXPIRED"],
  [/certificate is not yet valid/, "CERT_NOT_YET_VALID"],
  [/unable to (?:verify|get)|self.signed certificate|signature failure/, "UNABLE_TO_GET_ISSUER_CERT_LOCALLY"],
  [/ alert /, "ERR_SSL_SSL/TLS_ALERT_BAD_CERTIFICATE"],
];

/** Node's code for the network or TLS error behind a failure's `cause`. Undefined: it is not known. */
export function socketErrorCode(cause: unknown): string | undefined {
  if (cause instanceof TransportTrouble)
    return cause.cause === undefined ? "ETIMEDOUT" : errorCode(cause.cause);
  if (!isServiceError(cause)) return undefined;
  if (cause.code === GRPC_CODE.deadlineExceeded) return "ETIMEDOUT";
  const { details } = cause;
  return (
    /\b(?:connect|read|write) (E[A-Z]+)\b/.exec(details)?.[1] ??
    SOCKET_ERRORS.find(([text]) => text.test(details))?.[1]
  );
}

/** Reads what a try threw: a gRPC status, or trouble before there was one. Throws anything else on: it is a bug. */
export function failureOf(error: unknown): Failure {
  if (error instanceof TransportTrouble) {
    const { message: detail, left } = error;
    return { code: "Unreachable", detail, left, transient: true, answered: false, cause: error };
  }
  if (error instanceof Error && error.message === SHUT_DOWN) {
    const detail = "the connection was closed";
    return { code: "Unreachable", detail, left: false, transient: true, answered: false, cause: error };
  }
  if (!isServiceError(error)) throw error;
  const detail = readableDetail(error.details);
  return {
    code: codeOf(error, detail),
    detail,
    left: !(error.code === GRPC_CODE.unavailable && NOT_SENT.test(error.details)),
    transient: isTransient(error),
    answered: CODE_BY_TEXT.has(detail),
    cause: error,
  };
}

/** The code of the store's error with these words, if it is one of the table. */
export function storeErrorCode(text: string): StoreErrorCode | undefined {
  return CODE_BY_TEXT.get(text);
}

/** The store's words say that it did not take the credentials of a request, and so did not carry it out. */
export function isNotAuthenticated(detail: string): boolean {
  return NOT_AUTHENTICATED.test(detail) || isTokenOutdated(detail);
}

/** The store's words say that the token is older than the last change of users or roles. */
export function isTokenOutdated(detail: string): boolean {
  return OUTDATED_TOKEN.test(detail);
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && typeof error.code === "number" && "details" in error;
}

function codeOf(error: ServiceError, detail: string): ClientErrorCode {
  // Callers renew a token, or take a "no", by these two codes, whatever name the store's table has for the words.
  if (isNotAuthenticated(detail)) return "Unauthenticated";
  if (detail === PERMISSION_DENIED) return "Rejected";
  const known = CODE_BY_TEXT.get(detail);
  if (known !== undefined) return known;
  switch (error.code) {
    case GRPC_CODE.unavailable:
      return "Unreachable";
    case GRPC_CODE.deadlineExceeded:
      return "DeadlineExceeded";
    case GRPC_CODE.unauthenticated:
      return "Unauthenticated";
    default:
      return "Rejected";
  }
}

function isTransient(error: ServiceError): boolean {
  switch (error.code) {
    case GRPC_CODE.unavailable:
    case GRPC_CODE.deadlineExceeded:
      return true;
    case GRPC_CODE.canceled:
      // Not ours: an aborted signal is looked at before the failure is.
      return true;
    case GRPC_CODE.internal:
      // How grpc-js tells of a stream that a dying server or proxy reset.
      return error.details.startsWith("Received RST_STREAM");
    default:
      return false;
  }
}

/** "No connection established. Last error: connect ECONNREFUSED 127.0.0.1:1. Resolution note: " → the middle part. */
function readableDetail(details: string): string {
  const known = TLS_PROBLEMS.find(([words]) => details.includes(words));
  if (known !== undefined) return known[1];
  const lastError = /Last error: (?:Error: )?(.*?)\.? Resolution note:/s.exec(details)?.[1];
  // The library puts the time into some; a reason that is the same must read the same.
  if (lastError !== undefined) return withoutTlsNoise(lastError.replace(/ \(\d{4}-\d\d-\d\dT[^)]*\)$/, ""));
  if (details.startsWith("Deadline exceeded")) return "no answer in time";
  return details;
}
