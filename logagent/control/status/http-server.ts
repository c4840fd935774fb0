import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError, errorCode, errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { hostPortText, splitHostPort } from "../../../base/net/address.ts";
import { listenOn } from "../../../base/net/listen.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import { reportProblems } from "../../../conf/diagnostics/reported-problems.ts";
import type { AgentView } from "./agent-view.ts";
import { detailsOf, entryNumbers, flagsOf, problemsOf } from "./build-status.ts";
import type { AgentMetrics } from "./metrics.ts";
import { readinessNotes, unreadyReasons } from "./readiness.ts";

/** The agent's read-only HTTP API: `/healthz`, `/readyz`, `/metrics` and `/tasks`. */
export interface StatusServer extends AsyncDisposable {
  /** `host:port` it listens on. */
  readonly address: string;
  /** Idempotent. */
  close(): Promise<void>;
}

interface HttpResult {
  readonly code: number;
  readonly contentType: string;
  readonly body: string;
}

const TEXT = "text/plain; charset=utf-8";
const CONNECTIONS_MAX = 100;
/** Delay between attempts to listen. */
const RETRY_MS = 5_000;

/** Listens on `address` (`host:port`; port 0 picks any). Throws CodedError "ELISTEN" on failure. */
export async function startStatusServer(options: {
  readonly address: string;
  readonly view: AgentView;
  readonly metrics: AgentMetrics;
  readonly log: Logger;
}): Promise<StatusServer> {
  const { address, view, metrics, log } = options;
  return await serve(address, (request) => route(request, view, metrics), log);
}

/** A standby has only the probes, and no metrics. Undefined if it can't listen, as when the running agent has the same address. */
export async function startStandbyServer(options: {
  readonly address: string;
  readonly whyUnready: () => string | undefined;
  readonly log: Logger;
}): Promise<StatusServer | undefined> {
  const { address, whyUnready, log } = options;
  const respond = async ({ url = "" }: IncomingMessage): Promise<HttpResult> => {
    const [path] = url.split("?");
    if (path === "/metrics") return { code: 200, contentType: `text/plain; version=0.0.4`, body: "" };
    const reason = path === "/readyz" ? whyUnready() : path === "/healthz" ? undefined : "no task runs";
    return {
      code: reason === undefined ? 200 : 503,
      contentType: TEXT,
      body: `${reason ?? "ok"}\nstanding by\n`,
    };
  };
  return await serve(address, respond, log).catch((error: unknown) => {
    log.info({ reason: errorMessage(error) }, "standing by without an http server");
    return undefined;
  });
}

async function serve(
  address: string,
  respond: (request: IncomingMessage) => Promise<HttpResult>,
  log: Logger,
): Promise<StatusServer> {
  const server = createServer((request, response) => {
    void respond(request)
      .catch((error: unknown): HttpResult => {
        log.warn({ url: request.url, reason: errorMessage(error) }, "http request failed");
        return { code: 500, contentType: TEXT, body: `${errorMessage(error)}\n` };
      })
      .then((result) => send(request, response, result));
  });
  server.maxConnections = CONNECTIONS_MAX;
  await listenOn(server, splitHostPort(address)).catch((error) =>
    Promise.reject(listenError(address, error)),
  );
  // Without a listener, a failed accept would crash the agent.
  server.on("error", (error) =>
    log.warn({ reason: errorMessage(error) }, "cannot accept an http connection"),
  );
  let closed: Promise<void> | undefined;
  const close = () => {
    closed ??= new Promise<void>((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
    });
    return closed;
  };
  return { address: shownAddress(server), close, [Symbol.asyncDispose]: close };
}

function listenError(address: string, error: unknown): CodedError<"ELISTEN"> {
  const reason =
    errorCode(error) === "EADDRINUSE"
      ? "the port is already in use (is another agent running?)"
      : errorMessage(error);
  return new CodedError("ELISTEN", `Cannot listen on http: ${address}: ${reason}`, { cause: error });
}

function shownAddress(server: Server): string {
  const { address: host, port } = server.address() as AddressInfo;
  return hostPortText({ host, port });
}

async function route(request: IncomingMessage, view: AgentView, metrics: AgentMetrics): Promise<HttpResult> {
  if (request.method !== "GET" && request.method !== "HEAD") {
    return { code: 405, contentType: TEXT, body: "expected GET\n" };
  }
  switch (request.url?.split("?")[0]) {
    case "/healthz":
      return { code: 200, contentType: TEXT, body: "ok\n" };
    case "/readyz": {
      const reasons = unreadyReasons(view);
      const isReady = reasons.length === 0;
      const lines = [...(isReady ? ["ok"] : reasons), ...readinessNotes(view)];
      return { code: isReady ? 200 : 503, contentType: TEXT, body: `${lines.join("\n")}\n` };
    }
    case "/metrics":
      return { code: 200, contentType: metrics.contentType, body: await metrics.text() };
    case "/tasks":
      return { code: 200, contentType: "application/json", body: `${JSON.stringify(tasksOf(view))}\n` };
    default:
      return {
        code: 404,
        contentType: TEXT,
        body: "not found; the endpoints are /healthz /readyz /metrics /tasks\n",
      };
  }
}

function tasksOf(view: AgentView) {
  const tasks = view.tasks();
  const { applied, ...config } = view.config();
  const numberOf = entryNumbers(applied);
  return {
    version: view.version,
    ip: view.ip,
    instance: view.instance,
    config: { ...config, applied: applied && { ...applied, paths: undefined } },
    flags: flagsOf(view, tasks),
    ...detailsOf(view, tasks),
    memory: view.memory(),
    tasks: tasks.map((task) => ({
      ...task,
      // Internal. /tasks shows a kind's stats in its own field, such as `journal`.
      inputStats: undefined,
      notes: undefined,
      entry: numberOf(task.path),
      ...reportProblems([...problemsOf(task, view.topic(task.topic)), ...(task.notes ?? [])]),
    })),
  };
}

function send(
  request: IncomingMessage,
  response: ServerResponse,
  { code, contentType, body }: HttpResult,
): void {
  response.writeHead(code, { "content-type": contentType, "content-length": Buffer.byteLength(body) });
  response.end(request.method === "HEAD" ? undefined : body);
}

type Options = Parameters<typeof startStatusServer>[0] & { readonly clock: Clock };

/** Starts the HTTP server as soon as its address is free. It is only for monitoring, so shipping does not wait. */
export class RetryingStatusServer {
  readonly #options: Options;
  #server: StatusServer | undefined;
  #failure: string | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  get conditions(): readonly Condition[] {
    return this.#failure === undefined ? [] : [problem("http-not-served", { reason: this.#failure })];
  }

  /** Resolves once the server is listening, or when the signal is aborted. */
  async retry(signal: AbortSignal): Promise<void> {
    while (this.#server === undefined) {
      await sleepUnlessAborted(this.#options.clock, RETRY_MS, { signal });
      if (signal.aborted) return;
      await this.listen();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.close();
  }

  /** Makes one attempt. */
  async listen(): Promise<void> {
    const { log } = this.#options;
    try {
      this.#server = await startStatusServer(this.#options);
      this.#failure = undefined;
      log.info({ address: this.#server.address }, "http server listening");
    } catch (error) {
      if (errorCode(error) !== "ELISTEN") throw error;
      const reason = errorMessage(error);
      if (reason !== this.#failure)
        log.warn({ reason }, "cannot start the http server, retrying; shipping is not affected");
      this.#failure = reason;
    }
  }
}
