// Lists and then watches a resource, as "Efficient detection of changes" in the Kubernetes API concepts describes.
import { z } from "zod";
import { type BackoffLimits, backoffMs } from "../async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../async/clock.ts";
import { errorMessage } from "../errors.ts";
import type { Random } from "../random.ts";
import { type ApiClient, ApiError, statusSchema } from "./api-client.ts";

const PAGE: Query = { limit: "100" };
/** The resource version or the continue token has expired. */
const GONE = 410;
const RETRY: BackoffLimits = { baseMs: 1_000, maxMs: 30_000 };
const RETRY_AFTER_MS_MAX = 300_000;
/** The server ends a watch after one to two times this. */
const WATCH_SECONDS_MIN = 300;
/** The time that a response may take, beyond the watch's duration. */
const GRACE_MS = 60_000;
/** Only a watch that lasts this long resets the backoff, so that a broken proxy causes no busy loop. */
const HEALTHY_WATCH_MS = 60_000;

const pageSchema = z.object({
  metadata: z.object({ resourceVersion: z.string(), continue: z.string().optional() }),
  items: z.array(z.unknown()).nullable(),
});
const eventSchema = z.object({ type: z.string(), object: z.unknown() });
const versionSchema = z.object({ metadata: z.object({ resourceVersion: z.string() }) });

type Query = Parameters<ApiClient>[1];

// The API server serves the first two from its cache. For the last, an older one reads all objects of the cluster from etcd.
const ANY_VERSION: Query = { ...PAGE, resourceVersion: "0" };
/** Before 1.31, a limit would make the API server read etcd for this list too. client-go also omits it. */
const notOlderThan = (resourceVersion: string): Query => ({
  resourceVersion,
  resourceVersionMatch: "NotOlderThan",
});
const LATEST_VERSION: Query = PAGE;

interface Resource<Item> {
  /** The plural in the URL. */
  readonly name: string;
  readonly fieldSelector?: string;
  /** Throws if the object is invalid. */
  parse(object: unknown): Item;
}

export interface WatchListener<Item> {
  /** `items` is the complete list of objects. */
  listed(items: readonly Item[]): void;
  changed(item: Item, isDeleted: boolean): void;
  /** `status` is that of the HTTP response, if there was one. */
  failed(reason: string, status?: number): void;
  /** The API server has sent a list or an event. */
  responded(): void;
}

export interface WatchOptions<Item> {
  readonly client: ApiClient;
  readonly resource: Resource<Item>;
  readonly listener: WatchListener<Item>;
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
  /** Called before each watch request. If the result aborts, the watch resumes on a new connection. */
  readonly reconnectSignal?: () => AbortSignal;
}

/** Resolves when the signal aborts. Errors go to the listener, and are retried. */
export async function watchResource<Item>(options: WatchOptions<Item>): Promise<void> {
  const { listener, clock, random, signal } = options;
  let version: string | undefined;
  let listFrom: Query = ANY_VERSION;
  for (let failures = 0; !signal.aborted;) {
    const startedAtMs = clock.monotonicMs();
    let waitMs = 0;
    let reconnect: AbortSignal | undefined;
    try {
      version ??= await list(options, listFrom);
      const from: string = version;
      reconnect = options.reconnectSignal?.();
      const request = { ...options, signal: reconnect ? AbortSignal.any([signal, reconnect]) : signal };
      for await (const reached of watch(request, from)) version = reached;
      if (clock.monotonicMs() - startedAtMs >= HEALTHY_WATCH_MS) listener.responded();
      else if (version === from) listener.failed("the watch ended early, without an event");
    } catch (error) {
      if (signal.aborted) return;
      if (reconnect?.aborted) continue;
      const status = error instanceof ApiError ? error.status : undefined;
      if (status === GONE || (error instanceof ApiError && error.isVersionTooLarge)) {
        listFrom = status === GONE && version !== undefined ? notOlderThan(version) : LATEST_VERSION;
        version = undefined;
      }
      if (status !== GONE) listener.failed(errorMessage(error), status);
      if (error instanceof ApiError) waitMs = Math.min(error.retryAfterMs, RETRY_AFTER_MS_MAX);
    }
    if (clock.monotonicMs() - startedAtMs >= HEALTHY_WATCH_MS) failures = 0;
    await sleepUnlessAborted(clock, Math.max(waitMs, backoffMs(failures++, RETRY, random)), { signal });
  }
}

/** Returns the list's resource version. */
async function list<Item>(
  { client, resource, listener, signal }: WatchOptions<Item>,
  from: Query,
): Promise<string> {
  const all: Item[] = [];
  let position = from;
  for (;;) {
    const query = { fieldSelector: resource.fieldSelector ?? "", ...position };
    let response: unknown;
    for await (const document of client(resource.name, query, withTimeout(signal, GRACE_MS)))
      response = document;
    const { metadata, items } = pageSchema.parse(response);
    for (const item of items ?? []) all.push(resource.parse(item));
    if (!metadata.continue) {
      listener.listed(all);
      listener.responded();
      return metadata.resourceVersion;
    }
    position = { ...PAGE, continue: metadata.continue };
  }
}

/** Yields the version to resume from after each event. */
async function* watch<Item>(options: WatchOptions<Item>, resourceVersion: string): AsyncGenerator<string> {
  const { client, resource, listener, random, signal } = options;
  const seconds = Math.round(WATCH_SECONDS_MIN * (1 + random.next()));
  const query = {
    fieldSelector: resource.fieldSelector ?? "",
    watch: "true",
    allowWatchBookmarks: "true",
    resourceVersion,
    timeoutSeconds: String(seconds),
  };
  for await (const event of client(resource.name, query, withTimeout(signal, seconds * 1000 + GRACE_MS))) {
    const { type, object } = eventSchema.parse(event);
    if (type === "ERROR") {
      const status = statusSchema.parse(object);
      throw new ApiError(status.code ?? 0, status);
    }
    listener.responded();
    if (type !== "BOOKMARK") listener.changed(resource.parse(object), type === "DELETED");
    yield versionSchema.parse(object).metadata.resourceVersion;
  }
}

function withTimeout(signal: AbortSignal, ms: number): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(ms)]);
}
