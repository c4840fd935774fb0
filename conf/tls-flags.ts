import { goBoolean, goInteger, goText } from "./store/flag-types.ts";

const YEARS_MAX = 100;

export const text = (doc: string) => goText.default("").describe(doc);
const flag = (doc: string) => goBoolean.default(false).describe(doc);

/** etcd's flags for TLS. They count for the URLs that begin with https://. */
export const TLS_FLAGS = {
  "cert-file": text("Certificate that clients see. Each file of TLS is read again when it changes."),
  "key-file": text("Its private key."),
  "trusted-ca-file": text("Authorities of clients. With it, every client needs a certificate."),
  "client-cert-auth": flag("Every client needs a certificate, and its common name counts as the user."),
  "client-crl-file": text("List of revoked client certificates, in DER or PEM."),
  "client-cert-allowed-cn": text(
    "A client's certificate must have one of these common names. etcd has this only in its config file.",
  ),
  "client-cert-allowed-hostname": text("A client's certificate must be valid for one of these hosts."),
  "auto-tls": flag("Make a self-signed certificate for clients, if none is given."),
  "peer-cert-file": text("Certificate that other members see."),
  "peer-key-file": text("Its private key."),
  "peer-client-cert-file": text(
    "Certificate with which this member dials others. Default: --peer-cert-file.",
  ),
  "peer-client-key-file": text("Its private key."),
  "peer-trusted-ca-file": text("Authorities of members. With it, every member needs a certificate."),
  "peer-client-cert-auth": flag("Every member that dials needs a certificate."),
  "peer-crl-file": text("List of revoked certificates of members, in DER or PEM."),
  "peer-cert-allowed-cn": text("A member's certificate must have one of these common names."),
  "peer-cert-allowed-hostname": text("A member's certificate must be valid for one of these hosts."),
  "peer-skip-client-san-verification": flag(
    "A member may dial from an address that its certificate does not name.",
  ),
  "peer-auto-tls": flag("Make a self-signed certificate for members. It encrypts, but proves nothing."),
  "self-signed-cert-validity": goInteger(0, YEARS_MAX)
    .default(1)
    .describe("Years for which such a certificate is valid."),
  "tls-min-version": goText.default("TLS1.2").describe("TLS1.2 or TLS1.3."),
  "tls-max-version": text("TLS1.2 or TLS1.3. Default: the newest."),
  "cipher-suites": text("Suites of TLS 1.2, by their IANA names. Default: those of Node."),
} as const;

type TlsFlag = keyof typeof TLS_FLAGS;

/** In a config file these flags stand in two sections, under other names (etcd embed/config.go securityConfig). */
export const TLS_SECTIONS: Readonly<Record<string, Readonly<Record<string, TlsFlag | undefined>>>> = {
  "client-transport-security": {
    "cert-file": "cert-file",
    "key-file": "key-file",
    "trusted-ca-file": "trusted-ca-file",
    "client-cert-auth": "client-cert-auth",
    "auto-tls": "auto-tls",
    "allowed-cn": "client-cert-allowed-cn",
    "allowed-hostname": "client-cert-allowed-hostname",
    // etcd dials itself with these, and this store does not.
    "client-cert-file": undefined,
    "client-key-file": undefined,
    "skip-client-san-verification": undefined,
  },
  "peer-transport-security": {
    "cert-file": "peer-cert-file",
    "key-file": "peer-key-file",
    "client-cert-file": "peer-client-cert-file",
    "client-key-file": "peer-client-key-file",
    "trusted-ca-file": "peer-trusted-ca-file",
    "client-cert-auth": "peer-client-cert-auth",
    "auto-tls": "peer-auto-tls",
    "allowed-cn": "peer-cert-allowed-cn",
    "allowed-hostname": "peer-cert-allowed-hostname",
    "skip-client-san-verification": "peer-skip-client-san-verification",
  },
};
