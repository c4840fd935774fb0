import type { IncomingMessage, ServerResponse } from "node:http";
import type { Logger } from "../../../base/log/logger.ts";
import { ACTIONS_PATH, HEADER_TOPIC, LOGIN_PATH, LOGOUT_PATH, STREAM_PATH } from "../../protocol/api.ts";
import { isUnexpected, problemOf, Refusal, STATUS_OF } from "./api-error.ts";
import type { Admission, Gate } from "./authenticator.ts";
import type { BuiltPage } from "./built-page.ts";
import { BodyBudget, GUARDING_HEADERS, readJson, sendJson } from "./messages.ts";
import type { Action, Door, Part, Topic, Visit } from "./module.ts";
import { type PageFile, pageFiles } from "./page-files.ts";
import { requesterOf } from "./requester.ts";
import type { StoreUser } from "./store-user.ts";
import { serveStream } from "./stream.ts";

/** Limits on concurrent streams and actions. */
export const REQUESTS_MAX = { ofUser: 64, ofAll: 512 };
/** Enough for the largest list that the store accepts, escaped inside JSON. */
export const ACTION_BYTES_MAX = 4 * 1024 * 1024;
const LOGIN_BYTES_MAX = 8 * 1024;
const DOORS_PATH = "agents/";

export interface RoutesOptions {
  readonly page: BuiltPage;
  readonly parts: readonly Part[];
  readonly gate: Gate;
  readonly visitOf: (admission: Admission, gone: AbortSignal) => Visit;
  readonly log: Logger;
}

/** Dispatches each request to its handler. */
export class Routes {
  readonly #options: RoutesOptions;
  readonly #files: ReadonlyMap<string, PageFile>;
  readonly #topics: ReadonlyMap<string, Topic>;
  readonly #actions: ReadonlyMap<string, Action>;
  readonly #doors: ReadonlyMap<string, Door>;
  readonly #underWay = new Map<ServerResponse, StoreUser>();
  readonly #bodies = new BodyBudget();

  constructor(options: RoutesOptions) {
    const { page, parts } = options;
    this.#options = options;
    this.#files = pageFiles(page);
    this.#topics = new Map(parts.flatMap((part) => Object.entries(part.topics ?? {})));
    this.#actions = new Map(parts.flatMap((part) => Object.entries(part.actions ?? {})));
    this.#doors = new Map(parts.flatMap((part) => Object.entries(part.doors ?? {})));
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController();
    response.once("close", () => gone.abort(new Refusal("failed", "The page has gone.")));
    for (const [name, value] of GUARDING_HEADERS) response.setHeader(name, value);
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
    const { gate, page } = this.#options;
    const isPost = request.method === "POST";

    const file = this.#files.get(path);
    if (file !== undefined && ["GET", "HEAD"].includes(request.method ?? "")) return file(request, response);
    if (requesterOf(request).isForeign) throw new Refusal("refused", "Another site has made this request.");
    const door = this.#doors.get(below(DOORS_PATH).split("/")[0] ?? "");
    if (door !== undefined && isPost) return door(request, response);

    if (isPost && [LOGIN_PATH, LOGOUT_PATH].includes(path)) {
      const body = await readJson(request, LOGIN_BYTES_MAX);
      response.setHeader(
        "set-cookie",
        path === LOGIN_PATH ? await gate.logIn(request, body, { signal: gone }) : gate.logOut(request),
      );
      return sendJson(response, 200, {});
    }
    const act = this.#actions.get(below(ACTIONS_PATH));
    if (act !== undefined && isPost) {
      return this.#visit({ request, response, gone }, async (visit) => {
        using share = this.#bodies.share();
        sendJson(response, 200, await act(visit, await readJson(request, ACTION_BYTES_MAX, share)));
      });
    }
    if (url === null || request.method !== "GET" || below(STREAM_PATH) === "")
      throw new Refusal(
        "missing",
        "The console has no such address. A proxy must take its own path off the front.",
      );
    const [view = "", ...rest] = below(STREAM_PATH).split("/").map(decoded);
    const followed = {
      topics: this.#topicsOf(view),
      params: { path: rest, query: url.searchParams },
      page: page.digest,
    };
    return this.#visit({ request, response, gone }, (visit) => serveStream(response, visit, followed));
  }

  async #visit(
    {
      request,
      response,
      gone,
    }: { readonly request: IncomingMessage; readonly response: ServerResponse; readonly gone: AbortSignal },
    serve: (visit: Visit) => Promise<void>,
  ): Promise<void> {
    using admission = await this.#options.gate.admit(request);
    const own = [...this.#underWay.values()].filter((user) => user === admission.user);
    if (own.length >= REQUESTS_MAX.ofUser || this.#underWay.size >= REQUESTS_MAX.ofAll)
      throw new Refusal("busy", "Too many pages of this console are open. Close some, and try again.");
    this.#underWay.set(response, admission.user);
    try {
      await serve(this.#options.visitOf(admission, gone));
    } finally {
      this.#underWay.delete(response);
    }
  }

  #topicsOf(view: string): ReadonlyMap<string, Topic> {
    const header = this.#topics.get(HEADER_TOPIC);
    const topics = new Map(header === undefined ? [] : [[HEADER_TOPIC, header]]);
    return topics.set(view, this.#topics.get(view) ?? noSuchView);
  }
}

function noSuchView(): never {
  throw new Refusal("missing", "The console has no such view.");
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new Refusal("invalid", "The address has a % that stands for no character.");
  }
}
