import { X509Certificate } from "node:crypto";
import { lookup, lookupService } from "node:dns/promises";
import { isIP } from "node:net";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { TlsSettings } from "../../base/net/tls-settings.ts";

/** Go's host name rules: the common name is ignored, and a wildcard must be a whole label. */
const HOST_RULES = { subject: "never", partialWildcards: false } as const;

/** The certificate that the remote end presented. */
export interface RemoteCertificate {
  readonly certificate: X509Certificate;
  readonly commonName: string | undefined;
  /** Serial numbers of the certificate and its intermediate CAs. */
  readonly serials: readonly bigint[];
}

/** Undefined if no certificate was presented. */
export function remoteCertificateOf(socket: TLSSocket): RemoteCertificate | undefined {
  const presented = socket.getPeerCertificate(true);
  if (presented?.raw === undefined) return undefined;
  const chain = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (let one = presented; one !== undefined && !chain.has(one); one = one.issuerCertificate) chain.add(one);
  // Skip the root: a CRL can't revoke it, and its serial often recurs among the certificates it issued.
  const revocable = [...chain].filter((one) => one === presented || one.issuerCertificate !== one);
  return {
    certificate: new X509Certificate(presented.raw),
    // If there are several, Go uses the last.
    commonName: [presented.subject?.CN].flat().at(-1),
    serials: revocable.map(({ serialNumber }) => BigInt(`0x${serialNumber.replace("-", "")}`)),
  };
}

/** Checks a CA-signed certificate against the CRL and the allowed names. Returns the reason for a rejection, if any. */
export function refusalOf(
  { certificate, commonName, serials }: RemoteCertificate,
  { allowedNames, allowedHosts }: TlsSettings,
  revoked: ReadonlySet<bigint>,
): string | undefined {
  const serial = serials.find((one) => revoked.has(one));
  if (serial !== undefined) return `certificate serial ${serial.toString(16)} is revoked`;
  if (allowedNames.length > 0 && !allowedNames.includes(commonName ?? ""))
    return `its certificate has the common name "${commonName ?? ""}", expected ${allowedNames.join(" or ")}`;
  if (allowedHosts.length > 0 && !allowedHosts.some((host) => isValidFor(certificate, host)))
    return `its certificate is for ${certificate.subjectAltName ?? "no host"}, expected ${allowedHosts.join(" or ")}`;
  return undefined;
}

/** Checks the SANs against the remote address (etcd checkCertSAN). Passes without SANs. Returns the reason, if any. */
export async function addressRefusalOf(
  { certificate }: RemoteCertificate,
  remote: string,
): Promise<string | undefined> {
  const address = remote.replace(/^::ffff:(?=\d+\.)/, "").replace(/%.*/, "");
  const hosts = (certificate.subjectAltName ?? "")
    .split(", ")
    .filter((name) => /^(?:DNS|IP Address):/.test(name));
  if (hosts.length === 0 || isValidFor(certificate, address)) return undefined;
  const names = hosts.flatMap((host) => /^DNS:(.*)/.exec(host)?.[1] ?? []);
  for (const name of names.filter((one) => !one.startsWith("*"))) {
    const found = await lookup(name, { all: true }).catch(() => []);
    if (found.some((one) => one.address === address)) return undefined;
  }
  const reverse = names.length === 0 ? undefined : await lookupService(address, 0).catch(() => undefined);
  if (reverse !== undefined && isValidFor(certificate, reverse.hostname)) return undefined;
  return `it connects from ${address}, but its certificate is for ${hosts.join(", ")}; if it is behind NAT, set --peer-skip-client-san-verification`;
}

function isValidFor(certificate: X509Certificate, host: string): boolean {
  return (
    (isIP(host) === 0 ? certificate.checkHost(host, HOST_RULES) : certificate.checkIP(host)) !== undefined
  );
}
