import { createHash } from "node:crypto";

/**
 * Computes the same member id as etcd (membership/member.go): the first 8 bytes, big-endian, of the SHA-1 of the sorted
 * peer URLs, the cluster token and, for a member added at runtime, the time.
 */
export function memberId(peerUrls: readonly string[], clusterToken: string, addedAtSeconds?: number): bigint {
  const time = addedAtSeconds === undefined ? "" : String(addedAtSeconds);
  return sha1Id(Buffer.from([...peerUrls].sort().join("") + clusterToken + time, "utf8"));
}

/** Computes the cluster id the same way, from the initial member ids as sorted big-endian uint64s. */
export function clusterId(memberIds: readonly bigint[]): bigint {
  const bytes = Buffer.alloc(8 * memberIds.length);
  const ascending = [...memberIds].sort((one, other) => (one < other ? -1 : 1));
  for (const [index, id] of ascending.entries()) bytes.writeBigUInt64BE(id, 8 * index);
  return sha1Id(bytes);
}

function sha1Id(bytes: Buffer): bigint {
  return createHash("sha1").update(bytes).digest().readBigUInt64BE(0);
}
