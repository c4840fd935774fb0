import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { type Frame, HEARTBEAT_INTERVAL_MS } from "../../protocol/api.ts";
import { isUnexpected, problemOf } from "./api-error.ts";
import type { Feed, RequestContext, ViewParams } from "./module.ts";

/** A page that reads nothing for this long is disconnected. It gets a new snapshot when it reconnects. */
const STALL_MS_MAX = 30_000;
export const RESTART_AFTER_MS = 3_000;

export interface Subscription {
  readonly feeds: ReadonlyMap<string, Feed>;
  readonly params: ViewParams;
  /** The digest of the page's build. */
  readonly page: string;
}

/** Streams the feeds until the request ends. For a slow page, it buffers at most one message per feed. */
export async function serveStream(
  response: ServerResponse,
  context: RequestContext,
  subscription: Subscription,
): Promise<void> {
  response.writeHead(200, {
    "content-type": "text/event-stream",
    // A proxy that compresses or buffers would delay the events.
    "cache-control": "no-store, no-transform",
    "x-accel-buffering": "no",
  });
  const send = (frame: Frame) => sendFrame(response, context, frame);
  await send({ kind: "hello", page: subscription.page });
  const { feeds, params } = subscription;
  await Promise.all([
    sendHeartbeats(context, send),
    ...Array.from(feeds, ([name, feed]) => runFeed({ name, feed, params }, context, send)),
  ]);
  // Data that a stalled page hasn't read would keep the connection open forever.
  if (response.writableLength > 0) response.destroy();
  else response.end();
}

type Send = (frame: Frame) => Promise<void>;

async function runFeed(
  { name, feed, params }: { readonly name: string; readonly feed: Feed; readonly params: ViewParams },
  context: RequestContext,
  send: Send,
): Promise<void> {
  const { clock, log, signal } = context;
  for (let lastError = ""; !signal.aborted; await sleepUnlessAborted(clock, RESTART_AFTER_MS, { signal })) {
    try {
      for await (const message of feed(context, params)) {
        await send({ kind: "message", topic: name, message });
        if (signal.aborted) return;
      }
      return;
    } catch (error) {
      if (signal.aborted) return;
      const problem = problemOf(error);
      if (isUnexpected(error) && problem.message !== lastError)
        log.error({ err: error, topic: name }, "a view has failed");
      lastError = problem.message;
      await send({ kind: "problem", topic: name, problem });
    }
  }
}

async function sendHeartbeats({ clock, signal }: RequestContext, send: Send): Promise<void> {
  while (!signal.aborted) {
    await sleepUnlessAborted(clock, HEARTBEAT_INTERVAL_MS, { signal });
    await send({ kind: "beat" });
  }
}

/** Resolves when the connection can take more data or the request has ended. */
async function sendFrame(
  response: ServerResponse,
  { clock, signal }: RequestContext,
  frame: Frame,
): Promise<void> {
  if (signal.aborted || response.write(`data: ${JSON.stringify(frame)}\n\n`)) return;
  const done = new AbortController();
  const waiting = { signal: AbortSignal.any([signal, done.signal]) };
  const stalled = clock.sleep(STALL_MS_MAX, waiting).then(() => once(response.destroy(), "close"));
  await Promise.race([once(response, "drain", waiting), stalled]).catch(() => undefined);
  done.abort();
}
