import type { ClientDuplexStream } from "@grpc/grpc-js";
import type { LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../proto/gen/rpc.ts";
import { type Attempt, type CallContext, callWithRetries } from "./call.ts";
import type { Connection } from "./connection.ts";
import { headerOf } from "./decode-results.ts";
import { TransportError } from "./failure.ts";
import { METHODS } from "./method.ts";
import type { CallOptions, LeaseKeepAliveResult } from "./types.ts";

export interface KeepAliveOptions extends CallOptions {
  /** Reuse the stream for the next renewal, which is cheaper for the store. It keeps the process alive until close(). */
  readonly keepsStream?: boolean | undefined;
}

/** At most one idle stream per connection. */
const spares = new WeakMap<Connection, RenewalStream>();

/** Renews a lease once. Each renewal may go to another endpoint. Throws ClientError, or the signal's reason. */
export function keepAliveOnce(
  context: CallContext,
  id: bigint,
  options: KeepAliveOptions,
): Promise<LeaseKeepAliveResult> {
  const plan = { what: `renew lease ${id.toString(16)}`, repeatable: true, signal: options.signal };
  return callWithRetries(context, plan, async (attempt) => {
    const { connection } = attempt;
    const stream = takeSpare(attempt) ?? new RenewalStream(attempt);
    try {
      const response = await stream.renew(id, attempt);
      if (options.keepsStream && !connection.closed && !spares.has(connection))
        spares.set(connection, stream);
      return { header: headerOf(response), id: response.ID, ttlSeconds: response.TTL };
    } finally {
      if (spares.get(connection) !== stream) stream.close();
    }
  });
}

/** A stream is bound to the token that it was opened with. */
function takeSpare(attempt: Attempt): RenewalStream | undefined {
  const spare = spares.get(attempt.connection);
  spares.delete(attempt.connection);
  if (spare?.isOpen && spare.token === tokenOf(attempt)) return spare;
  spare?.close();
  return undefined;
}

/** Sends one renewal at a time. It never half-closes, because etcd's grpc-proxy would drop the renewal. */
class RenewalStream {
  readonly token: string;
  readonly #call: ClientDuplexStream<LeaseKeepAliveRequest, LeaseKeepAliveResponse>;
  readonly #closing: AbortSignal;
  #response: PromiseWithResolvers<LeaseKeepAliveResponse> | undefined;
  #isOpen = true;

  constructor(attempt: Attempt) {
    this.token = tokenOf(attempt);
    this.#closing = attempt.connection.closing;
    this.#call = attempt.connection.stream(METHODS.leaseKeepAlive, attempt.metadata);
    this.#call.on("data", (response) => this.#response?.resolve(response));
    this.#call.on("error", (error) => this.#fail(error));
    this.#call.on("end", () => this.#fail(noResponse("the store closed the stream without a response")));
    this.#closing.addEventListener("abort", this.#closeIfSpare);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  async renew(id: bigint, { signal, timeoutMs }: Attempt): Promise<LeaseKeepAliveResponse> {
    this.#response = Promise.withResolvers();
    const onAbort = () => this.#fail(signal.reason);
    const onTime = () => this.#fail(noResponse(`no response within ${Math.round(timeoutMs)} ms`));
    const timer = setTimeout(onTime, timeoutMs);
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      this.#call.write({ ID: id });
      return await this.#response.promise;
    } finally {
      this.#response = undefined;
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Idempotent. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#closing.removeEventListener("abort", this.#closeIfSpare);
    this.#call.end();
    this.#call.cancel();
  }

  /** Like other calls, a renewal in flight may finish. */
  readonly #closeIfSpare = (): void => {
    if (this.#response === undefined) this.close();
  };

  #fail(error: unknown): void {
    this.#response?.reject(error);
    this.close();
  }
}

function tokenOf({ metadata }: Attempt): string {
  return metadata.get("token").join();
}

function noResponse(message: string): TransportError {
  return new TransportError(message, { maybeSent: true });
}
