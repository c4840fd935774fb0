import { type Clock, TIMER_MS_MAX } from "../../../../base/clock.ts";
import { GRPC_CODE } from "../../../proto/errors.ts";
import { type CallContext, CallError } from "../../rpc/service.ts";
import { parseTimeoutMs } from "../grpc/wire.ts";
import type { HttpRequest } from "../http/exchange.ts";

const METADATA_PREFIX = "grpc-metadata-";

/**
 * What a handler sees of a request: Authorization, the headers `Grpc-Metadata-*`, and the deadline of `Grpc-Timeout`. It does not
 * see the certificate. Throws CallError.
 */
export function contextOf({ headers, peer, signal }: HttpRequest, clock: Pick<Clock, "sleep">): CallContext {
  const metadata = new Map<string, string>();
  for (const [name, value] of headers) {
    if (name === "authorization") metadata.set(name, value);
    else if (name.startsWith(METADATA_PREFIX)) metadata.set(name.slice(METADATA_PREFIX.length), value);
  }
  const timeout = headers.get("grpc-timeout") ?? "";
  const timeoutMs = timeout === "" ? 0 : parseTimeoutMs(timeout);
  if (timeoutMs === undefined)
    throw new CallError(GRPC_CODE.invalidArgument, `invalid grpc-timeout: ${timeout}`);
  if (timeoutMs === 0 || timeoutMs > TIMER_MS_MAX) return { metadata, peer, signal };
  const ending = new AbortController();
  clock.sleep(timeoutMs, { signal }).then(
    () => ending.abort(new CallError(GRPC_CODE.deadlineExceeded, "context deadline exceeded")),
    (reason: unknown) => ending.abort(reason),
  );
  return { metadata, peer, signal: ending.signal };
}
