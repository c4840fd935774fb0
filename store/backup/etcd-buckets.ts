import { asBuffer } from "../../base/as-buffer.ts";
import { type Backend, type BackendPair, BUCKETS, type Bucket } from "../backend/backend.ts";
import { readConfState } from "../membership/conf-state-record.ts";
import { MemberTable } from "../membership/member-table.ts";
import { idText } from "../raft/id-text.ts";
import type { BoltBucket } from "./bolt-writer.ts";
import { backendBatches } from "./content.ts";
import { etcdMemberPair } from "./etcd-members.ts";

/** etcd expects these buckets even if they are empty. */
const AUTH_BUCKETS = ["auth", "authUsers", "authRoles"];
/** The `meta` keys that etcd lacks or encodes differently. */
const OWN_META = ["formatVersion", "log_id", "confState"];

/**
 * Maps `backend`, which must no longer be written to, to the buckets of an etcd database. Buckets are copied by name;
 * only the members and parts of `meta` differ. `version` is etcd's storage version, such as "3.7.0".
 */
export function etcdBuckets(backend: Backend, version: string): BoltBucket[] {
  const { members, removed } = new MemberTable(backend);
  const { voters, learners } = readConfState(backend);
  const buckets = new Map<string, BoltBucket["pairs"]>();
  const set = (name: string, pairs: readonly BackendPair[]) => {
    const sorted = pairs.toSorted((one, other) => Buffer.compare(one.key, other.key));
    buckets.set(name, () => sorted);
  };
  for (const name of AUTH_BUCKETS) set(name, []);
  for (const name of BUCKETS) buckets.set(name, () => pairsOf(backend, name));
  set("cluster", [textPair(["clusterVersion", version])]);
  set("members", members.map(etcdMemberPair));
  set(
    "members_removed",
    Array.from(removed, (id) => textPair([idText(id), "removed"])),
  );
  set("meta", [
    ...pairsOf(backend, "meta").filter(({ key }) => !OWN_META.includes(asBuffer(key).toString())),
    textPair([
      "confState",
      `{"voters":[${voters.join()}],"learners":[${learners.join()}],"auto_leave":false}`,
    ]),
    textPair(["storageVersion", version]),
  ]);
  return Array.from(buckets, ([name, pairs]) => ({ name, pairs }));
}

function* pairsOf(backend: Backend, bucket: Bucket): Generator<BackendPair, undefined> {
  for (const batch of backendBatches(backend, bucket)) yield* batch;
}

function textPair([key, value]: readonly [string, string]): BackendPair {
  return { key: Buffer.from(key), value: Buffer.from(value) };
}
