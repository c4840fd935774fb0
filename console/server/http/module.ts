import type { IncomingMessage, ServerResponse } from "node:http";
import type { z } from "zod";
import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";

/** The feeds, actions and endpoints that one feature of the console registers with the server. */
export interface ConsoleModule {
  /** By view name. */
  readonly feeds?: Readonly<Record<string, Feed>>;
  readonly actions?: Readonly<Record<string, Action>>;
  readonly agentEndpoints?: Readonly<Record<string, AgentEndpoint>>;
}

/** The context of one authenticated request. It also satisfies `FleetStore`. */
export interface RequestContext {
  /** Has exactly the user's permissions. */
  readonly client: StoreClient;
  /** Undefined if auth is disabled or the console doesn't know the name. */
  readonly user: string | undefined;
  /** Whether the user has logged in and can therefore log out. */
  readonly hasSession: boolean;
  /** The fleet's keys, shared by all of the user's pages: don't dispose of them. Rejects like `LiveKeys.open()`. */
  readonly fleet: () => Promise<LiveKeys>;
  /** Why the store is unavailable, if it is. */
  readonly storeOutage: () => string | undefined;
  /** Returns a context that outlives the request. Its signal aborts when the console stops or the user is dropped. */
  readonly detach: () => RequestContext & Disposable;
  /** No trailing slash. */
  readonly prefix: string;
  readonly endpoints: readonly string[];
  /** The URL at which agents reach this console. No trailing slash. */
  readonly advertisedUrl: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Aborted when the page disconnects, the session ends or the user's permissions change. */
  readonly signal: AbortSignal;
}

/** For `tail/10.0.0.7?path=/a`, `path` is `["10.0.0.7"]`. */
export interface ViewParams {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

/**
 * Yields a full snapshot, then updates. The next message is pulled only when the connection can take it. A feed must
 * end when the context's signal aborts. If it throws, the page shows the error and the feed restarts after a delay.
 */
export type Feed<Message = unknown> = (context: RequestContext, params: ViewParams) => AsyncIterable<Message>;

/** Resolves with the response body. Create one with {@link action}. */
export type Action = (context: RequestContext, body: unknown) => Promise<unknown>;

/** Handles POST `/agents/NAME/…`. Agents have no session, so the endpoint must authenticate them itself. */
export type AgentEndpoint = (request: IncomingMessage, response: ServerResponse) => Promise<void> | void;

export function action<Input, Output>(
  schema: z.ZodType<Input>,
  run: (context: RequestContext, input: Input) => Promise<Output>,
): (context: RequestContext, body: unknown) => Promise<Output> {
  return async (context, body) => run(context, schema.parse(body));
}
