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

/** A timer may fire this much before its time. */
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
  /** What is being done, for the message: "read key /a". */
  readonly what: string;
  /**
   * May the store be asked again when the answer got lost? Reads, and what twice does no harm. Everything else is sent
   * again only where it provably did not leave (etcd client `retry.go`: write at most once).
   */
  readonly repeatable: boolean;
  readonly signal: AbortSignal;
  /** Ask this connection and no other; the caller closes it. */
  readonly connection?: Connection;
}

/** What one try may use. */
export interface Try {
  readonly connection: Connection;
  readonly metadata: Metadata;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** One request, one answer, with retries as the plan allows. Throws ClientError, or the signal's reason. */
export function callUnary<Request, Response>(
  context: CallContext,
  method: Method<Request, Response>,
  request: Request,
  plan: CallPlan,
): Promise<Response> {
  return callWithRetries(context, plan, (attempt) => attempt.connection.unary(method, request, attempt));
}

/** Runs `attempt` at one endpoint after another until it succeeds, may not be repeated, or the limits are reached. */
export async function callWithRetries<Result>(
  context: CallContext,
  plan: CallPlan,
  attempt: (attempt: Try) => Promise<Result>,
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
    // A try that the call's deadline has cut short says less about the endpoint than the one before it.
    const isCutShort = leftMs < TIMER_SLACK_MS && !failure.answered && tried.has(connection.endpoint.text);
    if (!isCutShort) tried.set(connection.endpoint.text, failure.detail);
    const waitMs = backoffMs(Math.floor(tries / connections.endpointCount), backoffLimits(limits), random);
    if (failure.transient) {
      const { detail: reason, answered } = failure;
      connections.failed(connection, { reason, answered, retryInMs: waitMs });
    }
    const again = failure.transient && (plan.repeatable || !failure.left);
    if (!again || plan.connection?.closed || waitMs >= leftMs || tries >= limits.retriesMax) {
      throw clientError({ plan, failure, tried, endpoint: connection.endpoint.text });
    }
    await clock.sleep(waitMs, { signal: plan.signal });
  }
}

export function backoffLimits(limits: ClientLimits): { readonly baseMs: number; readonly maxMs: number } {
  return { baseMs: limits.backoffBaseMs, maxMs: limits.backoffMaxMs };
}

/** A learner has refused the request before it did anything, and there are other endpoints to ask. */
export function isLearnerAmongOthers(context: CallContext, failure: Failure): boolean {
  return failure.code === "NotSupportedForLearner" && context.connections.endpointCount > 1;
}

async function tryOnce<Result>(
  context: CallContext,
  plan: CallPlan,
  options: {
    /** The first DNS lookup of each endpoint moves it back by the time that the lookup took. */
    readonly deadline: { atMs: number };
    readonly tried: ReadonlyMap<string, string>;
    readonly attempt: (attempt: Try) => Promise<Result>;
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
    // Signing in may have failed half-way; the request itself had not begun.
    const failure = { ...found, left: found.left && begun };
    const isWrongMember = plan.connection === undefined && isLearnerAmongOthers(context, failure);
    if (!failure.transient && !isWrongMember) context.connections.succeeded(connection);
    const isCurable = isWrongMember || (token !== undefined && context.auth?.forget(token, failure));
    return { connection, failure: isCurable ? { ...failure, transient: true, left: false } : failure };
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
  const harmless = failure.transient && (plan.repeatable || !failure.left);
  const retryable = harmless || code === "TooManyRequests";
  const others = [...tried].map(([name, reason]) => `${name} (${reason})`).join(", ");
  const message = (() => {
    if (!failure.transient) return `Cannot ${plan.what} at ${endpoint}: ${detail}`;
    if (harmless) return `Cannot ${plan.what}: no endpoint answered; tried ${others}`;
    return `Cannot tell whether it was carried out: ${plan.what} at ${endpoint}: ${detail}; not sent again`;
  })();
  return new ClientError(code, message, { detail, retryable, cause });
}
