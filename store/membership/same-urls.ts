import { errorMessage } from "../../base/errors.ts";
import { withoutBrackets } from "../../base/net/address.ts";

/** Resolves a host name to an IP address. Rejects once its retries are exhausted. */
export type Lookup = (host: string, options: { readonly signal: AbortSignal }) => Promise<string>;

/**
 * Compares two URL lists in any order, first literally and then with host names resolved. `reason` is etcd's message
 * for the difference (pkg/netutil URLStringsEqual).
 */
export async function sameUrls(
  one: readonly string[],
  other: readonly string[],
  options: { readonly lookup: Lookup; readonly signal: AbortSignal },
): Promise<{ readonly same: true } | { readonly same: false; readonly reason: string }> {
  if (one.length !== other.length) {
    return { same: false, reason: `len(${quotedList(one)}) != len(${quotedList(other)})` };
  }
  if (firstDifference(normalizeUrls(one), normalizeUrls(other)) === undefined) return { same: true };
  let resolved: string[][];
  try {
    resolved = await Promise.all(
      [one, other].map((urls) => Promise.all(urls.map((url) => resolve(url, options)))),
    );
  } catch (error) {
    options.signal.throwIfAborted();
    return { same: false, reason: errorMessage(error) };
  }
  const [first = [], second = []] = resolved.map((urls) => normalizeUrls(urls));
  const at = firstDifference(first, second);
  if (at === undefined) return { same: true };
  return { same: false, reason: `resolved urls: "${first[at]}" != "${second[at]}"` };
}

/** Formats like Go's %q for a []string. */
function quotedList(texts: readonly string[]): string {
  return `[${texts.map((text) => `"${text}"`).join(" ")}]`;
}

function firstDifference(one: readonly string[], other: readonly string[]): number | undefined {
  const at = one.findIndex((url, index) => url !== other[index]);
  return at === -1 ? undefined : at;
}

function normalizeUrls(urls: readonly string[]): string[] {
  return urls.map((url) => withHost(url, canonicalHost(hostOf(url)))).sort();
}

async function resolve(
  url: string,
  { lookup, signal }: { readonly lookup: Lookup; readonly signal: AbortSignal },
): Promise<string> {
  const host = hostOf(url);
  if (host === "localhost" || isAddress(host)) return url;
  try {
    return withHost(url, await lookup(host, { signal }));
  } catch (error) {
    throw new Error(`failed to resolve "${url}" (${errorMessage(error)})`, { cause: error });
  }
}

const URL_PARTS = /^(\w+:\/\/)(\[[^\]]*\]|[^:]*)(:\d+)$/;

/** Strips the brackets from an IPv6 address. */
function hostOf(url: string): string {
  return withoutBrackets(URL_PARTS.exec(url)?.[2] ?? "");
}

function withHost(url: string, host: string): string {
  return url.replace(URL_PARTS, (_, scheme: string, __, port: string) => {
    return `${scheme}${host.includes(":") ? `[${host}]` : host}${port}`;
  });
}

function isAddress(host: string): boolean {
  return host.includes(":") || /^\d+(?:\.\d+){3}$/.test(host);
}

/** Normalizes an IPv6 address. */
function canonicalHost(host: string): string {
  if (!host.includes(":")) return host;
  return URL.canParse(`http://[${host}]`) ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host;
}
