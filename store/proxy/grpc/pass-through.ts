import { FLEET_LEASE_KEY } from "../../proto/extensions.ts";
import type { CallContext, StreamHandler } from "../../server/rpc/service.ts";
import { requiresLeader, tokenOf } from "./login.ts";
import { type MemberCall, tooLarge } from "./member-call.ts";
import type { CallPlan } from "./member-connection.ts";
import type { Members } from "./member-pool.ts";

/** `--max-send-bytes` and `--max-recv-bytes`. */
export interface MessageLimits {
  readonly requestBytesMax: number;
  readonly answerBytesMax: number;
}

export interface PassOptions extends MessageLimits {
  readonly members: Members;
}

/** Beside the token and `hasleader`, only these reach a member. */
const PASSED_HEADERS = ["grpc-timeout", "client-api-version", FLEET_LEASE_KEY];

/**
 * Carries any call to the member in use, without knowing its types. Each side is read only as fast as the other one takes it.
 * A call is never repeated, because a member that died may have carried it out.
 */
export function passThrough(path: string, options: PassOptions): StreamHandler {
  return async (requests, respond, context) =>
    options.members.call(planOf(path, context, options), context, async (call) => {
      sendAll(requests, call, options).catch((error: unknown) => call.cancel(error));
      for await (const answer of call.answers()) await respond(answer);
    });
}

/** The client's call as it goes to a member. Throws StoreError InvalidAuthToken. */
export function planOf(path: string, context: CallContext, { answerBytesMax }: MessageLimits): CallPlan {
  const headers: Record<string, string> = {};
  for (const name of PASSED_HEADERS) {
    const value = context.metadata.get(name);
    if (value !== undefined && /^[\w.-]{1,32}$/.test(value)) headers[name] = value;
  }
  return { path, login: tokenOf(context), requiresLeader: requiresLeader(context), headers, answerBytesMax };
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
    await call.room();
    call.send(request);
  }
  call.endRequests();
}
