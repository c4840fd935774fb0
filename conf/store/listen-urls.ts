import {
  type HostPort,
  SOCKET_PATH_BYTES_MAX,
  type SocketAddress,
  socketAddressText,
  socketPathOf,
  withoutBrackets,
} from "../../base/net/address.ts";
import { UsageError } from "./command-line.ts";
import { urlList } from "./flag-types.ts";
import { isSecure } from "./tls.ts";

/** A listen address, with its URL and flag for error messages. */
export type ListenAddress = SocketAddress & {
  readonly isSecure: boolean;
  readonly url: string;
  readonly flag: string;
};

/** Parses a flag's URLs and drops duplicates, such as `localhost` and 127.0.0.1. Throws UsageError. */
export function listenAddresses(urls: readonly string[], flag: string): ListenAddress[] {
  const addresses = urls.map((url) => ({ ...placeOf(url, flag), isSecure: isSecure(url), url, flag }));
  const keys = addresses.map((address) => `${address.isSecure} ${socketAddressText(address)}`);
  return addresses.filter((_, index) => keys.indexOf(keys[index] ?? "") === index);
}

function placeOf(url: string, flag: string): SocketAddress {
  const refusal = (expected: string) => new UsageError(`Cannot use --${flag} ${url}: expected ${expected}`);
  const path = socketPathOf(url);
  if (path !== undefined) {
    const bytes = Buffer.byteLength(path);
    if (bytes === 0 || bytes > SOCKET_PATH_BYTES_MAX)
      throw refusal(`a path of 1 to ${SOCKET_PATH_BYTES_MAX} bytes, not ${bytes}`);
    return { path };
  }
  const { hostname, port } = new URL(url.replace(/^https?:/, "ws:"));
  const host = withoutBrackets(hostname);
  const isAddress = /^[\d.]+$/.test(host) || host.includes(":");
  if (!isAddress && host !== "localhost")
    throw refusal(`an IP address to listen on, not the host name "${host}"`);
  // Like Go, listen on the IPv4 address of localhost.
  return { host: host === "localhost" ? "127.0.0.1" : host, port: port === "" ? 80 : Number(port) };
}

/** `logctl console` prints this JSON line once it is listening, for the `logstore` that started it. */
export interface ConsoleReady {
  readonly event: "ready";
  readonly url: string;
}

/** The console's listen addresses. Throws UsageError. */
export function consoleAddresses(
  urls: readonly string[],
  flag: string,
): (HostPort & { readonly isSecure: boolean })[] {
  const { data = [], error } = urlList.safeParse(urls.map((url) => url.replace(/\/$/, "")).join());
  if (error !== undefined) throw new UsageError(`Cannot use --${flag}: expected ${error.issues[0]?.message}`);
  return listenAddresses(data, flag).map((address) => {
    if ("path" in address)
      throw new UsageError(`Cannot use --${flag} ${address.url}: expected http:// or https://`);
    return address;
  });
}

/** Validates the URL and strips trailing slashes. Throws UsageError. */
export function advertisedConsoleUrl(text: string, flag: string): string {
  const url = URL.parse(text);
  const plain = url === null ? "" : `${url.origin}${url.pathname}`;
  if (!/^https?:/.test(plain) || plain !== url?.href || ["0.0.0.0", "[::]"].includes(url.hostname))
    throw new UsageError(
      `Cannot use --${flag} ${text}: expected a URL at which other machines can reach this one, such as https://10.0.1.10:2382`,
    );
  return plain.replace(/\/+$/, "");
}
