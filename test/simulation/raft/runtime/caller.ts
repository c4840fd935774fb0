import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { CallContext, Handler, ServiceTable } from "../../../../store/server/rpc/service.ts";
import type { SimProcess } from "./sim-process.ts";
import type { SplittableRng } from "./splittable-rng.ts";

/** A member as seen by clients: a listening process and its service table. */
export interface Endpoint {
  readonly name: string;
  readonly process: SimProcess;
  readonly table: ServiceTable;
  isClosed: boolean;
  /** One callback per open connection, called when the endpoint closes. */
  readonly connections: Set<() => void>;
}

export type CallResult =
  | { readonly kind: "response"; readonly bytes: Uint8Array }
  /** `code` is the store's error code, or "unreachable", "broken" (connection) or "deadline". */
  | { readonly kind: "error"; readonly code: string; readonly message: string };

/** Breaks the open connections and refuses new ones. */
export function closeEndpoint(endpoint: Endpoint): void {
  endpoint.isClosed = true;
  for (const onBroken of endpoint.connections) onBroken();
  endpoint.connections.clear();
}

/** The client side of a call in progress. Messages that arrive after `close()` are dropped. */
export interface OpenStream {
  close(): void;
}

const GONE = new Error("the client has gone");

/** The clients' RPC layer, with latency, broken connections and deadlines. */
export class Caller {
  /** The process that runs the clients. It is never killed. */
  readonly process: SimProcess;
  readonly #rng: SplittableRng;
  readonly #delayMs: number;

  constructor(options: {
    readonly process: SimProcess;
    readonly rng: SplittableRng;
    readonly delayMs: number;
  }) {
    this.process = options.process;
    this.#rng = options.rng;
    this.#delayMs = options.delayMs;
  }

  /** Makes a unary call. For a streaming method, returns the first response. */
  call(
    endpoint: Endpoint | undefined,
    path: string,
    request: Uint8Array,
    options: { readonly timeoutMs: number },
  ): Promise<CallResult> {
    return new Promise((resolve) => {
      const end = (result: CallResult) => {
        stream.close();
        this.process.cancel(timer);
        resolve(result);
      };
      const timer = this.process.after(options.timeoutMs, () => end(error("deadline", "the client gave up")));
      const stream = this.open(endpoint, path, request, {
        onMessage: (bytes) => end({ kind: "response", bytes }),
        onEnd: (code, message) => end(error(code, message)),
      });
    });
  }

  /** Opens a stream and sends one request. `onEnd` is called once, unless the client closes the stream first. */
  open(
    endpoint: Endpoint | undefined,
    path: string,
    request: Uint8Array,
    on: {
      readonly onMessage: (bytes: Uint8Array) => void;
      readonly onEnd: (code: string, message: string) => void;
      /** The time the client takes to consume each message, which simulates backpressure. */
      readonly slownessMs?: number;
    },
  ): OpenStream {
    let isOver = false;
    let arrivalMs = 0;
    /** Preserves the order of messages on this connection. */
    const arrive = (run: () => void) => {
      arrivalMs = Math.max(arrivalMs, this.process.nowMs + this.#delay());
      this.process.after(arrivalMs - this.process.nowMs, () => {
        if (!isOver) run();
      });
    };
    const end = (code: string, message: string) =>
      arrive(() => {
        isOver = true;
        on.onEnd(code, message);
      });
    if (endpoint === undefined || endpoint.isClosed || endpoint.process.isDead) {
      end("unreachable", "nobody listens");
      return { close: () => (isOver = true) };
    }
    const { process } = endpoint;
    const aborting = new AbortController();
    const onBroken = () => end("broken", "the connection broke");
    const unsubscribe = process.onEnd(onBroken);
    endpoint.connections.add(onBroken);
    process.after(this.#delay(), () => {
      const respond = (bytes: Uint8Array): Promise<void> => {
        arrive(() => on.onMessage(bytes));
        return process.delay(on.slownessMs ?? 0);
      };
      const context: CallContext = { metadata: new Map(), signal: aborting.signal, peer: "sim" };
      if (endpoint.isClosed) return;
      serve(endpoint.table.get(path), request, respond, context).then(
        () => end("ok", "the member ended the stream"),
        (reason: unknown) => end(errorCode(reason) ?? "error", errorMessage(reason)),
      );
    });
    return {
      close: () => {
        isOver = true;
        unsubscribe();
        endpoint.connections.delete(onBroken);
        process.after(this.#delay(), () => aborting.abort(GONE));
      },
    };
  }

  #delay(): number {
    return this.#rng.longTail(this.#delayMs);
  }
}

async function serve(
  handler: Handler | undefined,
  request: Uint8Array,
  respond: (bytes: Uint8Array) => Promise<void>,
  context: CallContext,
): Promise<void> {
  if (handler === undefined) throw new Error("no such method");
  if (handler.kind === "stream") await handler.call(once(request), respond, context);
  else await respond(await handler.call(request, context));
}

async function* once(request: Uint8Array): AsyncGenerator<Uint8Array> {
  yield request;
}

function error(code: string, message: string): CallResult {
  return { kind: "error", code, message };
}
