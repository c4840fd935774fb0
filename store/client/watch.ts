import type { ClientDuplexStream } from "@grpc/grpc-js";
import { backoffMs } from "../../base/async/backoff.ts";
import { invariant } from "../../base/invariant.ts";
import { COMPLETE_WATCH_KEY } from "../proto/extensions.ts";
import { WatchCreateRequest_FilterType, type WatchRequest, type WatchResponse } from "../proto/gen/rpc.ts";
import { callMetadata, type Token } from "./auth-token.ts";
import { backoffLimits, type CallContext, callUnary, isLearnerAmongOthers } from "./call.ts";
import { ClientError, WatchRefused } from "./client-error.ts";
import type { Connection } from "./connection.ts";
import { headerOf } from "./decode-results.ts";
import { rangeRequest } from "./encode-operations.ts";
import { type Failure, failureOf, isNotAuthenticated, storeErrorCode, TransportError } from "./failure.ts";
import { keyRange } from "./key-range.ts";
import { METHODS } from "./method.ts";
import type { Header, WatchItem, WatchOptions } from "./types.ts";
import { StreamRanges, WatchCursor } from "./watch-cursor.ts";

/** etcd's prefix for a cancel reason that comes from a gRPC status. */
const STATUS_PREFIX = /^rpc error: code = \w+ desc = /;

/**
 * Watches a range. If the stream breaks or its member loses the leader, resumes from the next revision on the next
 * endpoint. Ends after `compacted`. Throws ClientError if the store rejects the watch, or the signal's reason.
 */
export async function* watch(context: CallContext, wanted: WatchOptions): AsyncGenerator<WatchItem, void> {
  const { connections, clock, limits, random } = context;
  const options = { ...wanted, signal: AbortSignal.any([wanted.signal, connections.closing]) };
  const hasMore = options.extraRanges !== undefined;
  invariant(
    !hasMore || (options.resumes === false && !options.startRevision),
    "a watch on several ranges cannot resume",
  );
  const cursor = new WatchCursor(options.startRevision);
  let mayResume = true;
  for (let failures = 0; mayResume; failures++) {
    options.signal.throwIfAborted();
    let connection = connections.current();
    const openedAtMs = clock.monotonicMs();
    let token: Token | undefined;
    try {
      const { signal } = options;
      connection = await connections.settled(connection, { timeoutMs: limits.dialTimeoutMs, signal });
      token = await context.auth?.get({ connection, signal, timeoutMs: limits.tryTimeoutMs });
      const stream = { connection, token, options, cursor: hasMore ? new WatchCursor(undefined) : cursor };
      for await (const item of watchStream(context, stream)) {
        mayResume = options.resumes !== false;
        yield item;
        if (item.kind === "compacted") return;
      }
    } catch (error) {
      options.signal.throwIfAborted();
      const failure = streamFailure(error);
      const hasBadToken = token !== undefined && context.auth?.forget(token, failure);
      const again = failure.transient || isLearnerAmongOthers(context, failure) || hasBadToken;
      if (!again) throw refused(options, { failure, endpoint: connection.endpoint.text });
      // Reset the backoff after a long-lived stream, but not after one that broke immediately.
      if (clock.monotonicMs() - openedAtMs > limits.backoffMaxMs) failures = 0;
      const round = Math.floor(failures / connections.endpointCount);
      const waitMs = backoffMs(round, backoffLimits(limits), random);
      const { detail: reason, responded } = failure;
      connections.failed(connection, { reason, responded, retryInMs: waitMs });
      await clock.sleep(waitMs, { signal: options.signal });
    }
  }
}

interface StreamOptions {
  readonly connection: Connection;
  readonly token: Token | undefined;
  readonly cursor: WatchCursor;
  readonly options: WatchOptions;
}

/** Runs one stream. Always ends by throwing, unless the caller stops after `compacted`. */
async function* watchStream(context: CallContext, stream: StreamOptions): AsyncGenerator<WatchItem, void> {
  const { connection, cursor, options } = stream;
  const { signal } = options;
  // The listener below would miss an earlier abort.
  signal.throwIfAborted();
  cursor.restart();
  const metadata = callMetadata(stream.token);
  // Makes a member that has lost its leader end the stream, instead of leaving it silent.
  metadata.set("hasleader", "true");
  if (options.extraRanges !== undefined) metadata.set(COMPLETE_WATCH_KEY, "true");
  const call = connection.stream(METHODS.watch, metadata);
  const onAbort = () => call.cancel();
  signal.addEventListener("abort", onAbort, { once: true });
  const onSilence = () => call.destroy(connection.silent.reason);
  connection.silent.addEventListener("abort", onSilence, { once: true });
  const requestProgress = () => call.write({ requestUnion: { $case: "progressRequest", value: {} } });
  options.progressRequests?.addEventListener("request", requestProgress);
  const createTimer = setTimeout(
    () =>
      call.destroy(
        transportError(`no response to the watch request within ${context.limits.tryTimeoutMs} ms`),
      ),
    context.limits.tryTimeoutMs,
  );
  try {
    call.write(createRequest(options, cursor.nextRevision));
    for (const range of options.extraRanges ?? []) call.write(createRequest(range, 0));
    const ranges = new StreamRanges(cursor, options.extraRanges?.length ?? 0);
    for await (const response of responses(call)) {
      const items = itemsOf(context, { ...stream, cursor: ranges.cursorOf(response) }, response);
      if (ranges.areAllCreated) clearTimeout(createTimer);
      for await (const item of items) if (ranges.areAllCreated || item.kind === "compacted") yield item;
    }
    throw transportError("the store closed the stream");
  } finally {
    clearTimeout(createTimer);
    signal.removeEventListener("abort", onAbort);
    connection.silent.removeEventListener("abort", onSilence);
    options.progressRequests?.removeEventListener("request", requestProgress);
    call.cancel();
  }
}

