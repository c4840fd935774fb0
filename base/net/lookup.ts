// Host name lookups for outgoing connections. They use getaddrinfo, so /etc/hosts, search domains and NSS modules apply.
//
// getaddrinfo can't be cancelled and holds a libuv pool thread until it returns. With glibc's defaults that takes 5 s for each
// name server that is down. So callers share one lookup per name, and a lookup that outlives its callers still serves their retries.

import dns from "node:dns";
import { isIP } from "node:net";
import { type Abortable, untilAborted } from "../async/abort.ts";
import { CodedError, errorCode } from "../errors.ts";

/** glibc's defaults give up after 30 s with three name servers that are all down. */
export const LOOKUP_TIMEOUT_MS = 30_000;
/** Half of libuv's four threads, which is also libuv's own limit. The others stay free for file I/O. */
const RUNNING_MAX = 2;
/** If a lookup takes longer than this, the name's previous addresses are used (like RFC 8767). */
const STALE_AFTER_MS = 500;
const STALE_AGE_MAX_MS = 3_600_000;
const NAMES_MAX = 1024;

interface CacheEntry {
  readonly addresses: readonly string[];
  readonly atMs: number;
  /** Addresses whose last connection failed, the most recent failure last. */
  failed: readonly string[];
}

interface Lookup extends PromiseWithResolvers<readonly string[]> {
  waiters: number;
}

const cache = new Map<string, CacheEntry>();
const running = new Map<string, Lookup>();
const queued = new Map<string, Lookup>();

/**
 * Resolves with the IP addresses of a host, in the resolver's order. Rejects with Node's error (ENOTFOUND, EAI_AGAIN), or with the
 * signal's reason. Don't count the time that this takes towards a connect timeout.
 */
export async function lookupHost(host: string, { signal }: Abortable): Promise<readonly string[]> {
  signal.throwIfAborted();
  if (isIP(host) !== 0) return [host];
  const lookup = running.get(host) ?? queued.get(host) ?? enqueue(host);
  const late = Promise.withResolvers<never>();
  const waitMs = staleAddresses(host) === undefined ? LOOKUP_TIMEOUT_MS : STALE_AFTER_MS;
  const timer = setTimeout(
    () =>
      late.reject(
        new CodedError("EAI_AGAIN", `getaddrinfo EAI_AGAIN ${host}: DNS timed out after ${waitMs} ms`),
      ),
    waitMs,
  );
  lookup.waiters += 1;
  try {
    return await untilAborted(Promise.race([lookup.promise, late.promise]), { signal });
  } catch (error) {
    signal.throwIfAborted();
    const stale = staleAddresses(host);
    if (stale === undefined) throw error;
    // Still counts as waiting: the lookup has to run, or the addresses would never be refreshed.
    lookup.waiters += 1;
    return stale;
  } finally {
    clearTimeout(timer);
    lookup.waiters -= 1;
    // Queued lookups that nobody waits for would delay other names, and the exit of the process.
    if (lookup.waiters === 0 && queued.get(host) === lookup) queued.delete(host);
  }
}

/** Alternates between the address families (RFC 8305 §4), and puts failed addresses last. */
export function inDialOrder(host: string, addresses: readonly string[]): readonly string[] {
  const failed = cache.get(host)?.failed ?? [];
  const rank = (address: string) => addresses.filter((one) => isIP(one) === isIP(address)).indexOf(address);
  return addresses.toSorted((a, b) => failed.indexOf(a) - failed.indexOf(b) || rank(a) - rank(b));
}

/** Moves an address to the end of its host's list, so that one bad server behind a name doesn't fail every retry. */
export function demoteAddress(host: string, address: string): void {
  const entry = cache.get(host);
  if (entry !== undefined) entry.failed = [...entry.failed.filter((one) => one !== address), address];
}

function enqueue(host: string): Lookup {
  const lookup = { ...Promise.withResolvers<readonly string[]>(), waiters: 0 };
  queued.set(host, lookup);
  startQueued();
  return lookup;
}

function startQueued(): void {
  for (const [host, lookup] of queued) {
    if (running.size >= RUNNING_MAX) return;
    queued.delete(host);
    running.set(host, lookup);
    getAddresses(host)
      .finally(() => {
        running.delete(host);
        startQueued();
      })
      .then(lookup.resolve, lookup.reject);
  }
}

async function getAddresses(host: string): Promise<readonly string[]> {
  try {
    // No AI_ADDRCONFIG: on an IPv6-only host it hides 127.0.0.1 from `localhost`.
    const found = await dns.promises.lookup(host, { all: true });
    const addresses = [...new Set(found.map(({ address }) => address))];
    const failed = cache.get(host)?.failed.filter((one) => addresses.includes(one)) ?? [];
    cache.delete(host);
    cache.set(host, { addresses, failed, atMs: performance.now() });
    for (const oldest of cache.keys().take(Math.max(0, cache.size - NAMES_MAX))) cache.delete(oldest);
    return addresses;
  } catch (error) {
    // The name is gone, so its addresses may belong to another host by now.
    if (errorCode(error) === "ENOTFOUND") cache.delete(host);
    throw error;
  }
}

function staleAddresses(host: string): readonly string[] | undefined {
  const entry = cache.get(host);
  return entry !== undefined && performance.now() - entry.atMs < STALE_AGE_MAX_MS
    ? entry.addresses
    : undefined;
}
