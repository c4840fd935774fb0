import type { StreamHandler } from "../../server/rpc/service.ts";
import type { ProxyDeps } from "../deps.ts";
import { ClientWatches, type ClientWatchOptions } from "./client-watches.ts";
import { type Token, tokenOf } from "./login.ts";
import type { MemberPool } from "./member-pool.ts";
import { SharedWatches } from "./shared-watches.ts";

export interface WatchCounts {
  readonly clientStreams: number;
  readonly clientWatchers: number;
  readonly memberStreams: number;
  readonly memberWatchers: number;
}

type Options = ProxyDeps & Omit<ClientWatchOptions, "onClosed"> & { readonly members: MemberPool };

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
    const onClosed = () => {
      this.#clients.delete(client);
      if (shared.clients.size > 0) return;
      this.#byToken.delete(token);
      shared.close();
    };
    const client = new ClientWatches(shared, { respond, context }, { ...this.#options, onClosed });
    this.#clients.add(client);
    return client.serve(requests, context);
  };

  counts(): WatchCounts {
    const connected = [...this.#byToken.values()].filter((shared) => shared.isConnected);
    return {
      clientStreams: this.#clients.size,
      clientWatchers: [...this.#clients].reduce((sum, client) => sum + client.size, 0),
      memberStreams: connected.length,
      memberWatchers: connected.reduce((sum, shared) => sum + shared.broadcasts.size, 0),
    };
  }
}
