import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";

const CHAIN_MAX = 8;

/** The certificate of the other side, and those of its authorities. */
export function chainOf(socket: TLSSocket): readonly X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  // The last one is its own issuer.
  for (
    let at = socket.getPeerCertificate(true);
    at?.raw !== undefined && !chain.has(at) && chain.size < CHAIN_MAX;
    at = at.issuerCertificate
  )
    chain.add(at);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}

/** Its name, and from when to when it is valid. */
export function lifeOf(certificate: X509Certificate) {
  return {
    name: certificate.subject?.split("\n").at(-1) ?? "without a subject",
    fromMs: certificate.validFromDate.getTime(),
    toMs: certificate.validToDate.getTime(),
  };
}
