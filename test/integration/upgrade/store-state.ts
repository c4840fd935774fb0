// What the store fixtures hold. The generator runs these assertions against the release, and the tests against today's store.
import assert from "node:assert/strict";
import { StoreClient } from "../../../store/client/client.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { Release } from "./fixture.ts";

export const CALL = { signal: new AbortController().signal };
export const ROOT = { user: "root", password: "root-password" };
export const READER = { user: "reader", password: "reader-password" };

export const LEASE = 0x77n;
export const LEASE_WITHOUT_KEYS = 0x7fff_ffff_ffff_fff0n;
export const LEASE_IN_WAL = 0x99n;

/** The backend was at revision 11 when the store was killed. The later revisions are only in the WAL. */
export const BACKEND_REVISION = 11;
const REVISION = 14;
const COMPACT_REVISION = 7;
/** What both releases returned for HashKV. */
const KV_HASH = 3_341_724_218;

/** Key, value, create revision, mod revision, version and lease. Bytes are shown as Latin-1. */
type Row = readonly [string, string, number, number, number, bigint];

/** Enough keys for B+ trees with branch pages, and a value that needs overflow pages. */
const BULK: readonly Row[] = [
  ...Array.from({ length: 300 }, (_, n): Row => {
    const revision = 2 + Math.floor(n / 100);
    return [`bulk/${String(n).padStart(3, "0")}`, "v".repeat(n), revision, revision, 1, 0n];
  }),
  ["bulk/large", "large".repeat(60_000), 5, 5, 1, 0n],
];

const KEYS: readonly Row[] = [
  ["app/color", "yellow", 6, 12, 4, 0n],
  ["app/leased", "held", 9, 9, 1, LEASE],
  ["app/new", "only in the WAL", 13, 13, 1, LEASE_IN_WAL],
  ...BULK,
  ["\xff\x00\xfe", "", 5, 5, 1, 0n],
];

/** The events since the compaction: revision, type, key and value. */
const HISTORY = [
  [8, "put", "app/color", "blue"],
  [9, "put", "app/leased", "held"],
  [10, "put", "app/late", "deleted in the WAL"],
  [11, "delete", "app/old", ""],
  [12, "put", "app/color", "yellow"],
  [13, "put", "app/new", "only in the WAL"],
  [14, "delete", "app/late", ""],
];

/** Release 70310e8 had no authentication. */
export function hasAuth(release: Release): boolean {
  return release !== "70310e8";
}

export function connect(endpoint: string, credentials?: typeof ROOT): StoreClient {
  const limits = { tryTimeoutMs: 30_000, callTimeoutMs: 60_000 };
  return StoreClient.create({ endpoints: [endpoint], limits, ...(credentials && { credentials }) });
}

/** Asserts the keys, history, leases, users and roles. It changes nothing. */
export async function assertStoreState(release: Release, endpoint: string): Promise<void> {
  using client = connect(endpoint, hasAuth(release) ? ROOT : undefined);
  const { header, kvs } = await client.range("\0", { ...CALL, fromKey: true });
  assert.equal(header.revision, REVISION);
  assert.deepEqual(kvs.map(rowOf), KEYS);
  await assertHistory(client);
  await assertLeases(client);
  const { hash, compactRevision } = await client.hashKv(endpoint, CALL);
  assert.deepEqual({ hash, compactRevision }, { hash: KV_HASH, compactRevision: COMPACT_REVISION });
  if (hasAuth(release)) await assertAuth(client, endpoint);
}

async function assertHistory(client: StoreClient): Promise<void> {
  const rangeAt = (revision: number) => client.range("app/", { ...CALL, prefix: true, revision });
  await assert.rejects(rangeAt(COMPACT_REVISION - 1), { code: "Compacted" });
  assert.deepEqual((await rangeAt(COMPACT_REVISION)).kvs.map(rowOf), [
    ["app/color", "green", 6, 7, 2, 0n],
    ["app/old", "deleted later", 6, 6, 1, 0n],
  ]);
  const history = [];
  const signal = AbortSignal.timeout(30_000);
  for await (const item of client.watch({ key: "app/", prefix: true, startRevision: 8, signal })) {
    if (item.kind !== "events") continue;
    for (const { type, kv } of item.events) history.push([kv.modRevision, type, `${kv.key}`, `${kv.value}`]);
    if (item.revision >= REVISION) break;
  }
  assert.deepEqual(history, HISTORY);
}

async function assertLeases(client: StoreClient): Promise<void> {
  const leases = new Map<bigint, unknown>();
  for (const id of (await client.leases(CALL)).ids) {
    const { grantedTtlSeconds, keys } = await client.leaseTimeToLive(id, { ...CALL, keys: true });
    leases.set(id, { ttl: grantedTtlSeconds, keys: keys.map(String) });
  }
  assert.deepEqual(
    leases,
    new Map([
      [LEASE, { ttl: 3_600, keys: ["app/leased"] }],
      [LEASE_WITHOUT_KEYS, { ttl: 7_200, keys: [] }],
      [LEASE_IN_WAL, { ttl: 1_800, keys: ["app/new"] }],
    ]),
  );
}

async function assertAuth(root: StoreClient, endpoint: string): Promise<void> {
  assert.deepEqual((await root.auth.userList(CALL)).names, ["reader", "root"]);
  assert.deepEqual((await root.auth.roleList(CALL)).names, ["read-app", "root"]);
  using reader = connect(endpoint, READER);
  const denied = { detail: "etcdserver: permission denied" };
  assert.equal(String((await reader.range("app/color", CALL)).kvs[0]?.value), "yellow");
  await assert.rejects(reader.put("app/color", "black", CALL), denied);
  await assert.rejects(reader.range("bulk/000", CALL), denied);
  using anonymous = connect(endpoint);
  await assert.rejects(anonymous.range("app/color", CALL), { detail: "etcdserver: user name is empty" });
}

function rowOf({ key, value, createRevision, modRevision, version, lease }: KeyValue): Row {
  return [key.toString("latin1"), value.toString("latin1"), createRevision, modRevision, version, lease];
}
