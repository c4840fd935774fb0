import type { IncomingMessage, ServerResponse } from "node:http";
import type { z } from "zod";
import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";

/** What a folder of the console gives to the server. */
export interface Part {
  /** By the name of their view. */
  readonly topics?: Readonly<Record<string, Topic>>;
  readonly actions?: Readonly<Record<string, Action>>;
  readonly doors?: Readonly<Record<string, Door>>;
}

/** One request of one person. It is also a `FleetStore`. */
export interface Visit {
  /** Has the rights of that person, and no more. */
  readonly client: StoreClient;
  /** Undefined: the store has no users, or the console does not know the name. */
  readonly user: string | undefined;
  /** The person has logged in, and so can log out. */
  readonly hasSession: boolean;
  /** The fleet as this user sees it. All pages of the user share it: do not dispose of it. Rejects as `LiveKeys.open()` does. */
  readonly fleet: () => Promise<LiveKeys>;
  /** Why the store does not answer. */
  readonly storeAway: () => string | undefined;
  /** Keeps the client and the fleet beyond this request, until the result is disposed of. Its signal ends with the console or the user. */
  readonly keep: () => Visit & Disposable;
  /** Without a slash at its end. */
  readonly prefix: string;
  /** Of the store. */
  readonly endpoints: readonly string[];
  /** Where agents reach this console. It has no slash at its end. */
  readonly advertisedUrl: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Aborted when the page has gone, or the login has ended. */
  readonly signal: AbortSignal;
}

/** Of `tail/10.0.0.7?path=/a`, `path` is `["10.0.0.7"]`. */
export interface ViewParams {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

/**
 * Gives the whole first, and then what has changed. The next message is asked for when the page has taken the last one. A topic
 * must end when the visit's signal is aborted. What it throws is shown, and it is started again after a while.
 */
export type Topic<Message = unknown> = (visit: Visit, params: ViewParams) => AsyncIterable<Message>;

/** Resolves with what becomes the JSON of the answer. Made by {@link action}. */
export type Action = (visit: Visit, body: unknown) => Promise<unknown>;

/** Serves POST `/agents/NAME/…` for agents. They have no login here: a door checks for itself who has come. */
export type Door = (request: IncomingMessage, response: ServerResponse) => Promise<void> | void;

export function action<Input, Output>(
  schema: z.ZodType<Input>,
  run: (visit: Visit, input: Input) => Promise<Output>,
): (visit: Visit, body: unknown) => Promise<Output> {
  return async (visit, body) => run(visit, schema.parse(body));
}
