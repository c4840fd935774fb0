import type { TLSSocket } from "node:tls";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { isOwnCertificateRejected } from "../../base/net/tls-errors.ts";

const PLAIN = "it speaks without TLS; its URL must begin with https://";
const UNKNOWN_CA = "no trusted authority has signed its certificate";
const DISTRUSTED = "it does not trust the certificate of this member";

/** By OpenSSL error code. */
const REASONS: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: PLAIN,
  ERR_SSL_HTTP_REQUEST: PLAIN,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: PLAIN,
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    "it has shown no certificate, or has none from a trusted authority",
  ERR_SSL_UNSUPPORTED_PROTOCOL: "its version of TLS is outside --tls-min-version and --tls-max-version",
  ERR_SSL_NO_SHARED_CIPHER: "it has none of the cipher suites",
  CERT_HAS_EXPIRED: "its certificate has expired",
  CERT_NOT_YET_VALID: "its certificate is not valid yet; compare the clocks",
  INVALID_PURPOSE:
    "its certificate is not meant for this; a member needs the usages serverAuth and clientAuth",
  CERT_SIGNATURE_FAILURE: UNKNOWN_CA,
  DEPTH_ZERO_SELF_SIGNED_CERT: UNKNOWN_CA,
  SELF_SIGNED_CERT_IN_CHAIN: UNKNOWN_CA,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_CA,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_CA,
};

/** Explains a handshake failure in a clause. `kind` is a short code. Undefined if the peer just disconnected. */
export function tlsFailureText(
  error: unknown,
  socket: Partial<Pick<TLSSocket, "authorizationError">> = {},
): { readonly kind: string; readonly reason: string } | undefined {
  // Node reports a bad certificate as ECONNRESET, and leaves the real code on the socket.
  const kind = String(socket.authorizationError ?? errorCode(error) ?? "other");
  if (kind === "ECONNRESET") return undefined;
  const known = isOwnCertificateRejected(kind) ? DISTRUSTED : REASONS[kind];
  const fallback = error instanceof Error && "reason" in error ? String(error.reason) : errorMessage(error);
  return {
    kind,
    reason: known ?? (socket.authorizationError && errorCode(error) === "ECONNRESET" ? kind : fallback),
  };
}
