// The pieces of v3 transactions that the v2 tree is read and written with.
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

/** Reads at one revision. The branch that never runs makes the store check that the caller may read the whole prefix. */
export function readTxn(
  reads: readonly Read[],
  { isLocal, opsMax }: { readonly isLocal: boolean; readonly opsMax: number },
): TxnRequest {
  const range = (read: Read): RequestOp => ({
    request: { $case: "requestRange", value: RangeRequest.fromPartial({ ...read, serializable: isLocal }) },
  });
  return { compare: [], success: packed(reads.map(range), opsMax), failure: [range(WHOLE_PREFIX)] };
}

/** The answers to the reads of {@link readTxn}, in their order. */
export function rangesOf({ responses }: TxnResponse): readonly RangeResponse[] {
  return responses.flatMap(({ response }) => {
    if (response?.$case === "responseTxn") return rangesOf(response.value);
    return response?.$case === "responseRange" ? [response.value] : [];
  });
}

/** A nested transaction may have as many operations as its parent leaves. So 64 groups of 64 fit under a limit of 128. */
export function packed(ops: readonly RequestOp[], opsMax: number): RequestOp[] {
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

/** The key was not deleted. So a directory is still a directory, and all its ancestors are there. */
export function isStillThere({ kv: { key, createRevision: value } }: StoredNode): Compare {
  return Compare.fromPartial({ key, target: TARGET.CREATE, targetUnion: { $case: "createRevision", value } });
}

export function isUnwritten({ kv: { key, modRevision: value } }: StoredNode): Compare {
  return Compare.fromPartial({ key, target: TARGET.MOD, targetUnion: { $case: "modRevision", value } });
}

/** The node is as it was read. Each POST writes its directory's record again, and that does not count. */
export function isUnchanged(node: StoredNode): Compare[] {
  if (!node.isDirectory) return [isUnwritten(node)];
  const { key, value } = node.kv;
  return [
    isStillThere(node),
    Compare.fromPartial({ key, target: TARGET.VALUE, targetUnion: { $case: "value", value } }),
  ];
}

/** The node is a file, with any value. */
export function isStillFile(node: StoredNode): Compare {
  if (node.kv.value.compare(BELOW_FILES) <= 0) return isUnwritten(node);
  return Compare.fromPartial({
    key: node.kv.key,
    target: TARGET.VALUE,
    result: Compare_CompareResult.GREATER,
    targetUnion: { $case: "value", value: BELOW_FILES },
  });
}
