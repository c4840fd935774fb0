import { isDeepStrictEqual } from "node:util";
import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import { switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch } from "../../../conf/fleet/staging.ts";
import type { Header } from "../../protocol/api.ts";
import { isUnexpected } from "../http/api-error.ts";
import type { RequestContext } from "../http/module.ts";
import { lackOfRoom } from "../http/store-quota.ts";
import { RESTART_AFTER_MS } from "../http/stream.ts";
import { type Board, LOOK_EVERY_MS } from "./fleet-cache.ts";

/** How long a new stream waits for the fleet, so that the counts don't flicker when the view changes. */
const FIRST_WAIT_MS = 100;
export const WARN_AGAIN_MS = 10 * 60_000;

/** Keyed by the user's cache, so that all of a user's pages log a warning only once. */
const warnings = new WeakMap<Board, { readonly message: string; readonly atMs: number }>();

type OfFleet = Pick<Header, "hosts" | "rollout">;

/** Never waits for the store, because this feed is what reports an outage. */
export async function* headerFeed(context: RequestContext, board: Board): AsyncGenerator<Header> {
  const { user, hasSession, clock } = context;
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  const pause = new Wakeable(clock);
  let ofFleet: OfFleet = {};
  void followFleet({ ...context, signal }, board, (news) => {
    ofFleet = news;
    pause.wake();
  });
  try {
    await pause.pause(FIRST_WAIT_MS, signal);
    for (let sent: Header | undefined; !signal.aborted; await pause.pause(LOOK_EVERY_MS, signal)) {
      const storeAway = context.storeAway();
      const header = { hasSession, ...(user && { user }), ...(storeAway && { storeAway }), ...ofFleet };
      if (!isDeepStrictEqual(header, sent)) yield header;
      sent = header;
    }
  } finally {
    ended.abort(new Error("the header has ended"));
  }
}

/** Runs until the request ends. Errors aren't sent to the page, because each view's own feed reports them. */
async function followFleet(
  context: RequestContext,
  board: Board,
  tell: (news: OfFleet) => void,
): Promise<void> {
  const { clock, signal } = context;
  const failed = (error: unknown) => {
    if (!signal.aborted && isUnexpected(error)) warnOnce(context, board, error);
  };
  while (!signal.aborted) {
    try {
      const live = await context.fleet();
      const fleet = live.current;
      const { rows, counts } = board.look(live, context);
      const rollout = readSwitch(fleet.keys.get(switchKey(fleet.prefix))?.value);
      tell({
        hosts: { all: rows.size, down: counts.down, failing: counts.failing },
        ...(rollout && { rollout: { percent: Math.ceil(rollout.percent) } }),
      });
      const hosts = rows.size - counts.down;
      if (context.storeAway() === undefined && lackOfRoom(context, "figures") === undefined)
        board.wish.keep(context, { fleet, hosts }).catch(failed);
      await sleepUnlessAborted(clock, untilGridMs(clock, LOOK_EVERY_MS), { signal });
    } catch (error) {
      failed(error);
      tell({});
      await sleepUnlessAborted(clock, RESTART_AFTER_MS, { signal });
    }
  }
}

function warnOnce({ clock, log }: RequestContext, board: Board, error: unknown): void {
  const [last, message, atMs] = [warnings.get(board), errorMessage(error), clock.monotonicMs()];
  if (last?.message === message && atMs - last.atMs < WARN_AGAIN_MS) return;
  warnings.set(board, { message, atMs });
  log.warn({ err: error }, "the header lacks the fleet");
}
