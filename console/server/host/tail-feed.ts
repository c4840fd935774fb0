import { untilAborted } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import {
  encodeTailQuery,
  readTailResponse,
  type TailRefusal,
  tailPermissionKey,
} from "../../../conf/fleet/tail-query.ts";
import { unlessDenied } from "../../../ctl/fleet/agents/read-fleet.ts";
import { statusKeyOf } from "../../../ctl/fleet/key-names.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { TailMessage, TailState } from "../../protocol/host.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { AgentQueryClient } from "./agent-query.ts";
import { hostIdOf } from "./host-feed.ts";
import type { TailEndpoint, UploadSlot } from "./tail-endpoint.ts";

/** A revoked permission ends a running tail within this time. */
const PERMISSION_CHECK_MS = 2_000;
/** The delay before the next query, after an upload ended or the agent refused. */
const RETRY_MS = { ended: 1_000, refused: 5_000 } as const;
/** Longer than the agent's connect timeout. */
const CONNECT_MS_MAX = 15_000;
const PATH_CHARACTERS_MAX = 4_096;

interface TailTarget {
  readonly id: string;
  readonly path: string;
  readonly endpoint: TailEndpoint;
}

/** The `tail/ID?path=` feed. It survives agent restarts and config changes. */
export async function* tailFeed(
  endpoint: TailEndpoint,
  context: RequestContext,
  params: ViewParams,
): AsyncGenerator<TailMessage> {
  const id = hostIdOf(params);
  const path = params.query.get("path") ?? "";
  if (path === "" || path.length > PATH_CHARACTERS_MAX)
    throw new ApiError("invalid", "The URL does not contain a valid task path.");
  await checkPermission(context, id);
  const done = new AbortController();
  const guarded = { ...context, signal: AbortSignal.any([context.signal, done.signal]) };
  const guard = monitorPermission(guarded, id).catch((error) => done.abort(error));
  try {
    yield { state: { kind: "asking" }, items: [] };
    for (;;) {
      const refusal = yield* tailOnce(guarded, { id, path, endpoint });
      yield { state: refusal ?? { kind: "asking" }, items: [] };
      await context.clock.sleep(refusal ? RETRY_MS.refused : RETRY_MS.ended, guarded);
    }
  } catch (error) {
    guarded.signal.throwIfAborted();
    throw isDenied(error) ? queryDenied(hostKeys(context.prefix, id).queries) : error;
  } finally {
    done.abort(new Error("the tail feed was closed"));
    await guard;
  }
}

async function checkPermission({ client, prefix, signal }: RequestContext, id: string): Promise<void> {
  const read = await unlessDenied(client.get(tailPermissionKey(prefix, id), { signal }));
  if (read === undefined) throw linesDenied({ prefix, id });
}

/** Rejects when the permission is revoked or the store cannot confirm it. */
async function monitorPermission(context: RequestContext, id: string): Promise<never> {
  for (;;) {
    await context.clock.sleep(PERMISSION_CHECK_MS, context);
    await checkPermission(context, id);
  }
}

/** One query and one upload. Returns why the agent isn't sending, or undefined if the upload or the query ended. */
async function* tailOnce(
  context: RequestContext,
  { id, path, endpoint }: TailTarget,
): AsyncGenerator<TailMessage, TailState | undefined> {
  await using queries = new AgentQueryClient(context, id);
  using slot = endpoint.reserve();
  const done = new AbortController();
  const signal = AbortSignal.any([context.signal, done.signal]);
  const responses = queries.send(encodeTailQuery({ path, url: context.advertisedUrl, id: slot.id }), signal);
  try {
    let first = await responses.next();
    if (first.value === "silent") {
      yield { state: silentState({ isAlive: await isAlive(context, id) }), items: [] };
      first = await responses.next();
    }
    const refusal = authorizeUpload(first, { slot, context });
    if (first.done || refusal !== undefined) return refusal;
    // The agent responds again if it cannot connect or its task is gone.
    const last = responses.next().then((response) => authorizeUpload(response, { slot, context }));
    const rows = await Promise.race([slot.upload, last, uploadTimeout(context, signal)]);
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
    done.abort(new Error("the tail was closed"));
    await responses.return(undefined);
  }
}

