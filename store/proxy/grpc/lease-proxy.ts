import { LeaseKeepAliveRequest } from "../../proto/gen/rpc.ts";
import { decodeRequest, type StreamHandler } from "../../server/rpc/service.ts";
import type { ProxyDeps } from "../deps.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { type Token, tokenOf } from "./login.ts";
import type { MemberPool } from "./member-pool.ts";
import { SharedRenewals } from "./shared-renewals.ts";

/** Proxies LeaseKeepAlive. As with watches, only clients with the same token share an upstream stream. */
export class LeaseProxy {
  readonly #options: ProxyDeps & { readonly members: MemberPool };
  readonly #byToken = new Map<Token, SharedRenewals>();

  constructor(options: ProxyDeps & { readonly members: MemberPool }) {
    this.#options = options;
  }

  get streams(): number {
    return [...this.#byToken.values()].reduce((sum, shared) => sum + shared.streams, 0);
  }

  /** Responds in request order, even after the client has half-closed. */
  readonly serve: StreamHandler = async (requests, respond, context) => {
    const token = tokenOf(context);
    let responded = Promise.resolve();
    let count = 0;
    for await (const bytes of requests) {
      const response = this.#sharedOf(token).renew(decodeRequest(LeaseKeepAliveRequest, bytes).ID, context);
      // Avoid an unhandled rejection. The chain below reports the error in order.
      response.catch(() => undefined);
      responded = responded.then(() => response).then(respond);
      responded.catch((error: unknown) => context.stop?.(error));
      if (++count % PROXY_LIMITS.renewalsInFlight === 0) await responded;
    }
    await responded;
  };

  /** Idempotent. */
  close(): void {
    for (const shared of this.#byToken.values()) shared.close();
  }

  #sharedOf(token: Token): SharedRenewals {
    const onIdle = () => void this.#byToken.delete(token);
    const shared = this.#byToken.get(token) ?? new SharedRenewals(token, { ...this.#options, onIdle });
    this.#byToken.set(token, shared);
    return shared;
  }
}
