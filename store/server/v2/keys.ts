import type { Clock } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import { type HttpRequest, type HttpResponse, JSON_TYPE, readBody } from "../transport/http/exchange.ts";
import { isAuthError } from "./basic-auth.ts";
import type { Change } from "./core/change.ts";
import { parseForm } from "./core/form.ts";
import { changeJson, errorJson, listingJson } from "./core/json.ts";
import { type KeyMethod, type KeyRequest, parseKeyRequest, type Write } from "./core/key-request.ts";
import { planWrite } from "./core/plan.ts";
import { V2_ERRORS, V2Error } from "./core/v2-error.ts";
import type { Tree } from "./tree.ts";
import { openWait } from "./wait.ts";
import type { WriteQueues } from "./write-queues.ts";

const FORM_TYPE = /^\s*application\/x-www-form-urlencoded\s*(?:;|$)/i;
/** Percent-encoding triples a byte. */
const FORM_BYTES_PER_BYTE = 3;

export interface KeysOptions {
  readonly replica: Pick<Replica, "status" | "state">;
  readonly clock: Clock;
  readonly requestBytesMax: number;
  readonly requestTimeoutMs: number;
  readonly queues: WriteQueues;
  readonly tree: Tree;
}

/** The part of a request after /v2/keys. */
export interface KeyTarget {
  readonly method: KeyMethod;
  readonly path: string;
  readonly query: string;
}

/** Handles a request to /v2/keys. */
export async function handleKeys(
  http: HttpRequest,
  { method, path, query }: KeyTarget,
  options: KeysOptions,
): Promise<HttpResponse> {
  try {
    const request = parseKeyRequest(method, path, parseForm([await formOf(http, options), query]));
    const { status, revision, body } = await execute(request, http, options);
    const { commit, term } = options.replica.status;
    const headers = { "X-Etcd-Index": `${revision}`, "X-Raft-Index": `${commit}`, "X-Raft-Term": `${term}` };
    return { status, type: JSON_TYPE, headers, body };
  } catch (thrown) {
    const error = asV2Error(thrown);
    const headers = { "X-Etcd-Index": `${error.index}` };
    return { status: V2_ERRORS[error.code][1], type: JSON_TYPE, headers, body: errorJson(error) };
  }
}

async function formOf(http: HttpRequest, { requestBytesMax }: KeysOptions): Promise<string> {
  const hasForm =
    ["PUT", "POST"].includes(http.method) && FORM_TYPE.test(http.headers.get("content-type") ?? "");
  if (!hasForm) return "";
  const body = await readBody(http, requestBytesMax * FORM_BYTES_PER_BYTE);
  if (body === undefined) throw new StoreError("RequestTooLarge");
  return body.toString("latin1");
}

async function execute(
  request: KeyRequest,
  http: HttpRequest,
  options: KeysOptions,
): Promise<Pick<HttpResponse, "status" | "body"> & { readonly revision: number }> {
  const { tree, clock, replica } = options;
  if (request.kind === "get") {
    const listing = await tree.get(request);
    return { status: 200, revision: listing.revision, body: listingJson(listing, clock.wallMs()) };
  }
  if (request.kind === "wait") {
    const { revision, lines } = await openWait(request, { tree, clock, state: replica.state });
    return { status: 200, revision, body: lines };
  }
  const change = await write(request, http, options);
  const status = change.previous === undefined ? 201 : 200;
  return { status, revision: change.node.modifiedIndex, body: changeJson(change, request) };
}

async function write(request: Write, http: HttpRequest, options: KeysOptions): Promise<Change> {
  const { tree, clock, queues, requestTimeoutMs } = options;
  const { kind, path } = request;
  const deadlineMs = clock.monotonicMs() + requestTimeoutMs;
  const needsChildren = kind === "delete" && request.isDirectory && !request.isRecursive;
  const run = () =>
    tree.write({ path, needsChildren, deadlineMs, plan: (view, nowMs) => planWrite(request, view, nowMs) });
  // Concurrent sets of one file don't conflict.
  if (kind === "set" && !request.isRefresh) return run();
  // Check read permission first, so that unauthorized callers can't fill the queue.
  await tree.read([], { isLocal: true });
  return queues.run(path, run, http);
}

/** Clients retry status 500 on another member, so a request that every member would reject gets 400. */
function asV2Error(error: unknown): V2Error {
  if (error instanceof V2Error) return error;
  if (!(error instanceof StoreError)) throw error;
  if (isAuthError(error)) return new V2Error("Unauthorized", "Insufficient credentials");
  const isTooLarge = error.code === "RequestTooLarge" || error.code === "TooManyOps";
  return new V2Error(isTooLarge ? "BadForm" : "Internal", error.message);
}
