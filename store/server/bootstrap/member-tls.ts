import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { TlsSettings } from "../../../base/net/tls-settings.ts";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import type { TlsProvider } from "../../tls/provider.ts";

/** A side without TLS is undefined. */
export interface MemberTls {
  readonly client: TlsProvider | undefined;
  readonly peer: TlsProvider | undefined;
}

/** Loads the TLS code only if TLS is configured. Throws CodedError ETLS. */
export async function openMemberTls(options: {
  readonly settings: StoreSettings;
  readonly clock: Clock;
  readonly logger: Logger;
}): Promise<MemberTls> {
  const { settings, clock, logger } = options;
  const open = async (tls: TlsSettings | undefined, side: keyof MemberTls) =>
    tls &&
    (await import("../../tls/provider.ts")).openTlsProvider(tls, { clock, logger: logger.child({ side }) });
  return { client: await open(settings.clientTls, "client"), peer: await open(settings.peerTls, "peer") };
}
