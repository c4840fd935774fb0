import type { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { isIP } from "node:net";
import { connect } from "node:tls";
import { chainOf, lifeOf } from "../../../base/certificate-chain.ts";
import type { CertificateFacts } from "./judge-store.ts";

/** The certificates that these `https://` addresses show, each one once. An address that shows none before the signal is left out. */
export async function shownCertificates(
  urls: readonly string[],
  signal: AbortSignal,
): Promise<CertificateFacts[]> {
  const chains = await Promise.all(
    urls.map(async (url) => (await chainAt(url, signal).catch(() => [])).map((one) => ({ url, one }))),
  );
  return [...Map.groupBy(chains.flat(), ({ one }) => one.fingerprint256).values()].map((places) => ({
    ...lifeOf(places[0]!.one),
    urls: places.map(({ url }) => url),
  }));
}

async function chainAt(url: string, signal: AbortSignal): Promise<readonly X509Certificate[]> {
  const { hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, "");
  // An expired certificate is the one to show. Nothing is sent on this connection.
  const unchecked = { rejectUnauthorized: false, ...(isIP(host) === 0 && { servername: host }) };
  const socket = connect({
    host,
    port: Number(port || 443),
    ALPNProtocols: ["h2", "http/1.1"],
    ...unchecked,
  });
  try {
    await once(socket, "secureConnect", { signal });
    return chainOf(socket);
  } finally {
    socket.on("error", () => undefined).destroy();
  }
}
