// Building blocks for the v3 transactions that read and write the v2 tree.
import {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  type RangeResponse,
  type RequestOp,
  TxnRequest,
  type TxnResponse,
} from "../../../proto/gen/rpc.ts";
import { BELOW_FILES, type Span, type StoredNode, WHOLE_PREFIX } from "./layout.ts";

const TARGET = Compare_CompareTarget;

export type Read = Span & Partial<Pick<RangeRequest, "limit" | "revision" | "keysOnly">>;

/** Reads at a single revision. The failure branch never runs, but forces a permission check on the whole prefix. */
export function readTxn(
  reads: readonly Read[],
  { isLocal, opsMax }: { readonly isLocal: boolean; readonly opsMax: number },
): TxnRequest {
  const range = (read: Read): RequestOp => ({
    request: { $case: "requestRange", value: RangeRequest.fromPartial({ ...read, serializable: isLocal }) },
  });
  return { compare: [], success: nestOps(reads.map(range), opsMax), failure: [range(WHOLE_PREFIX)] };
}

/** The range responses of a {@link readTxn}, in order. */
export function rangesOf({ responses }: TxnResponse): readonly RangeResponse[] {
  return responses.flatMap(({ response }) => {
    if (response?.$case === "responseTxn") return rangesOf(response.value);
    return response?.$case === "responseRange" ? [response.value] : [];
  });
}

/** Nests operations to get past --max-txn-ops. A child gets its parent's remaining budget, so 128 allows 64 × 64. */
export function nestOps(ops: readonly RequestOp[], opsMax: number): RequestOp[] {
  if (ops.length <= opsMax) return [...ops];
  const size = Math.max(1, Math.floor(opsMax / 2));
  return Array.from({ length: Math.ceil(ops.length / size) }, (_, group) => ({
    request: {
      $case: "requestTxn",
      value: TxnRequest.fromPartial({ success: ops.slice(group * size, (group + 1) * size) }),
    },
  }));
}

export function put(fields: Pick<PutRequest, "key"> & Partial<PutRequest>): RequestOp {
  return { request: { $case: "requestPut", value: PutRequest.fromPartial(fields) } };
}

export function remove(span: Span): RequestOp {
  return { request: { $case: "requestDeleteRange", value: DeleteRangeRequest.fromPartial(span) } };
}

export function isAbsent(span: Span): Compare {
  return Compare.fromPartial({
    ...span,
    target: TARGET.CREATE,
    targetUnion: { $case: "createRevision", value: 0 },
  });
}

/** The key hasn't been deleted, so a directory is still a directory and its ancestors still exist. */
export function isStillThere({ kv: { key, createRevision: value } }: StoredNode): Compare {
  return Compare.fromPartial({ key, target: TARGET.CREATE, targetUnion: { $case: "createRevision", value } });
}

export function isUnwritten({ kv: { key, modRevision: value } }: StoredNode): Compare {
  return Compare.fromPartial({ key, target: TARGET.MOD, targetUnion: { $case: "modRevision", value } });
}

/** The node is unchanged. For a directory, ignores the identical rewrite that each POST makes. */
export function isUnchanged(node: StoredNode): Compare[] {
  if (!node.isDirectory) return [isUnwritten(node)];
  const { key, value } = node.kv;
  return [
    isStillThere(node),
    Compare.fromPartial({ key, target: TARGET.VALUE, targetUnion: { $case: "value", value } }),
  ];
}

/** The node is still a file, with any value. */
export function isStillFile(node: StoredNode): Compare {
  if (node.kv.value.compare(BELOW_FILES) <= 0) return isUnwritten(node);
  return Compare.fromPartial({
    key: node.kv.key,
    target: TARGET.VALUE,
    result: Compare_CompareResult.GREATER,
    targetUnion: { $case: "value", value: BELOW_FILES },
  });
}
