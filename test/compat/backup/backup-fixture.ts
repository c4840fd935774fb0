import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import path from "node:path";
import { StoreClient } from "../../../store/client/client.ts";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import {
  freePort,
  type RunningProcess,
  spawnBin,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const READY = "ready to serve client requests";
export const NEVER = { signal: new AbortController().signal };
const LONG_TIMEOUT = { tryTimeoutMs: 30_000, callTimeoutMs: 60_000 };

/** The name, ports and data folder of one member. Either etcd or logstore can be started in it. */
export interface MemberSlot {
  readonly name: string;
  readonly dataFolder: string;
  readonly endpoint: string;
  /** Flags that both `snapshot restore` and the servers accept. */
  readonly flags: readonly string[];
  start(program: "etcd" | "logstore", more?: readonly string[]): Promise<RunningProcess>;
  /** For starting the server without `start()`: another version, or a start that is expected to fail. */
  readonly serverFlags: readonly string[];
}

/** Allocates the member slots of one cluster. */
export async function newSlots(count: number): Promise<MemberSlot[]> {
  const url = async () => `http://127.0.0.1:${await freePort()}`;
  const places: { name: string; peer: string; endpoint: string }[] = [];
  for (let i = 0; i < count; i += 1) places.push({ name: `m${i}`, peer: await url(), endpoint: await url() });
  const cluster = places.map(({ name, peer }) => `${name}=${peer}`).join();
  return places.map(({ name, peer, endpoint }) => {
    const dataFolder = path.join(temporaryFolder("slot"), "data");
    const flags = [
      `--name=${name}`,
      `--data-dir=${dataFolder}`,
      `--initial-cluster=${cluster}`,
      `--initial-advertise-peer-urls=${peer}`,
    ];
    const serverFlags = [
      ...flags,
      `--listen-peer-urls=${peer}`,
      `--listen-client-urls=${endpoint}`,
      `--advertise-client-urls=${endpoint}`,
    ];
    const start: MemberSlot["start"] = async (program, more = []) =>
      program === "etcd"
        ? startProcess(await etcdProgram("etcd"), [...serverFlags, ...more], { readyLine: READY })
        : spawnBin("logstore", [...serverFlags, ...more], { readyLine: READY });
    return { name, dataFolder, endpoint, flags, serverFlags, start };
  });
}

export async function newSlot(): Promise<MemberSlot> {
  return (await newSlots(1))[0] as MemberSlot;
}

export function clientOf({ endpoint }: Pick<MemberSlot, "endpoint">): StoreClient {
  return StoreClient.create({ endpoints: [endpoint], limits: LONG_TIMEOUT });
}

/** Writes everything a backup must preserve: versions, deletions, a compaction, leases, large and empty values. */
export async function fill(at: MemberSlot, transactions = 3): Promise<void> {
  using client = clientOf(at);
  await client.leaseGrant(3_600, { ...NEVER, id: 0x77n });
  await client.leaseGrant(7_200, { ...NEVER, id: 0x7fff_ffff_ffff_fff0n });
  await client.put("leased", "1", { ...NEVER, lease: 0x77n });
  await client.put("large", Buffer.alloc(300_000, "large"), NEVER);
  await client.put(Buffer.from([0xff, 0, 0xfe]), "", NEVER);
  for (let i = 0; i < transactions; i += 1) {
    const success = Array.from({ length: 100 }, (_, k) => ({
      kind: "put" as const,
      key: `k/${i % 10}/${k}`,
      value: `${i}`.repeat(k * 5),
    }));
    await client.txn({ compare: [], success, failure: [] }, NEVER);
  }
  const { header } = await client.delete("k/0/1", { ...NEVER, prefix: true });
  await client.put("k/0/2", "again", NEVER);
  await client.delete("k/0/3", NEVER);
  await client.compact(header.revision, { ...NEVER, physical: true });
}

/** All state that is visible to a client. */
export async function stateAt(at: Pick<MemberSlot, "endpoint">) {
  using client = clientOf(at);
  const { header, kvs } = await client.range("\0", { ...NEVER, fromKey: true });
  const { hash, compactRevision } = await client.hashKv(at.endpoint, NEVER);
  const leases = [];
  for (const id of (await client.leases(NEVER)).ids.toSorted()) {
    const { grantedTtlSeconds, keys } = await client.leaseTimeToLive(id, { ...NEVER, keys: true });
    leases.push({ id, grantedTtlSeconds, keys });
  }
  const keys = kvs.map((kv) => ({ ...kv, value: createHash("sha1").update(kv.value).digest("hex") }));
  return { revision: header.revision, hash, compactRevision, leases, keys };
}

export type State = Awaited<ReturnType<typeof stateAt>>;

/** Runs `logctl snapshot …`, asserts that it succeeds, and returns its stdout. */
export async function snapshot(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await logctl(["snapshot", ...args]);
  assert.equal(code, 0, stderr);
  return stdout.toString();
}

export function newFile(): string {
  return path.join(temporaryFolder("backup"), "backup.db");
}

export function succeeded(result: { code: number | null; stdout: string; stderr: string }): string {
  assert.equal(result.code, 0, result.stderr);
  return result.stdout;
}
