import type { Clock } from "../../../base/async/clock.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import type { Condition } from "./agent-view.ts";
import type { StatusServer } from "./http-server.ts";
import { startStatusServer } from "./http-server.ts";

/** Delay between attempts to listen. */
const RETRY_MS = 5_000;

type Options = Parameters<typeof startStatusServer>[0] & { readonly clock: Clock };

/** Starts the HTTP server as soon as its address is free. It is only for monitoring, so shipping does not wait. */
export class RetryingStatusServer {
  readonly #options: Options;
  #server: StatusServer | undefined;
  #failure: string | undefined;

  private constructor(options: Options) {
    this.#options = options;
  }

  /** Makes the first attempt. */
  static async open(options: Options): Promise<RetryingStatusServer> {
    const server = new RetryingStatusServer(options);
    await server.#listen();
    return server;
  }

  get conditions(): readonly Condition[] {
    return this.#failure === undefined ? [] : [problem("http-not-served", { reason: this.#failure })];
  }

  /** Resolves once the server is listening, or when the signal is aborted. */
  async retry(signal: AbortSignal): Promise<void> {
    while (this.#server === undefined) {
      await sleepUnlessAborted(this.#options.clock, RETRY_MS, { signal });
      if (signal.aborted) return;
      await this.#listen();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.close();
  }

  async #listen(): Promise<void> {
    const { log } = this.#options;
    try {
      this.#server = await startStatusServer(this.#options);
      this.#failure = undefined;
      log.info({ address: this.#server.address }, "http is served");
    } catch (error) {
      if (errorCode(error) !== "ELISTEN") throw error;
      const reason = errorMessage(error);
      if (reason !== this.#failure)
        log.warn({ reason }, "http is not served, trying again; lines are shipped");
      this.#failure = reason;
    }
  }
}
