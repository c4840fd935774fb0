import type { Metadata } from "@grpc/grpc-js";
import { backoffMs } from "../../base/async/backoff.ts";
import type { Clock } from "../../base/async/clock.ts";
import type { Random } from "../../base/random.ts";
import { type AuthToken, callMetadata, type Token } from "./auth-token.ts";
import { ClientError } from "./client-error.ts";
import type { Connection } from "./connection.ts";
import type { Connections } from "./connections.ts";
import { type Failure, failureOf } from "./failure.ts";
import type { ClientLimits } from "./limits.ts";
import type { Method } from "./method.ts";

/** Timers can fire this much early. */
const TIMER_SLACK_MS = 5;

/** What every call of one client shares. */
export interface CallContext {
  readonly connections: Connections;
  readonly limits: ClientLimits;
  readonly clock: Clock;
  readonly random: Random;
  readonly auth: AuthToken | undefined;
}

export interface CallPlan {
  /** The action, for error messages: "read key /a". */
  readonly what: string;
  /**
   * Whether it is safe to retry after a lost response. Other requests are retried only if they provably were not sent
   * (at-most-once writes, as in `retry.go` of etcd's client).
   */
  readonly repeatable: boolean;
  readonly signal: AbortSignal;
  /** Use only this connection. The caller closes it. */
  readonly connection?: Connection;
}

export interface Attempt {
  readonly connection: Connection;
  readonly metadata: Metadata;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** A unary RPC, retried as the plan allows. Throws ClientError, or the signal's reason. */
export function callUnary<Request, Response>(
  context: CallContext,
  method: Method<Request, Response>,
  request: Request,
  plan: CallPlan,
): Promise<Response> {
  return callWithRetries(context, plan, (attempt) => attempt.connection.unary(method, request, attempt));
}

/** Runs `attempt` on one endpoint after another until it succeeds, is unsafe to retry, or reaches a limit. */
export async function callWithRetries<Result>(
  context: CallContext,
  plan: CallPlan,
  attempt: (attempt: Attempt) => Promise<Result>,
): Promise<Result> {
  const { clock, connections, limits, random } = context;
  const deadline = { atMs: clock.monotonicMs() + limits.callTimeoutMs };
  const tried = new Map<string, string>();
  for (let tries = 0; ; tries++) {
    plan.signal.throwIfAborted();
    const outcome = await tryOnce(context, plan, { deadline, tried, attempt });
    if ("result" in outcome) return outcome.result;
    const { connection, failure } = outcome;
    const leftMs = deadline.atMs - clock.monotonicMs();
    // If the call's deadline cut this attempt short, the endpoint's previous error is more informative.
    const isCutShort = leftMs < TIMER_SLACK_MS && !failure.responded && tried.has(connection.endpoint.text);
    if (!isCutShort) tried.set(connection.endpoint.text, failure.detail);
    const waitMs = backoffMs(Math.floor(tries / connections.endpointCount), backoffLimits(limits), random);
    if (failure.transient) {
      const { detail: reason, responded } = failure;
      connections.failed(connection, { reason, responded, retryInMs: waitMs });
    }
    const again = failure.transient && (plan.repeatable || !failure.maybeSent);
    if (!again || plan.connection?.closed || waitMs >= leftMs || tries >= limits.retriesMax) {
      throw clientError({ plan, failure, tried, endpoint: connection.endpoint.text });
    }
    await clock.sleep(waitMs, { signal: plan.signal });
  }
}

export function backoffLimits(limits: ClientLimits): { readonly baseMs: number; readonly maxMs: number } {
  return { baseMs: limits.backoffBaseMs, maxMs: limits.backoffMaxMs };
}

/** A learner rejected the request without executing it, and there are other endpoints to try. */
export function isLearnerAmongOthers(context: CallContext, failure: Failure): boolean {
  return failure.code === "NotSupportedForLearner" && context.connections.endpointCount > 1;
}

async function tryOnce<Result>(
  context: CallContext,
  plan: CallPlan,
  options: {
    /** Extended by the duration of each endpoint's first DNS lookup. */
    readonly deadline: { atMs: number };
    readonly tried: ReadonlyMap<string, string>;
    readonly attempt: (attempt: Attempt) => Promise<Result>;
  },
): Promise<{ readonly connection: Connection; readonly failure: Failure } | { readonly result: Result }> {
  const { deadline, tried } = options;
  const { signal } = plan;
  const within = (limitMs: number) =>
    Math.max(1, Math.min(limitMs, deadline.atMs - context.clock.monotonicMs()));
  let connection = plan.connection ?? context.connections.current();
  let begun = false;
  let token: Token | undefined;
  try {
    const beganAtMs = context.clock.monotonicMs();
    const onLookupEnd = () => {
      if (!tried.has(connection.endpoint.text)) deadline.atMs += context.clock.monotonicMs() - beganAtMs;
    };
    const dial = { timeoutMs: within(context.limits.dialTimeoutMs), signal, onLookupEnd };
    if (plan.connection === undefined) connection = await context.connections.settled(connection, dial);
    else await connection.settled(dial);
    token = await context.auth?.get({ connection, signal, timeoutMs: context.limits.tryTimeoutMs });
    const metadata = callMetadata(token);
    const timeoutMs = within(context.limits.tryTimeoutMs);
    begun = true;
    const result = await options.attempt({ connection, metadata, timeoutMs, signal });
    context.connections.succeeded(connection);
    return { result };
  } catch (error) {
    signal.throwIfAborted();
    const found = failureOf(error);
    // If authentication failed, the request itself was never sent.
    const failure = { ...found, maybeSent: found.maybeSent && begun };
    const isWrongMember = plan.connection === undefined && isLearnerAmongOthers(context, failure);
    if (!failure.transient && !isWrongMember) context.connections.succeeded(connection);
    const isRecoverable = isWrongMember || (token !== undefined && context.auth?.forget(token, failure));
    return {
      connection,
      failure: isRecoverable ? { ...failure, transient: true, maybeSent: false } : failure,
    };
  }
}

function clientError(options: {
  readonly plan: CallPlan;
  readonly failure: Failure;
  readonly tried: ReadonlyMap<string, string>;
  readonly endpoint: string;
}): ClientError {
  const { plan, failure, tried, endpoint } = options;
  const { code, detail, cause } = failure;
  const harmless = failure.transient && (plan.repeatable || !failure.maybeSent);
  const retryable = harmless || code === "TooManyRequests";
  const others = [...tried].map(([name, reason]) => `${name} (${reason})`).join(", ");
  const message = (() => {
    if (!failure.transient) return `Cannot ${plan.what} at ${endpoint}: ${detail}`;
    if (harmless) return `Cannot ${plan.what}: no endpoint responded; tried ${others}`;
    return `The request to ${plan.what} at ${endpoint} may or may not have been applied, and was not retried: ${detail}`;
  })();
  return new ClientError(code, message, { detail, retryable, cause });
}

/** The plan of a call that is not safe to repeat. */
export function once(what: string, { signal }: Pick<CallPlan, "signal">): CallPlan {
  return { what, repeatable: false, signal };
}