/** Authorizes the upload if the agent accepted. Otherwise returns why no lines will come. */
function authorizeUpload(
  { value }: IteratorResult<Buffer | "silent">,
  { slot, context }: { readonly slot: UploadSlot; readonly context: RequestContext },
): TailState | undefined {
  if (!Buffer.isBuffer(value)) return undefined;
  const response = readTailResponse(value);
  if (response === undefined) return UNREADABLE;
  if ("why" in response) return refusedState(response, context);
  slot.authorize(response.secretHash);
  return undefined;
}

/** Times out if the agent died after responding, or if a proxy buffers the whole request. */
async function uploadTimeout(
  { clock, advertisedUrl }: RequestContext,
  signal: AbortSignal,
): Promise<TailState> {
  await sleepUnlessAborted(clock, CONNECT_MS_MAX, { signal });
  return refusedState(
    {
      why: "unreachable",
      reason: `The agent accepted the request but did not connect to ${advertisedUrl}`,
    },
    { advertisedUrl },
  );
}

/** Assumes that the agent is alive if the user may not read its status. */
async function isAlive({ client, prefix, signal }: RequestContext, id: string): Promise<boolean> {
  const read = await unlessDenied(client.get(statusKeyOf(hostKeys(prefix, id).list), { signal }));
  return read === undefined || read.kv !== undefined;
}

const ADVERTISE = "--advertise-url (logctl console) or --advertise-console-url (logstore)";

const ADVICE: ReadonlyMap<string, string> = new Map([
  ["off", "Set liveTail.enabled: true in the agent config and restart the agent."],
  [
    "address",
    `Add the console's host to liveTail.hosts in the agent config, or set ${ADVERTISE} to a URL on an allowed host.`,
  ],
  ["plain", "Serve the console over HTTPS, with a certificate signed by the store's CA."],
  ["task", "See the host's page for its running tasks."],
  ["busy", "Close another live tail of this host. This one then starts automatically."],
  [
    "unreachable",
    `Make the console listen on an address that agents can reach, and set ${ADVERTISE} to that address. Also check firewalls and proxies.`,
  ],
]);

function refusedState(
  { why, reason }: TailRefusal,
  { advertisedUrl }: Pick<RequestContext, "advertisedUrl">,
): TailState {
  // No `liveTail.hosts` setting lets an agent reach another machine's loopback address.
  const isLocal = /^https?:\/\/(?:localhost\b|127\.|0\.0\.0\.0|\[::1?\])/.test(advertisedUrl);
  const next = ADVICE.get(why === "address" && isLocal ? "unreachable" : why);
  return { kind: "stuck", problem: `${reason}.`, next: next ?? "See the agent's log for details." };
}

const UNREADABLE: TailState = {
  kind: "stuck",
  problem: "Cannot parse the agent's response.",
  next: "Upgrade the console to the agent's version or later.",
};

function silentState({ isAlive }: { readonly isAlive: boolean }): TailState {
  return isAlive
    ? {
        kind: "stuck",
        problem: "The agent is not responding.",
        next: "The agent may be too old for live tail: upgrade it. If it authenticates to the store, run logctl fleet enroll for it again.",
      }
    : {
        kind: "stuck",
        problem: "The agent is offline.",
        next: "Start the agent. The live tail resumes automatically.",
      };
}

function linesDenied({ prefix, id }: { readonly prefix: string; readonly id: string }): ApiError {
  const grant = `logctl role grant-permission ROLE read ${tailPermissionKey(prefix, id)}`;
  return new ApiError(
    "denied",
    `You do not have permission to view the log lines of ${id}. An administrator can grant it with: ${grant}`,
  );
}

function queryDenied(folder: string): ApiError {
  const grant = `logctl role grant-permission ROLE --prefix readwrite ${folder}`;
  return new ApiError(
    "denied",
    `You do not have permission to query the agent. An administrator can grant it with: ${grant}`,
  );
}
