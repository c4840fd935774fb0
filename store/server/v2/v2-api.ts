import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { ROOT } from "../../auth/types.ts";
import { idText } from "../../raft/id-text.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ServiceTable } from "../rpc/service.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "../transport/http/exchange.ts";
import { BasicAuth } from "./basic-auth.ts";
import { cleanPath, decodePath, encodePath } from "./core/form.ts";
import type { KeyMethod } from "./core/key-request.ts";
import { runExpiry } from "./expiry.ts";
import { handleKeys } from "./keys.ts";
import { handleMembers } from "./members.ts";
import { Tree } from "./tree.ts";
import { WriteQueues } from "./write-queues.ts";

const KEY_METHODS: readonly KeyMethod[] = ["HEAD", "GET", "PUT", "POST", "DELETE"];

export interface V2ApiOptions {
  readonly table: ServiceTable;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly requestBytesMax: number;
  readonly requestTimeoutMs: number;
  readonly txnOpsMax: number;
  /** Aborted when the member shuts down. */
  readonly signal: AbortSignal;
}

export interface V2Api {
  /** Handles paths under /v2/. */
  readonly handle: HttpHandler;
  /** Resolves when background work has ended after the signal aborts. A rejection is a bug. */
  readonly stopped: Promise<void>;
}

/** Starts the v2 API. It calls the member's v3 services on the caller's behalf, so v3 permissions apply. */
export function startV2Api(options: V2ApiOptions): V2Api {
  const { replica, signal } = options;
  const logins = new BasicAuth({ ...options, auth: replica.state.auth });
  const parts = { ...options, logins, queues: new WriteQueues() };
  // The root user exists whenever auth is enabled.
  const asRoot = logins.userOf({ headers: new Map(), signal, peer: "this member", commonName: ROOT });
  return {
    handle: (request) => route(request, parts),
    stopped: runExpiry({ ...options, tree: new Tree(asRoot, options) }),
  };
}

async function route(
  request: HttpRequest,
  parts: V2ApiOptions & { readonly logins: BasicAuth; readonly queues: WriteQueues },
): Promise<HttpResponse> {
  const [, rawPath = "", query = ""] = /^([^?]*)\??(.*)$/s.exec(request.url) ?? [];
  const path = decodePath(rawPath);
  if (path === undefined) return plain(400, "400 Bad Request");
  if (cleanPath(path) !== path) {
    const Location = `${encodePath(cleanPath(path))}${query === "" ? "" : `?${query}`}`;
    return { status: 301, type: "", headers: { Location }, body: "" };
  }
  const asUser = parts.logins.userOf(request);
  let response: HttpResponse;
  if (/^\/v2\/keys(?:\/|$)/.test(path)) {
    const method = KEY_METHODS.find((known) => known === request.method);
    if (method === undefined) return notAllowed(KEY_METHODS);
    const target = { method, path: path.slice("/v2/keys".length).replace(/\/$/, ""), query };
    response = await handleKeys(request, target, { ...parts, tree: new Tree(asUser, parts) });
  } else if (/^\/v2\/(?:members(?:\/|$)|machines$)/.test(path)) {
    if (request.method !== "GET") return notAllowed(["GET"]);
    response = await handleMembers(path, { ...parts, asUser });
  } else return plain(404, "404 page not found\n");
  return {
    ...response,
    headers: { "X-Etcd-Cluster-Id": idText(parts.replica.clusterId), ...response.headers },
  };
}

function notAllowed(methods: readonly string[]): HttpResponse {
  return { ...plain(405, "Method Not Allowed\n"), headers: { Allow: methods.join(",") } };
}

function plain(status: number, body: string): HttpResponse {
  return { status, type: "text/plain; charset=utf-8", body };
}
