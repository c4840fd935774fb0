import type { X509Certificate } from "node:crypto";
import type { Clock } from "../../../base/async/clock.ts";
import { certificateValidity, peerCertificateChain } from "../../../base/net/certificate-chain.ts";
import { dial } from "../../../base/net/dial.ts";
import { serverOf } from "../../../base/net/http-request.ts";
import { clientContext } from "../../../base/net/tls-client.ts";
import type { CertificateFacts } from "./store-health.ts";

/** Long, because a member may log every handshake without a client certificate. */
export const REFRESH_MS = 300_000;
export const RETRY_MS = 30_000;

interface CachedChain {
  readonly chain: readonly X509Certificate[];
  readonly refreshAtMs: number;
}

/** Caches the certificate chains that `https://` URLs present. */
export class CertificateCache {
  readonly #clock: Clock;
  #byUrl = new Map<string, CachedChain>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Lists each certificate once. An unreachable URL keeps its last chain, since expiry may be why it is down. */
  async at(urls: readonly string[], signal: AbortSignal): Promise<CertificateFacts[]> {
    this.#byUrl = new Map(
      await Promise.all(urls.map(async (url) => [url, await this.#fetch(url, signal)] as const)),
    );
    const facts = new Map<string, CertificateFacts>();
    for (const [url, { chain }] of this.#byUrl) {
      for (const one of chain) {
        const others = facts.get(one.fingerprint256)?.urls ?? [];
        facts.set(one.fingerprint256, { ...certificateValidity(one), urls: [...others, url] });
      }
    }
    return [...facts.values()];
  }

  async #fetch(url: string, signal: AbortSignal): Promise<CachedChain> {
    const known = this.#byUrl.get(url);
    const nowMs = this.#clock.monotonicMs();
    if (known !== undefined && nowMs < known.refreshAtMs) return known;
    return chainAt(url, signal).then(
      (chain) => ({ chain, refreshAtMs: nowMs + REFRESH_MS }),
      () => ({ chain: known?.chain ?? [], refreshAtMs: nowMs + RETRY_MS }),
    );
  }
}

async function chainAt(url: string, signal: AbortSignal): Promise<readonly X509Certificate[]> {
  // Skip verification, so that expired certificates show up. No data is sent on this connection.
  const tls = {
    secureContext: clientContext({}),
    rejectUnauthorized: false,
    ALPNProtocols: ["h2", "http/1.1"],
  };
  const socket = await dial(serverOf(new URL(url)), { tls, signal });
  try {
    return peerCertificateChain(socket);
  } finally {
    socket.destroy();
  }
}
