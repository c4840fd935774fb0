import { untilAborted } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import {
  linesRightKey,
  readTailAnswer,
  type TailRefusal,
  tailQuestion,
} from "../../../conf/fleet/tail-query.ts";
import { unlessDenied } from "../../../ctl/fleet/agents/read-fleet.ts";
import { statusKeyOf } from "../../../ctl/fleet/key-names.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { TailMessage, TailState } from "../../protocol/host.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { Asker } from "./agent-query.ts";
import { hostIdOf } from "./host-feed.ts";
import type { Expected, TailEndpoint } from "./tail-endpoint.ts";

/** A revoked permission ends a running tail within this time. */
const CHECK_RIGHT_EVERY_MS = 2_000;
/** The delay before the next query, after an upload ended or the agent refused. */
const RETRY_MS = { ended: 1_000, refused: 5_000 } as const;
/** Longer than the agent's connect timeout. */
const CALL_MS_MAX = 15_000;
const PATH_CHARACTERS_MAX = 4_096;

interface Look {
  readonly id: string;
  readonly path: string;
  readonly door: TailEndpoint;
}

/** The `tail/ID?path=` feed. It survives agent restarts and config changes. */
export async function* tailFeed(
  door: TailEndpoint,
  context: RequestContext,
  params: ViewParams,
): AsyncGenerator<TailMessage> {
  const id = hostIdOf(params);
  const path = params.query.get("path") ?? "";
  if (path === "" || path.length > PATH_CHARACTERS_MAX)
    throw new ApiError("invalid", "This address names no task.");
  await checkRight(context, id);
  const over = new AbortController();
  const guarded = { ...context, signal: AbortSignal.any([context.signal, over.signal]) };
  const guard = keepCheckingRight(guarded, id).catch((error) => over.abort(error));
  try {
    yield { state: { kind: "asking" }, items: [] };
    for (;;) {
      const refusal = yield* lookOnce(guarded, { id, path, door });
      yield { state: refusal ?? { kind: "asking" }, items: [] };
      await context.clock.sleep(refusal ? RETRY_MS.refused : RETRY_MS.ended, guarded);
    }
  } catch (error) {
    guarded.signal.throwIfAborted();
    throw isDenied(error) ? noRightToAsk(hostKeys(context.prefix, id).questions) : error;
  } finally {
    over.abort(new Error("nobody looks at the lines"));
    await guard;
  }
}

async function checkRight({ client, prefix, signal }: RequestContext, id: string): Promise<void> {
  const read = await unlessDenied(client.get(linesRightKey(prefix, id), { signal }));
  if (read === undefined) throw noRightToLines({ prefix, id });
}

/** Rejects when the permission is revoked or the store cannot confirm it. */
async function keepCheckingRight(context: RequestContext, id: string): Promise<never> {
  for (;;) {
    await context.clock.sleep(CHECK_RIGHT_EVERY_MS, context);
    await checkRight(context, id);
  }
}

/** One query and one upload. Returns why the agent isn't sending, or undefined if the upload or the query ended. */
async function* lookOnce(
  context: RequestContext,
  { id, path, door }: Look,
): AsyncGenerator<TailMessage, TailState | undefined> {
  await using asker = new Asker(context, id);
  using expected = door.expect();
  const over = new AbortController();
  const signal = AbortSignal.any([context.signal, over.signal]);
  const answers = asker.ask(tailQuestion({ path, url: context.advertisedUrl, id: expected.id }), signal);
  try {
    let first = await answers.next();
    if (first.value === "silent") {
      yield { state: silentState({ isAlive: await isAlive(context, id) }), items: [] };
      first = await answers.next();
    }
    const refusal = admit(first, { expected, context });
    if (first.done || refusal !== undefined) return refusal;
    // The agent responds again if it cannot connect or its task is gone.
    const last = answers.next().then((answer) => admit(answer, { expected, context }));
    const rows = await Promise.race([expected.call, last, lateCall(context, signal)]);
    signal.throwIfAborted();
    if (rows === undefined || "kind" in rows) return rows;
    yield { state: { kind: "live" }, items: [] };
    const reader = rows[Symbol.asyncIterator]();
    for (;;) {
      const row = await untilAborted(reader.next(), { signal });
      if (row.done) return undefined;
      if (row.value.length > 0) yield { state: { kind: "live" }, items: row.value };
    }
  } finally {
    over.abort(new Error("the look is over"));
    await answers.return(undefined);
  }
}

