import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "../../../base/log/logger.ts";
import { ACTIONS_PATH, HEADER_FEED, LOGIN_PATH, LOGOUT_PATH, STREAM_PATH } from "../../protocol/api.ts";
import { ApiError, isUnexpected, problemOf, STATUS_OF } from "./api-error.ts";
import type { Authenticator, Principal } from "./authenticator.ts";
import type { BuiltPage } from "./built-page.ts";
import { BodyBudget, readJson, SECURITY_HEADERS, sendJson } from "./messages.ts";
import type { Action, AgentEndpoint, ConsoleModule, Feed, RequestContext } from "./module.ts";
import { type PageFile, pageFiles } from "./page-files.ts";
import { requesterOf } from "./requester.ts";
import type { StoreUser } from "./store-user.ts";
import { serveStream } from "./stream.ts";

/** Limits on concurrent streams and actions. */
export const REQUESTS_MAX = { ofUser: 64, ofAll: 512 };
/** Enough for the largest list that the store accepts, escaped inside JSON. */
export const ACTION_BYTES_MAX = 4 * 1024 * 1024;
const LOGIN_BYTES_MAX = 8 * 1024;
const AGENT_ENDPOINTS_PATH = "agents/";

export interface RoutesOptions {
  readonly page: BuiltPage;
  readonly modules: readonly ConsoleModule[];
  readonly authenticator: Authenticator;
  readonly contextOf: (principal: Principal, gone: AbortSignal) => RequestContext;
  readonly log: Logger;
}

/** Dispatches each request to its handler. */
export class Routes {
  readonly #options: RoutesOptions;
  readonly #files: ReadonlyMap<string, PageFile>;
  readonly #feeds: ReadonlyMap<string, Feed>;
  readonly #actions: ReadonlyMap<string, Action>;
  readonly #agentEndpoints: ReadonlyMap<string, AgentEndpoint>;
  readonly #inFlight = new Map<ServerResponse, StoreUser>();
  readonly #bodies = new BodyBudget();

  constructor(options: RoutesOptions) {
    const { page, modules } = options;
    this.#options = options;
    this.#files = pageFiles(page);
    this.#feeds = new Map(modules.flatMap((segment) => Object.entries(segment.feeds ?? {})));
    this.#actions = new Map(modules.flatMap((segment) => Object.entries(segment.actions ?? {})));
    this.#agentEndpoints = new Map(
      modules.flatMap((segment) => Object.entries(segment.agentEndpoints ?? {})),
    );
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController();
    response.once("close", () => gone.abort(new ApiError("failed", "The client disconnected.")));
    for (const [name, value] of SECURITY_HEADERS) response.setHeader(name, value);
    try {
      await this.#route(request, response, gone.signal);
    } catch (error) {
      if (gone.signal.aborted) return;
      if (isUnexpected(error)) this.#options.log.error({ err: error }, "a request has failed");
      if (response.headersSent) return void response.destroy();
      // Otherwise Node would drain the rest of the request body, however long it is.
      if (!request.complete) response.setHeader("connection", "close");
      const problem = problemOf(error);
      sendJson(response, STATUS_OF[problem.code], problem);
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse, gone: AbortSignal): Promise<void> {
    const url = URL.parse(`http://console${request.url}`);
    const path = url?.pathname.slice(1) ?? "/";
    const below = (folder: string) => (path.startsWith(folder) ? path.slice(folder.length) : "");
    const { authenticator, page } = this.#options;
    const isPost = request.method === "POST";

    const file = this.#files.get(path);
    if (file !== undefined && ["GET", "HEAD"].includes(request.method ?? "")) return file(request, response);
    if (requesterOf(request).isCrossOrigin)
      throw new ApiError("refused", "Cross-origin requests are not allowed.");
    const endpoint = this.#agentEndpoints.get(below(AGENT_ENDPOINTS_PATH).split("/")[0] ?? "");
    if (endpoint !== undefined && isPost) return endpoint(request, response);

    if (isPost && [LOGIN_PATH, LOGOUT_PATH].includes(path)) {
      const body = await readJson(request, LOGIN_BYTES_MAX);
      response.setHeader(
        "set-cookie",
        path === LOGIN_PATH
          ? await authenticator.logIn(request, body, { signal: gone })
          : authenticator.logOut(request),
      );
      return sendJson(response, 200, {});
    }
    const act = this.#actions.get(below(ACTIONS_PATH));
    if (act !== undefined && isPost) {
      return this.#withContext({ request, response, gone }, async (context) => {
        using share = this.#bodies.share();
        sendJson(response, 200, await act(context, await readJson(request, ACTION_BYTES_MAX, share)));
      });
    }
    if (url === null || request.method !== "GET" || below(STREAM_PATH) === "")
      throw new ApiError(
        "missing",
        "Unknown URL path. If the console is behind a reverse proxy, the proxy must strip its path prefix.",
      );
    const [view = "", ...rest] = below(STREAM_PATH).split("/").map(decoded);
    const subscription = {
      feeds: this.#feedsOf(view),
      params: { path: rest, query: url.searchParams },
      page: page.digest,
    };
    return this.#withContext({ request, response, gone }, (context) =>
      serveStream(response, context, subscription),
    );
  }

  async #withContext(
    {
      request,
      response,
      gone,
    }: { readonly request: IncomingMessage; readonly response: ServerResponse; readonly gone: AbortSignal },
    serve: (context: RequestContext) => Promise<void>,
  ): Promise<void> {
    using principal = await this.#options.authenticator.authenticate(request);
    const own = [...this.#inFlight.values()].filter((user) => user === principal.user);
    if (own.length >= REQUESTS_MAX.ofUser || this.#inFlight.size >= REQUESTS_MAX.ofAll)
      throw new ApiError("busy", "Too many console tabs are open. Close some and retry.");
    this.#inFlight.set(response, principal.user);
    try {
      await serve(this.#options.contextOf(principal, gone));
    } finally {
      this.#inFlight.delete(response);
    }
  }

  #feedsOf(view: string): ReadonlyMap<string, Feed> {
    const header = this.#feeds.get(HEADER_FEED);
    const feeds = new Map(header === undefined ? [] : [[HEADER_FEED, header]]);
    return feeds.set(view, this.#feeds.get(view) ?? noSuchView);
  }
}

function noSuchView(): never {
  throw new ApiError("missing", "Unknown view.");
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    throw new ApiError("invalid", "The URL contains invalid percent-encoding.");
  }
}
