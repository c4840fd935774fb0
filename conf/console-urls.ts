import type { HostPort } from "../base/net/address.ts";
import { UsageError } from "./store/command-line.ts";
import { urlList } from "./store/flag-types.ts";
import { listenAddresses } from "./store/listen-urls.ts";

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
