import type { RangeRequest, RangeResponse, RangeStreamResponse } from "../proto/gen/rpc.ts";
import { type CallContext, type CallPlan, callWithRetries, type Try } from "./call.ts";
import { TransportTrouble } from "./failure.ts";
import { METHODS } from "./method.ts";

/** Reads a range with RangeStream and joins the chunks. A broken stream is retried from the start. */
export function rangeInPieces(
  context: CallContext,
  request: RangeRequest,
  plan: CallPlan,
): Promise<RangeResponse> {
  return callWithRetries(context, plan, (attempt) => read(attempt, request));
}

async function read(
  { connection, metadata, signal, timeoutMs }: Try,
  request: RangeRequest,
): Promise<RangeResponse> {
  signal.throwIfAborted();
  const call = connection.stream(METHODS.rangeStream, metadata);
  // Our own cancel() emits an error after the iteration has ended.
  call.on("error", () => undefined);
  const cancel = () => call.cancel();
  signal.addEventListener("abort", cancel, { once: true });
  const timer = setTimeout(
    () => call.destroy(new TransportTrouble("no answer in time", { left: true })),
    timeoutMs,
  );
  try {
    call.end(request);
    const pieces: RangeResponse[] = [];
    for await (const { rangeResponse } of call as AsyncIterable<RangeStreamResponse>) {
      if (rangeResponse !== undefined) pieces.push(rangeResponse);
    }
    const last = pieces.at(-1);
    if (last?.header === undefined)
      throw new TransportTrouble("the store ended the stream before its last piece", { left: true });
    return { ...last, kvs: pieces.flatMap((piece) => piece.kvs) };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", cancel);
    cancel();
  }
}