async function* itemsOf(
  context: CallContext,
  stream: StreamOptions,
  response: WatchResponse,
): AsyncGenerator<WatchItem, void> {
  const { cursor, options } = stream;
  const header = headerOf(response);
  if (response.compactRevision > 0) {
    yield { kind: "compacted", compactRevision: response.compactRevision, header };
  } else if (response.canceled) {
    throw new WatchRefused(response.cancelReason || "etcdserver: watch canceled");
  } else if (response.created) {
    context.connections.succeeded(stream.connection);
    const outcome = cursor.created(header);
    const direct = response.complete && { isDirect: true as const };
    if (outcome === "created") yield { kind: "created", revision: header.revision, header, ...direct };
    else if (outcome === "replaced") yield lostHistory(header);
    else if (outcome === "behind") yield* checkHistory(context, { cursor, signal: options.signal });
  } else {
    const item = cursor.accept(response);
    if (item !== undefined) yield item;
  }
}

/**
 * Handles a member whose revision is lower than one already seen. It may just be lagging. If a linearizable read is
 * behind too, the store was restored to an older state and its history has diverged.
 */
async function* checkHistory(
  context: CallContext,
  options: { readonly cursor: WatchCursor; readonly signal: AbortSignal },
): AsyncGenerator<WatchItem, void> {
  const plan = { what: "read the store's revision", repeatable: true, signal: options.signal };
  const response = await callUnary(context, METHODS.range, rangeRequest("\0", { countOnly: true }), plan);
  const header = headerOf(response);
  if (header.revision < options.cursor.seenRevision) yield lostHistory(header);
}

function lostHistory(header: Header): WatchItem {
  return { kind: "compacted", compactRevision: header.revision, header };
}

function createRequest(options: Omit<WatchOptions, "signal">, startRevision: number): WatchRequest {
  const range = {
    prefix: options.prefix ?? false,
    ...(options.rangeEnd === undefined ? {} : { rangeEnd: options.rangeEnd }),
  };
  const filters = (options.filters ?? []).map((filter) =>
    filter === "noput" ? WatchCreateRequest_FilterType.NOPUT : WatchCreateRequest_FilterType.NODELETE,
  );
  const value = {
    ...keyRange(options.key, range),
    startRevision,
    progressNotify: options.progressNotify ?? false,
    filters,
    prevKv: options.prevKv ?? false,
    watchId: 0,
    fragment: true,
  };
  return { requestUnion: { $case: "createRequest", value } };
}

/** The caller must cancel the stream. */
function responses(call: ClientDuplexStream<WatchRequest, WatchResponse>): AsyncIterable<WatchResponse> {
  // Our own cancel() emits an error after the iteration has ended.
  call.on("error", () => undefined);
  return call;
}

function streamFailure(error: unknown): Failure {
  if (error instanceof ClientError) {
    const { code, detail, retryable: transient } = error;
    return { code, detail, maybeSent: true, transient, responded: false, cause: error };
  }
  if (error instanceof WatchRefused) {
    const isAboutToken = isNotAuthenticated(error.message.replace(STATUS_PREFIX, ""));
    const detail = isAboutToken ? error.message.replace(STATUS_PREFIX, "") : error.message;
    const code = isAboutToken ? "Unauthenticated" : (storeErrorCode(detail) ?? "Rejected");
    const transient = code === "NoLeader" || code === "Stopped";
    return { code, detail, maybeSent: true, transient, responded: true, cause: error };
  }
  return failureOf(error);
}

function refused(
  options: WatchOptions,
  at: { readonly failure: Failure; readonly endpoint: string },
): ClientError {
  const { code, detail, cause } = at.failure;
  const key = typeof options.key === "string" ? options.key : Buffer.from(options.key).toString();
  const message = `Cannot watch ${JSON.stringify(key)} at ${at.endpoint}: ${detail}`;
  return new ClientError(code, message, { detail, retryable: false, cause });
}

function transportError(message: string): TransportError {
  return new TransportError(message, { maybeSent: true });
}
