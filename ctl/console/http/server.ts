import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Clock } from "../../../base/clock.ts";
import { listenOn } from "../../../base/listen.ts";
import type { Logger } from "../../../base/log.ts";
import type { Random } from "../../../base/random.ts";
import { SharedPromise } from "../../../base/shared-promise.ts";
import { StoreClient, type StoreClientOptions } from "../../../store/client/client.ts";
import { LiveKeys } from "../../fleet/live-keys.ts";
import { ACTIONS_PATH, HEADER_TOPIC, STREAM_PATH } from "../protocol/wire.ts";
import type { BuiltPage } from "./built-page.ts";
import { GUARDING_HEADERS, readJson, sendJson } from "./messages.ts";
import { pageFiles } from "./page-files.ts";
import type { Part, Visit } from "./part.ts";
import { problemOf, Refusal, STATUS_OF } from "./refusal.ts";
import { serveStream } from "./stream.ts";

export interface ServerOptions {
  /** Port 0: any that is free. */
  readonly listen: readonly string[];
  readonly advertiseUrl?: string | undefined;
  readonly store: StoreClientOptions;
  readonly prefix: string;
  readonly page: BuiltPage;
  readonly parts: readonly Part[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface RunningConsole extends AsyncDisposable {
  /** What a person opens. */
  readonly url: string;
}

export async function startServer(options: ServerOptions): Promise<RunningConsole> {
  const { prefix, clock, random, log, parts, page } = options;
  const closing = new AbortController();
  let away: string | undefined;
  const client = StoreClient.create({
    ...options.store,
    onConnectionState: (state) => {
      away = state.kind === "connected" ? undefined : `${state.endpoint}: ${state.reason}`;
    },
  });
  const fleet = new SharedPromise(() => LiveKeys.open({ client, prefix, signal: closing.signal }));
  const visitOf = (signal: AbortSignal): Visit => ({
    ...{ client, prefix, clock, random, log, signal, user: undefined, hasSession: false },
    endpoints: options.store.endpoints,
    advertisedUrl: options.advertiseUrl ?? url.origin,
    fleet: () => fleet.get(),
    storeAway: () => away,
    keep: () => ({ ...visitOf(closing.signal), [Symbol.dispose]: () => undefined }),
  });
  const files = pageFiles(page);
  const topics = new Map(parts.flatMap((part) => Object.entries(part.topics ?? {})));
  const actions = new Map(parts.flatMap((part) => Object.entries(part.actions ?? {})));
  const doors = new Map(parts.flatMap((part) => Object.entries(part.doors ?? {})));
  const serve = async (request: IncomingMessage, response: ServerResponse) => {
    const { pathname, searchParams: query } = new URL(request.url ?? "", url);
    const path = pathname.slice(1);
    const gone = new AbortController();
    response.setHeaders(new Map(GUARDING_HEADERS)).once("close", () => gone.abort());
    const visit = visitOf(gone.signal);
    const plain = path.startsWith("agents/") ? doors.get(path.split("/")[1] ?? "") : files.get(path);
    if (plain !== undefined) return plain(request, response);
    const act = actions.get(path.slice(ACTIONS_PATH.length));
    if (act !== undefined) return sendJson(response, 200, await act(visit, await readJson(request, 2 ** 21)));
    if (!path.startsWith(STREAM_PATH)) throw new Refusal("missing", "There is no such address.");
    const [view, ...rest] = path.slice(STREAM_PATH.length).split("/").map(decodeURIComponent);
    const wanted = new Map([...topics].filter(([name]) => name === view || name === HEADER_TOPIC));
    await serveStream(response, visit, { topics: wanted, params: { path: rest, query }, page: page.digest });
  };
  const server = createServer({ requestTimeout: 0 }, (request, response) =>
    serve(request, response).catch((error) =>
      sendJson(response, STATUS_OF[problemOf(error).code], problemOf(error)),
    ),
  );
  const url = new URL(options.listen[0] ?? "");
  url.port = String(await listenOn(server, { host: url.hostname, port: Number(url.port) }));
  return {
    url: url.href,
    [Symbol.asyncDispose]: async () => {
      closing.abort();
      server.close().closeAllConnections();
      client.close();
    },
  };
}
