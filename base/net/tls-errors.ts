// Classifies the errors of Node's TLS by their codes.

/** Node's "X509 certificate error codes" that a client can get without CRLs. */
const VERIFY_CODES: ReadonlySet<string> = new Set([
  "CERT_CHAIN_TOO_LONG",
  "CERT_HAS_EXPIRED",
  "CERT_NOT_YET_VALID",
  "CERT_REJECTED",
  "CERT_SIGNATURE_FAILURE",
  "CERT_UNTRUSTED",
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "ERROR_IN_CERT_NOT_AFTER_FIELD",
  "ERROR_IN_CERT_NOT_BEFORE_FIELD",
  "ERR_TLS_CERT_ALTNAME_INVALID",
  "INVALID_CA",
  "INVALID_PURPOSE",
  "PATH_LENGTH_EXCEEDED",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY",
  "UNABLE_TO_DECRYPT_CERT_SIGNATURE",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  // All that Node has no name for: a weak key or digest, a name constraint, an unknown critical extension.
  "UNSPECIFIED",
]);

/** The alerts with which a peer rejects our certificate (RFC 8446 §6.2). */
const CERTIFICATE_ALERTS: readonly unknown[] = [
  "BAD_CERTIFICATE",
  "CERTIFICATE_EXPIRED",
  "CERTIFICATE_REQUIRED",
  "CERTIFICATE_REVOKED",
  "CERTIFICATE_UNKNOWN",
  "UNKNOWN_CA",
  "UNSUPPORTED_CERTIFICATE",
];
/** No protocol version or cipher suite in common. In TLS 1.2, OpenSSL also sends handshake_failure for a missing certificate. */
const NEGOTIATION_ALERTS: readonly unknown[] = [
  "HANDSHAKE_FAILURE",
  "INSUFFICIENT_SECURITY",
  "PROTOCOL_VERSION",
];

/** A retry won't help until somebody changes a certificate or a TLS setting. */
export function isTlsMisconfigured(code: string): boolean {
  return (
    VERIFY_CODES.has(code) || isOwnCertificateRejected(code) || NEGOTIATION_ALERTS.includes(alertOf(code))
  );
}

/** The server's certificate has not passed our verification. */
export function isVerifyError(code: string): boolean {
  return VERIFY_CODES.has(code);
}

export function isOwnCertificateRejected(code: string): boolean {
  return CERTIFICATE_ALERTS.includes(alertOf(code));
}

/** Removes OpenSSL's thread id and source location from a message, and Node's hint at a flag that has no effect here. */
export function withoutTlsNoise(message: string): string {
  return message
    .replace(/[0-9A-F]+:error:[0-9A-F]+:SSL routines:[^:]*:([^:]+):.*/s, "$1")
    .replace(/; if the root CA is installed locally.*/s, "");
}

/** Node derives the code from OpenSSL's text, whose prefix varies: SSLV3_ALERT in OpenSSL 3.0 is SSL/TLS_ALERT in 3.5. */
function alertOf(code: string): string | undefined {
  return /^ERR_SSL_.+_ALERT_(\w+)$/.exec(code)?.[1];
}
