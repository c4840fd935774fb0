import { X509Certificate } from "node:crypto";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";

const CHAIN_MAX = 8;

/** The peer's certificate, followed by its issuers. */
export function peerCertificateChain(socket: TLSSocket): readonly X509Certificate[] {
  const chain = new Set<DetailedPeerCertificate>();
  // A root certificate is its own issuer.
  for (
    let at = socket.getPeerCertificate(true);
    at?.raw !== undefined && !chain.has(at) && chain.size < CHAIN_MAX;
    at = at.issuerCertificate
  )
    chain.add(at);
  return [...chain].map(({ raw }) => new X509Certificate(raw));
}

/** The certificate's name and validity period. */
export function certificateValidity(certificate: X509Certificate) {
  return {
    name: certificate.subject?.split("\n").at(-1) ?? "without a subject",
    fromMs: certificate.validFromDate.getTime(),
    toMs: certificate.validToDate.getTime(),
  };
}
