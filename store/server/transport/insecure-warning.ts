import type { Logger } from "../../../base/log/logger.ts";
import { isLoopback } from "../../../base/net/address.ts";
import type { ListenAddress } from "../../../conf/store/listen-urls.ts";
import type { StoreSettings } from "../../../conf/store/settings.ts";

/** Warns if a non-loopback listener lacks TLS or authentication. */
export function warnIfInsecure(
  { clientAddresses, httpAddresses, peerAddresses, clientTls, peerTls }: StoreSettings,
  { hasLogins, logger }: { readonly hasLogins: boolean; readonly logger: Pick<Logger, "warn"> },
): void {
  const exposed = (addresses: readonly ListenAddress[], isGuarded: boolean) =>
    addresses.filter((one) => "host" in one && !isLoopback(one.host) && !(one.isSecure && isGuarded));
  const urls = [
    ...exposed([...clientAddresses, ...httpAddresses], hasLogins || clientTls?.requiresCertificate === true),
    ...exposed(peerAddresses, peerTls?.requiresCertificate === true),
  ].map(({ url }) => url);
  if (urls.length === 0) return;
  logger.warn(
    { urls },
    "the store accepts remote connections without TLS or without authentication; see deploy/certificates and logctl auth enable",
  );
}
