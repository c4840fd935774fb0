import { ProtoFields } from "../../backup/proto-fields.ts";
import { RangeRequest, ResponseHeader, TxnRequest } from "../../proto/gen/rpc.ts";
import { decodeRequest, type Handler, type ServiceTable } from "../../server/rpc/service.ts";
import { callSpecOf, checkSize, type PassOptions, passThrough } from "./pass-through.ts";

/** Returns the linearizable form of a serializable read, or undefined for any other request. */
type ToLinearizable = (request: Uint8Array) => Uint8Array | undefined;

const RANGE_STREAM = "/etcdserverpb.KV/RangeStream";

/**
 * `--experimental-serializable-ordering`: if a serializable read returns an older revision than the proxy has already
 * served, it is retried as a linearizable read.
 */
export function orderedReads(options: PassOptions): ServiceTable {
  let newest = 0;
  const ordered = (path: string, toLinearizable?: ToLinearizable): [string, Handler] => [
    path,
    {
      kind: "unary",
      call: async (request, context) => {
        checkSize(request, options);
        const floor = newest;
        const forward = (bytes: Uint8Array) =>
          options.members.unary(callSpecOf(path, context, options), bytes, context);
        let response = await forward(request);
        const again = revisionOf(response) < floor ? toLinearizable?.(request) : undefined;
        if (again !== undefined) response = await forward(again);
        newest = Math.max(newest, revisionOf(response));
        return response;
      },
    },
  ];
  const stream = passThrough(RANGE_STREAM, options);
  return new Map<string, Handler>([
    ordered("/etcdserverpb.KV/Range", linearizableRange),
    ordered("/etcdserverpb.KV/Txn", linearizableTxn),
    ordered("/etcdserverpb.KV/Put"),
    ordered("/etcdserverpb.KV/DeleteRange"),
    // Always linearizable: the revision arrives in the last message, too late for a retry.
    [
      RANGE_STREAM,
      { kind: "stream", call: (requests, ...rest) => stream(linearizableRanges(requests), ...rest) },
    ],
  ]);
}

function revisionOf(response: Uint8Array): number {
  return ResponseHeader.decode(new ProtoFields(response).bytes(1)).revision;
}

function linearizableRange(request: Uint8Array): Uint8Array | undefined {
  const range = decodeRequest(RangeRequest, request);
  return range.serializable ? RangeRequest.encode({ ...range, serializable: false }).finish() : undefined;
}

/** A transaction is serializable if it contains only serializable reads. */
function linearizableTxn(request: Uint8Array): Uint8Array | undefined {
  const txn = decodeRequest(TxnRequest, request);
  const operations = [...txn.success, ...txn.failure].map((operation) => operation.request);
  if (!operations.every((one) => one?.$case === "requestRange" && one.value.serializable)) return undefined;
  const linearizable = ({ request: one }: TxnRequest["success"][number]) => ({
    request: one?.$case === "requestRange" ? { ...one, value: { ...one.value, serializable: false } } : one,
  });
  return TxnRequest.encode({
    ...txn,
    success: txn.success.map(linearizable),
    failure: txn.failure.map(linearizable),
  }).finish();
}

async function* linearizableRanges(requests: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const request of requests) yield linearizableRange(request) ?? request;
}
