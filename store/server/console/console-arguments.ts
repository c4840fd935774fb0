import { resolve } from "node:path";
import { hostPortText, isLoopback, splitSocketAddress } from "../../../base/net/address.ts";
import type { TlsSettings } from "../../../base/net/tls-settings.ts";
import { consoleAddresses } from "../../../conf/store/listen-urls.ts";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import type { BoundAddress } from "../transport/client-listeners.ts";

/** Maps wildcard addresses to loopback. */
const LOOPBACK_OF: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/** The `logctl` arguments that run this member's console. */
export function consoleArguments(settings: StoreSettings, bound: readonly BoundAddress[]): string[] {
  const { flags, clientTls: tls } = settings;
  const endpoint = ownEndpoint(settings, bound);
  const own = tls?.own;
  const clientPair = tls?.requiresCertificate && endpoint.isSecure ? own : undefined;
  const values = {
    "of-store": settings.logLevel,
    listen: flags["listen-console-urls"].join(),
    "listen-cert": own?.cert.path,
    "listen-key": own?.key.path,
    "advertise-url": flags["advertise-console-url"] || advertisedUrl(settings),
    prefix: flags["console-prefix"],
    ...(flags["console-require-secret"] && {
      "require-secret": true,
      "link-file": resolve(settings.dataFolder, "console-link"),
    }),
    endpoints: endpoint.url,
    cacert: endpoint.isSecure ? tls?.ca?.path : undefined,
    // The other members' self-signed certificates can't be verified.
    "insecure-skip-tls-verify": endpoint.isSecure && tls?.selfSigned !== undefined ? true : undefined,
    cert: clientPair?.cert.path,
    key: clientPair?.key.path,
  };
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  return ["console", "--logins-only", ...given.map(([flag, value]) => `--${flag}=${value}`)];
}

/** Node flags that apply the store's TLS versions and cipher suites to the console. */
export function nodeTlsFlags(tls: TlsSettings | undefined): string[] {
  return [
    ...(tls?.minVersion === "TLSv1.3" ? ["--tls-min-v1.3"] : []),
    ...(tls?.maxVersion === "TLSv1.2" ? ["--tls-max-v1.2"] : []),
    ...(tls?.ciphers === undefined ? [] : [`--tls-cipher-list=${tls.ciphers}`]),
  ];
}

/** Prefers a TLS endpoint, so that a store that requires client certificates doesn't look open to its console. */
function ownEndpoint({ clientAddresses }: StoreSettings, bound: readonly BoundAddress[]) {
  const index = Math.max(
    0,
    clientAddresses.findIndex(({ isSecure }) => isSecure),
  );
  const { isSecure = false, flag, url = "" } = clientAddresses[index] ?? {};
  // The bound address has the actual port if the flag specified 0.
  const address = splitSocketAddress(bound.filter((one) => one.flag === flag)[index]?.address ?? "");
  if ("path" in address) return { isSecure, url };
  const listenAddress = hostPortText({ ...address, host: LOOPBACK_OF[address.host] ?? address.host });
  return { isSecure, url: `${isSecure ? "https" : "http"}://${listenAddress}` };
}

/** Agents connect only to their store's hosts, so a console on a wildcard address advertises a client URL's host. */
function advertisedUrl({ flags, advertiseClientUrls }: StoreSettings): string | undefined {
  const listenAddress = consoleAddresses(flags["listen-console-urls"], "listen-console-urls").find(
    ({ host }) => host in LOOPBACK_OF,
  );
  const hosts = advertiseClientUrls.flatMap(
    (url) => (url.startsWith("http") && URL.parse(url)?.hostname) || [],
  );
  const usable = hosts.filter((host) => !["0.0.0.0", "[::]"].includes(host));
  const host = usable.find((one) => !isLoopback(one)) ?? usable[0];
  if (listenAddress === undefined || listenAddress.port === 0 || host === undefined) return undefined;
  return `${listenAddress.isSecure ? "https" : "http"}://${host}:${listenAddress.port}`;
}
