import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { TlsSettings } from "../../base/net/tls-settings.ts";
import { NodeTlsAcceptor } from "./acceptor.ts";
import { CredentialFiles } from "./credentials.ts";
import { tlsDialer } from "./dialer.ts";
import { Revocations } from "./revocations.ts";
import { ensureSelfSigned } from "./self-signed.ts";
import type { TlsAcceptor, TlsDialer } from "./types.ts";

/** TLS for either client or peer connections. */
export interface TlsProvider {
  readonly dialer: TlsDialer;
  /** Creates the acceptor for one listener, which must close it. `protocols` are for ALPN. */
  acceptor(protocols: readonly string[]): TlsAcceptor;
}

/** Loads the files eagerly, so that a bad one fails startup. Throws CodedError ETLS. */
export async function openTlsProvider(
  settings: TlsSettings,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<TlsProvider> {
  await ensureSelfSigned(settings, clock.wallMs());
  const files = await CredentialFiles.open(settings, { clock, logger });
  const revocations = new Revocations(files);
  return {
    dialer: tlsDialer(files, revocations),
    acceptor: (protocols) => new NodeTlsAcceptor({ files, revocations, protocols, clock, logger }),
  };
}
