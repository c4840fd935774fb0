import { isDeepStrictEqual } from "node:util";
import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import { switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch } from "../../../conf/fleet/staging.ts";
import type { Header } from "../../protocol/api.ts";
import { isUnexpected } from "../http/api-error.ts";
import type { RequestContext } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";
import { RESTART_AFTER_MS } from "../http/stream.ts";
import { type FleetCache, UPDATE_INTERVAL_MS } from "./fleet-cache.ts";

/** How long a new stream waits for the fleet, so that the counts don't flicker when the view changes. */
const FIRST_WAIT_MS = 100;
export const WARN_AGAIN_MS = 10 * 60_000;

/** Keyed by the user's cache, so that all of a user's pages log a warning only once. */
const warnings = new WeakMap<FleetCache, { readonly message: string; readonly atMs: number }>();

type FleetSummary = Pick<Header, "hosts" | "rollout">;

/** Never waits for the store, because this feed is what reports an outage. */
export async function* headerFeed(context: RequestContext, cache: FleetCache): AsyncGenerator<Header> {
  const { user, hasSession, clock } = context;
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  const pause = new Wakeable(clock);
  let summary: FleetSummary = {};
  void watchFleet({ ...context, signal }, cache, (update) => {
    summary = update;
    pause.wake();
  });
  try {
    await pause.pause(FIRST_WAIT_MS, signal);
    for (let sent: Header | undefined; !signal.aborted; await pause.pause(UPDATE_INTERVAL_MS, signal)) {
      const storeAway = context.storeOutage();
      const header = { hasSession, ...(user && { user }), ...(storeAway && { storeAway }), ...summary };
      if (!isDeepStrictEqual(header, sent)) yield header;
      sent = header;
    }
  } finally {
    ended.abort(new Error("the header feed was closed"));
  }
}

/** Runs until the request ends. Errors aren't sent to the page, because each view's own feed reports them. */
async function watchFleet(
  context: RequestContext,
  cache: FleetCache,
  report: (update: FleetSummary) => void,
): Promise<void> {
  const { clock, signal } = context;
  const failed = (error: unknown) => {
    if (!signal.aborted && isUnexpected(error)) warnOnce(context, cache, error);
  };
  while (!signal.aborted) {
    try {
      const live = await context.fleet();
      const fleet = live.current;
      const { rows, counts } = cache.snapshot(live, context);
      const rollout = readSwitch(fleet.keys.get(switchKey(fleet.prefix))?.value);
      report({
        hosts: { all: rows.size, down: counts.down, failing: counts.failing },
        ...(rollout && { rollout: { percent: Math.ceil(rollout.percent) } }),
      });
      const hosts = rows.size - counts.down;
      if (context.storeOutage() === undefined && checkQuota(context, "stats") === undefined)
        cache.statsRequester.maintain(context, { fleet, hosts }).catch(failed);
      await sleepUnlessAborted(clock, untilGridMs(clock, UPDATE_INTERVAL_MS), { signal });
    } catch (error) {
      failed(error);
      report({});
      await sleepUnlessAborted(clock, RESTART_AFTER_MS, { signal });
    }
  }
}

function warnOnce({ clock, log }: RequestContext, cache: FleetCache, error: unknown): void {
  const [last, message, atMs] = [warnings.get(cache), errorMessage(error), clock.monotonicMs()];
  if (last?.message === message && atMs - last.atMs < WARN_AGAIN_MS) return;
  warnings.set(cache, { message, atMs });
  log.warn({ err: error }, "cannot read the fleet summary");
}
