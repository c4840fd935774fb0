import type { Caller } from "../../auth/types.ts";
import { RequestHeader } from "../../proto/gen/internal.ts";
import { Slab } from "../../proto/slab.ts";
import { varintBytes, writeVarint } from "../../proto/varint.ts";

/** Field numbers of InternalRaftRequest (internal.proto). */
const FIELDS = {
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  authEnable: 1000,
  authDisable: 1011,
  authenticate: 1012,
  authUserAdd: 1100,
  authUserDelete: 1101,
  authUserChangePassword: 1103,
  authUserGrantRole: 1104,
  authUserRevokeRole: 1105,
  authRoleAdd: 1200,
  authRoleDelete: 1201,
  authRoleGrantPermission: 1203,
  authRoleRevokePermission: 1204,
  clusterMemberAttrSet: 1301,
} as const;

export type RaftRequestKind = keyof typeof FIELDS;

const HEADER_KEY = (100 << 3) | 2;
const HEADER_ID_KEY = (1 << 3) | 0;
/** A dedicated slab: the log retains thousands of entries, and each would pin a slab shared with responses. */
const entries = new Slab();
const words = new DataView(new ArrayBuffer(8));

/**
 * Encodes an InternalRaftRequest (internal.proto) around the client's bytes, without re-encoding them. The caller owns
 * the result.
 */
export function encodeRaftRequest(kind: RaftRequestKind, requestId: bigint, request: Uint8Array): Buffer {
  words.setBigUint64(0, requestId);
  // Split the ID after 28 bits (four varint bytes), so that both halves fit in a number.
  const low = words.getUint32(4) & 0xfffffff;
  const high = words.getUint32(0) * 16 + (words.getUint32(4) >>> 28);
  const headerBytes = 1 + (high === 0 ? varintBytes(low) : 4 + varintBytes(high));
  const key = (FIELDS[kind] << 3) | 2;
  const requestBytes = varintBytes(key) + varintBytes(request.length) + request.length;
  const entry = entries.take(varintBytes(HEADER_KEY) + 1 + headerBytes + requestBytes);
  let at = writeVarint(entry, 0, HEADER_KEY);
  entry[at++] = headerBytes;
  entry[at++] = HEADER_ID_KEY;
  if (high > 0) for (let shift = 0; shift < 28; shift += 7) entry[at++] = (low >> shift) | 0x80;
  at = writeVarint(entry, at, high > 0 ? high : low);
  at = writeVarint(entry, at, key);
  entry.set(request, writeVarint(entry, at, request.length));
  return entry;
}

/** Like {@link encodeRaftRequest}, with the user in the header. */
export function encodeRaftRequestOf(
  { username, authRevision }: Caller,
  {
    kind,
    requestId,
    request,
  }: { readonly kind: RaftRequestKind; readonly requestId: bigint; readonly request: Uint8Array },
): Buffer {
  const header = RequestHeader.encode({ ID: requestId, username, authRevision }).finish();
  const key = (FIELDS[kind] << 3) | 2;
  const entry = entries.take(fieldBytes(HEADER_KEY, header) + fieldBytes(key, request));
  const headerAt = writeVarint(entry, writeVarint(entry, 0, HEADER_KEY), header.length);
  entry.set(header, headerAt);
  entry.set(request, writeVarint(entry, writeVarint(entry, headerAt + header.length, key), request.length));
  return entry;
}

function fieldBytes(key: number, content: Uint8Array): number {
  return varintBytes(key) + varintBytes(content.length) + content.length;
}
