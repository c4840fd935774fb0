import { setMaxListeners } from "node:events";
import { untilAborted } from "../../../base/async/abort.ts";
import type { Random } from "../../../base/random.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { ApiError } from "./api-error.ts";
import { Authenticator, type AuthOptions, type Principal } from "./authenticator.ts";
import type { BuiltPage } from "./built-page.ts";
import { type ListenOptions, listen } from "./listeners.ts";
import type { ConsoleModule, RequestContext } from "./module.ts";
import { Routes } from "./routes.ts";
import { Users } from "./users.ts";

/** How long requests get at shutdown to delete their keys from the store. The rest expire with their leases. */
const SHUTDOWN_MS_MAX = 2_000;
const SHUTDOWN_POLL_MS = 20;

export interface ServerOptions extends AuthOptions, ListenOptions {
  /** The URL at which agents reach the console. Defaults to a listen address. */
  readonly advertiseUrl?: string | undefined;
  readonly page: BuiltPage;
  readonly modules: readonly ConsoleModule[];
  readonly random: Random;
}

export interface RunningConsole extends AsyncDisposable {
  /** The URL to open in a browser. It includes the secret, if there is one. */
  readonly url: string;
}

export async function startServer(options: ServerOptions): Promise<RunningConsole> {
  const { store, prefix, clock, random, log } = options;
  // Fail on a malformed endpoint at startup, not at the first request.
  StoreClient.create(store).close();
  const stopping = new AbortController();
  const users = new Users(options);
  const authenticator = new Authenticator(users, options);

  const contextUntil = (principal: Principal, ends: readonly AbortSignal[]): RequestContext => {
    const { user, session } = principal;
    const signal = AbortSignal.any([stopping.signal, user.signal, ...ends]);
    setMaxListeners(0, signal);
    return {
      ...{ prefix, clock, random, log, signal },
      client: user.client,
      user: user.name,
      hasSession: session !== undefined,
      fleet: () => untilAborted(users.fleetOf(user), { signal }),
      storeOutage: () => user.storeOutage,
      detach: () => {
        const hold = user.hold();
        return { ...contextUntil(principal, []), [Symbol.dispose]: () => hold[Symbol.dispose]() };
      },
      endpoints: store.endpoints,
      advertisedUrl: options.advertiseUrl ?? listeners.externalUrl,
    };
  };
  const contextOf = (principal: Principal, gone: AbortSignal) => {
    const { user, session } = principal;
    return contextUntil(principal, [
      gone,
      user.permissionsChanged,
      ...(session ? [session.ended.signal] : []),
    ]);
  };

  const routes = new Routes({ ...options, authenticator, contextOf });
  const listeners = await listen(options, (request, response) => void routes.serve(request, response));
  const monitoring = users.monitor(stopping.signal);
  return {
    url: `${listeners.localUrl}/${authenticator.secret === undefined ? "" : `#secret=${authenticator.secret}`}`,
    [Symbol.asyncDispose]: async () => {
      stopping.abort(new ApiError("failed", "The console is shutting down."));
      listeners[Symbol.dispose]();
      for (let ms = 0; users.isAnyHeld && ms < SHUTDOWN_MS_MAX; ms += SHUTDOWN_POLL_MS)
        await clock.sleep(SHUTDOWN_POLL_MS);
      users[Symbol.dispose]();
      await monitoring;
    },
  };
}
