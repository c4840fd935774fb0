import type { StreamHandler } from "../../server/rpc/service.ts";
import type { World } from "../deps.ts";
import { ClientWatches, type ClientWatchOptions } from "./client-watches.ts";
import { type Token, tokenOf } from "./login.ts";
import type { Members } from "./member-pool.ts";
import { SharedWatches } from "./shared-watches.ts";

export interface WatchCounts {
  readonly clientStreams: number;
  readonly clientWatchers: number;
  readonly memberStreams: number;
  readonly memberWatchers: number;
}

type Options = World & Omit<ClientWatchOptions, "onLeft"> & { readonly members: Members };

/** Proxies the Watch service. Members authorize by the stream's token, so only clients with the same token share one. */
export class WatchProxy {
  readonly #options: Options;
  readonly #byToken = new Map<Token, SharedWatches>();
  readonly #clients = new Set<ClientWatches>();

  constructor(options: Options) {
    this.#options = options;
  }

  readonly serve: StreamHandler = (requests, respond, context) => {
    const token = tokenOf(context);
    const shared = this.#byToken.get(token) ?? new SharedWatches(token, this.#options);
    this.#byToken.set(token, shared);
    const onLeft = () => {
      this.#clients.delete(client);
      if (shared.clients.size > 0) return;
      this.#byToken.delete(token);
      shared.close();
    };
    const client = new ClientWatches(shared, { respond, context }, { ...this.#options, onLeft });
    this.#clients.add(client);
    return client.serve(requests, context);
  };

  counts(): WatchCounts {
    const connected = [...this.#byToken.values()].filter((shared) => shared.isConnected);
    return {
      clientStreams: this.#clients.size,
      clientWatchers: [...this.#clients].reduce((sum, client) => sum + client.size, 0),
      memberStreams: connected.length,
      memberWatchers: connected.reduce((sum, shared) => sum + shared.feeds.size, 0),
    };
  }
}
