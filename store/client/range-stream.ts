import type { RangeRequest, RangeResponse, RangeStreamResponse } from "../proto/gen/rpc.ts";
import { type Attempt, type CallContext, type CallPlan, callWithRetries } from "./call.ts";
import { TransportError } from "./failure.ts";
import { METHODS } from "./method.ts";

/** Reads a range with RangeStream and joins the chunks. A broken stream is retried from the start. */
export function streamRange(
  context: CallContext,
  request: RangeRequest,
  plan: CallPlan,
): Promise<RangeResponse> {
  return callWithRetries(context, plan, (attempt) => read(attempt, request));
}

async function read(
  { connection, metadata, signal, timeoutMs }: Attempt,
  request: RangeRequest,
): Promise<RangeResponse> {
  signal.throwIfAborted();
  const call = connection.stream(METHODS.rangeStream, metadata);
  // Our own cancel() emits an error after the iteration has ended.
  call.on("error", () => undefined);
  const cancel = () => call.cancel();
  signal.addEventListener("abort", cancel, { once: true });
  const timer = setTimeout(
    () => call.destroy(new TransportError("no answer in time", { maybeSent: true })),
    timeoutMs,
  );
  try {
    call.end(request);
    const chunks: RangeResponse[] = [];
    for await (const { rangeResponse } of call as AsyncIterable<RangeStreamResponse>) {
      if (rangeResponse !== undefined) chunks.push(rangeResponse);
    }
    const last = chunks.at(-1);
    if (last?.header === undefined)
      throw new TransportError("the store ended the stream before its last piece", { maybeSent: true });
    return { ...last, kvs: chunks.flatMap((chunk) => chunk.kvs) };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", cancel);
    cancel();
  }
}
