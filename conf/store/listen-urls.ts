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

/** An address to listen on, and how it was given, for messages. */
export type ListenAddress = SocketAddress & {
  readonly isSecure: boolean;
  readonly url: string;
  readonly flag: string;
};

/** The addresses of a flag's URLs. `localhost` and 127.0.0.1 are two URLs, and one address. Throws UsageError. */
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
  if (!isAddress && host !== "localhost") throw refusal(`an IP address to listen on, not the name "${host}"`);
  // Of localhost's two addresses the IPv4 one, as Go listens.
  return { host: host === "localhost" ? "127.0.0.1" : host, port: port === "" ? 80 : Number(port) };
}

/** `logctl console` prints this as one line of JSON when it listens, for the `logstore` that started it. */
export interface ConsoleReady {
  readonly event: "ready";
  readonly url: string;
}

/** Where a console listens. Throws UsageError. */
export function consolePlaces(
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

/** Returns it without a slash at its end. Throws UsageError. */
export function advertisedConsoleUrl(text: string, flag: string): string {
  const url = URL.parse(text);
  const plain = url === null ? "" : `${url.origin}${url.pathname}`;
  if (!/^https?:/.test(plain) || plain !== url?.href || ["0.0.0.0", "[::]"].includes(url.hostname))
    throw new UsageError(
      `Cannot use --${flag} ${text}: expected a URL of this machine, such as https://10.0.1.10:2382`,
    );
  return plain.replace(/\/+$/, "");
}
