import { X509Certificate } from "node:crypto";
import { lookup, lookupService } from "node:dns/promises";
import { isIP } from "node:net";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import type { TlsSettings } from "../../base/net/tls-settings.ts";

/** As Go does it: the common name is no host, and a wildcard is a whole label. */
const HOST_RULES = { subject: "never", partialWildcards: false } as const;

/** The certificate that the other side of a connection has shown. */
export interface OtherSide {
  readonly certificate: X509Certificate;
  readonly commonName: string | undefined;
  /** Of the certificate, and of the authorities between it and the root. */
  readonly serials: readonly bigint[];
}

/** Undefined: it has shown none. */
export function otherSideOf(socket: TLSSocket): OtherSide | undefined {
  const shown = socket.getPeerCertificate(true);
  if (shown?.raw === undefined) return undefined;
  const chain = new Set<DetailedPeerCertificate>();
  // A root is its own issuer.
  for (let one = shown; one !== undefined && !chain.has(one); one = one.issuerCertificate) chain.add(one);
  // No list revokes a root. Its number often comes again among those that it has signed.
  const revocable = [...chain].filter((one) => one === shown || one.issuerCertificate !== one);
  return {
    certificate: new X509Certificate(shown.raw),
    // Of several, Go takes the last.
    commonName: [shown.subject?.CN].flat().at(-1),
    serials: revocable.map(({ serialNumber }) => BigInt(`0x${serialNumber.replace("-", "")}`)),
  };
}

/** Says why a certificate is refused although an authority has signed it. Undefined: it is welcome. */
export function refusalOf(
  { certificate, commonName, serials }: OtherSide,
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

/** Says why a certificate does not fit the address that its holder connects from. One without hosts fits any (etcd checkCertSAN). */
export async function addressRefusalOf(
  { certificate }: OtherSide,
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
  return `it connects from ${address}, and its certificate is for ${hosts.join(", ")}; behind NAT set --peer-skip-client-san-verification`;
}

function isValidFor(certificate: X509Certificate, host: string): boolean {
  return (
    (isIP(host) === 0 ? certificate.checkHost(host, HOST_RULES) : certificate.checkIP(host)) !== undefined
  );
}
