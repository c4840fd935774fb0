import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { pino } from "pino";
import { systemClock } from "../../../../../base/async/clock.ts";
import { systemRandom } from "../../../../../base/random.ts";
import type { Feed, RequestContext } from "../../../../../console/server/http/module.ts";
import { LiveKeys } from "../../../../../ctl/fleet/live-keys.ts";
import type { StoreClient } from "../../../../../store/client/client.ts";
import { eventually } from "../../../../support/process.ts";
import { LONG_TIMEOUT } from "../http/caller.ts";

export const PREFIX = "/logagent";

export async function serve(listener: RequestListener): Promise<{ readonly url: string } & Disposable> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, [Symbol.dispose]: () => server.close().closeAllConnections() };
}

/** Consumes a feed as a page's stream does, without a server. */
export class Viewer<Message> implements AsyncDisposable {
  readonly messages: Message[] = [];
  /** The error that the feed threw. */
  failure: unknown;
  readonly #closing = new AbortController();
  readonly #ended: Promise<void>;
  #fleet: Promise<LiveKeys> | undefined;

  constructor(feed: Feed, as: Pick<RequestContext, "client" | "advertisedUrl">, id: string, query = {}) {
    const messages = feed(this.#context(as), { path: [id], query: new URLSearchParams(query) });
    this.#ended = this.#pull(messages as AsyncIterable<Message>);
  }

  /** Resolves when `check` passes for the last message. */
  until(check: (last: Message) => void): Promise<void> {
    return eventually(() => {
      const last = this.messages.at(-1);
      assert.ok(last !== undefined && this.failure === undefined, String(this.failure));
      check(last);
    }, LONG_TIMEOUT);
  }

  fails(message: RegExp): Promise<void> {
    return eventually(() => assert.match(String(this.failure), message), LONG_TIMEOUT);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the page has gone"));
    await this.#ended;
  }

  #context({
    client,
    advertisedUrl,
  }: {
    readonly client: StoreClient;
    readonly advertisedUrl: string;
  }): RequestContext {
    const store = { client, prefix: PREFIX, signal: this.#closing.signal };
    const fleet = () => (this.#fleet ??= LiveKeys.open(store));
    const world = { clock: systemClock, random: systemRandom, log: pino({ level: "silent" }) };
    const storeOutage: RequestContext["storeOutage"] = () => undefined;
    return { ...store, ...world, advertisedUrl, fleet, storeOutage } as RequestContext;
  }

  async #pull(messages: AsyncIterable<Message>): Promise<void> {
    try {
      for await (const message of messages) this.messages.push(message);
    } catch (error) {
      this.failure = error;
    }
  }
}
