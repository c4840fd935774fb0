import type { TLSSocket } from "node:tls";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { isOwnCertificateRejected } from "../../base/net/tls-errors.ts";

const PLAIN = "it does not use TLS; the URL must start with https://";
const UNKNOWN_CA = "its certificate is not signed by a trusted CA";
const DISTRUSTED = "it does not trust the certificate of this member";

/** By OpenSSL error code. */
const REASONS: Readonly<Record<string, string>> = {
  ERR_SSL_WRONG_VERSION_NUMBER: PLAIN,
  ERR_SSL_HTTP_REQUEST: PLAIN,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: PLAIN,
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "it sent no certificate, or has none from a trusted CA",
  ERR_SSL_UNSUPPORTED_PROTOCOL:
    "its TLS version is outside the range of --tls-min-version and --tls-max-version",
  ERR_SSL_NO_SHARED_CIPHER: "it supports none of the allowed cipher suites",
  CERT_HAS_EXPIRED: "its certificate has expired",
  CERT_NOT_YET_VALID: "its certificate is not valid yet; check the clocks of both machines",
  INVALID_PURPOSE:
    "its certificate has the wrong extended key usage; a member needs both serverAuth and clientAuth",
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
