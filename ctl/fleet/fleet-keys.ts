import { setImmediate as nextTurn } from "node:timers/promises";
import { errorCode } from "../../base/errors.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { prefixEnd } from "../../store/client/key-range.ts";
import type { KeyValue } from "../../store/client/types.ts";

/** Page size. A fleet of thousands is too large for one response. */
const PAGE_KEYS = 1_000;
/** A paginated read restarts if its revision is compacted. */
const READS_MAX = 5;

/** A snapshot of a fleet's keys, or a subset of them, at one revision. */
export interface FleetKeys {
  /** No trailing slash. */
  readonly prefix: string;
  readonly revision: number;
  readonly keys: ReadonlyMap<string, KeyValue>;
}

/** The keys of a fleet, or those that apply to one host. */
export interface KnownKeys extends Omit<FleetKeys, "revision"> {
  /** The user may not read the groups' keys. */
  readonly areGroupsHidden?: boolean;
}

export interface FleetStore {
  readonly client: Pick<StoreClient, "range">;
  /** No trailing slash. */
  readonly prefix: string;
  readonly signal: AbortSignal;
}

export async function readFleetKeys(store: FleetStore): Promise<FleetKeys> {
  const { revision, kvs } = await readFolder(store, `${store.prefix}/`);
  return { prefix: store.prefix, revision, keys: byKey(kvs) };
}

export function byKey(kvs: readonly KeyValue[]): Map<string, KeyValue> {
  return new Map(kvs.map((kv) => [kv.key.toString("utf8"), kv]));
}

/** Processes a page while the next one is fetched. Not called for the last page. */
type PageCallback = (kvs: readonly KeyValue[]) => void;

/** Reads all keys under a folder ("/a/") at one revision, in pages. */
export async function readFolder(
  store: Omit<FleetStore, "prefix">,
  folder: string,
  onPage?: PageCallback,
): ReturnType<typeof readPages> {
  for (let reads = 1; ; reads += 1) {
    try {
      return await readPages(store, folder, onPage);
    } catch (error) {
      if (errorCode(error) !== "Compacted" || reads === READS_MAX) throw error;
    }
  }
}

async function readPages(
  { client, signal }: Omit<FleetStore, "prefix">,
  folder: string,
  onPage: PageCallback | undefined,
): Promise<{ readonly revision: number; readonly kvs: readonly KeyValue[] }> {
  const first = await client.range(folder, { prefix: true, limit: PAGE_KEYS, signal });
  const { revision } = first.header;
  const kvs = [...first.kvs];
  const rangeEnd = prefixEnd(Buffer.from(folder));
  for (let page = first; page.more;) {
    const last = kvs.at(-1)?.key ?? Buffer.alloc(0);
    const next = Buffer.concat([last, Buffer.from([0])]);
    [page] = await Promise.all([
      client.range(next, { rangeEnd, limit: PAGE_KEYS, revision, signal }),
      // Wait one event loop turn, so that the request is sent first.
      onPage && nextTurn(page.kvs).then(onPage),
    ]);
    kvs.push(...page.kvs);
  }
  return { revision, kvs };
}