/** Authorizes the upload if the agent accepted. Otherwise returns why no lines will come. */
function admit(
  { value }: IteratorResult<Buffer | "silent">,
  { expected, context }: { readonly expected: Expected; readonly context: RequestContext },
): TailState | undefined {
  if (!Buffer.isBuffer(value)) return undefined;
  const answer = readTailAnswer(value);
  if (answer === undefined) return UNREADABLE;
  if ("why" in answer) return refusedState(answer, context);
  expected.admit(answer.secretHash);
  return undefined;
}

/** Times out if the agent died after responding, or if a proxy buffers the whole request. */
async function lateCall({ clock, advertisedUrl }: RequestContext, signal: AbortSignal): Promise<TailState> {
  await sleepUnlessAborted(clock, CALL_MS_MAX, { signal });
  return refusedState(
    {
      why: "unreachable",
      reason: `The agent has agreed, and has not called ${advertisedUrl}`,
    },
    { advertisedUrl },
  );
}

/** Assumes that the agent is alive if the user may not read its status. */
async function isAlive({ client, prefix, signal }: RequestContext, id: string): Promise<boolean> {
  const read = await unlessDenied(client.get(statusKeyOf(hostKeys(prefix, id).list), { signal }));
  return read === undefined || read.kv !== undefined;
}

const ADVERTISE = "--advertise-url of logctl console, or --advertise-console-url of logstore";

const NEXT: ReadonlyMap<string, string> = new Map([
  ["off", "Set liveTail.enabled: true there, and restart the agent."],
  [
    "address",
    `Name an address of the console on one of those hosts with ${ADVERTISE}. Or add the console's host to liveTail.hosts in the agent's own file.`,
  ],
  ["plain", "Serve the console over https, with a certificate that the store's authority has signed."],
  ["task", "The page of the host shows the tasks that run."],
  ["busy", "Close another live tail of this host. This one then starts by itself."],
  [
    "unreachable",
    `Let the console listen on an address that agents reach, and name it with ${ADVERTISE}. Look at firewalls and proxies between them too.`,
  ],
]);

export function refusedState(
  { why, reason }: TailRefusal,
  { advertisedUrl }: Pick<RequestContext, "advertisedUrl">,
): TailState {
  // No `liveTail.hosts` setting lets an agent reach another machine's loopback address.
  const isLocal = /^https?:\/\/(?:localhost\b|127\.|0\.0\.0\.0|\[::1?\])/.test(advertisedUrl);
  const next = NEXT.get(why === "address" && isLocal ? "unreachable" : why);
  return { kind: "stuck", problem: `${reason}.`, next: next ?? "The agent's log has more about it." };
}

export const UNREADABLE: TailState = {
  kind: "stuck",
  problem: "The agent's answer cannot be read.",
  next: "Use a console that is as new as the agent.",
};

export function silentState({ isAlive }: { readonly isAlive: boolean }): TailState {
  return isAlive
    ? {
        kind: "stuck",
        problem: "The agent does not answer.",
        next: "Most likely it is too old for live tail: upgrade it. If it has a login, run logctl fleet enroll for it again.",
      }
    : {
        kind: "stuck",
        problem: "No agent runs on this host.",
        next: "Start it. Its lines then appear here.",
      };
}

export function noRightToLines({ prefix, id }: { readonly prefix: string; readonly id: string }): ApiError {
  const grant = `logctl role grant-permission ROLE read ${linesRightKey(prefix, id)}`;
  return new ApiError(
    "denied",
    `This login may not see the lines of ${id}. An administrator allows it with: ${grant}`,
  );
}

export function noRightToAsk(folder: string): ApiError {
  const grant = `logctl role grant-permission ROLE --prefix readwrite ${folder}`;
  return new ApiError(
    "denied",
    `This login may not ask the agent. An administrator allows it with: ${grant}`,
  );
}
