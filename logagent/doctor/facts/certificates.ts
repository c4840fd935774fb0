import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { isIP } from "node:net";
import { connect, type DetailedPeerCertificate, type TLSSocket } from "node:tls";
import { type HostPort, hostPortText } from "../../../base/host-port.ts";
import type { TlsFiles } from "../../../base/tls-files.ts";
import type { Abortable } from "../../../base/until-aborted.ts";
import type { Peer } from "../judge/connections.ts";
import type { CertificateFacts } from "../judge/time.ts";
import { command } from "../judge/words.ts";

const CHAIN_MAX = 8;

export function certificateFacts(
  certificate: X509Certificate,
  place: Pick<CertificateFacts, "where" | "shownBy">,
): CertificateFacts {
  const name = certificate.subject?.split("\n").at(-1) ?? "without a subject";
  return {
    ...place,
    name,
    fromMs: certificate.validFromDate.getTime(),
    toMs: certificate.validToDate.getTime(),
  };
}

/** The certificate of a server, and those of its authorities. Rejects if the connection fails. */
export async function serverCertificates(
  server: {
    readonly where: string;
    readonly address: Peer["address"];
    readonly serverName?: string | undefined;
  },
  { files, signal }: Abortable & { readonly files: TlsFiles },
): Promise<readonly CertificateFacts[]> {
  const { where, address, serverName = "host" in address ? address.host : "" } = server;
  const socket = connect({ ...address, ...files, ...(isIP(serverName) === 0 && { servername: serverName }) });
  try {
    await once(socket, "secureConnect", { signal });
    return chainOf(socket).map((certificate) =>
      certificateFacts(certificate, { where, shownBy: showing(address) }),
    );
  } finally {
    socket.on("error", () => undefined).destroy();
  }
}

function chainOf(socket: TLSSocket): readonly X509Certificate[] {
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

function showing(address: HostPort | { readonly path: string }): string {
  const to = "path" in address ? ["-unix", address.path] : ["-connect", hostPortText(address)];
  return `${command("openssl", "s_client", "-showcerts", ...to)} < /dev/null`;
}
