import { FLEET_LEASE_KEY } from "../../proto/extensions.ts";
import type { CallContext, StreamHandler } from "../../server/rpc/service.ts";
import { requiresLeader, tokenOf } from "./login.ts";
import { type MemberCall, tooLarge } from "./member-call.ts";
import type { CallSpec } from "./member-connection.ts";
import type { MemberPool } from "./member-pool.ts";

/** `--max-send-bytes` and `--max-recv-bytes`. */
export interface MessageLimits {
  readonly requestBytesMax: number;
  readonly responseBytesMax: number;
}

export interface PassOptions extends MessageLimits {
  readonly members: MemberPool;
}

/** The only headers forwarded, apart from the token and `hasleader`. */
const PASSED_HEADERS = ["grpc-timeout", "client-api-version", FLEET_LEASE_KEY];

/**
 * Forwards any call to the current member as opaque bytes, with backpressure in both directions. Never retries, because
 * a member that failed may already have applied the call.
 */
export function passThrough(path: string, options: PassOptions): StreamHandler {
  return async (requests, respond, context) =>
    options.members.call(callSpecOf(path, context, options), context, async (call) => {
      sendAll(requests, call, options).catch((error: unknown) => call.cancel(error));
      for await (const response of call.responses()) await respond(response);
    });
}

/** Describes the upstream call for a client's call. Throws StoreError InvalidAuthToken. */
export function callSpecOf(
  path: string,
  context: CallContext,
  { responseBytesMax }: MessageLimits,
): CallSpec {
  const headers: Record<string, string> = {};
  for (const name of PASSED_HEADERS) {
    const value = context.metadata.get(name);
    if (value !== undefined && /^[\w.-]{1,32}$/.test(value)) headers[name] = value;
  }
  return {
    path,
    login: tokenOf(context),
    requiresLeader: requiresLeader(context),
    headers,
    responseBytesMax,
  };
}

/** Throws CallError. */
export function checkSize({ length }: Uint8Array, { requestBytesMax }: MessageLimits): void {
  if (length > requestBytesMax) throw tooLarge("request", length, requestBytesMax);
}

async function sendAll(
  requests: AsyncIterable<Uint8Array>,
  call: MemberCall,
  limits: MessageLimits,
): Promise<void> {
  for await (const request of requests) {
    checkSize(request, limits);
    await call.waitForCapacity();
    call.send(request);
  }
  call.endRequests();
}
