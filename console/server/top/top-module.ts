import { z } from "zod";
import { TOP_DIMENSIONS, TOP_ORDERS, TOP_WINDOW_MS } from "../../../conf/fleet/top-query.ts";
import { CommandFailed } from "../../../ctl/errors.ts";
import { measureFleet, type SelectedHosts, selectHosts } from "../../../ctl/fleet/top/measure-fleet.ts";
import { TOP_LIMIT } from "../../../ctl/fleet/top/top-report.ts";
import { topNotes } from "../../../ctl/fleet/top/top-text.ts";
import { TOP_FEED, type TopMessage } from "../../protocol/top.ts";
import { ApiError } from "../http/api-error.ts";
import type { ConsoleModule, RequestContext, ViewParams } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";

/** New pages may together run this far ahead of the load limit. Beyond it, a page waits one interval before it measures. */
const CREDIT_MS = 10 * 60_000;
/** After a denial or an empty selection. */
const RETRY_MS = 60_000;

const names = z
  .string()
  .regex(/^[^/]+$/, "expected a name without slashes")
  .transform((name) => [name])
  .default([]);

const paramsSchema = z.object({
  by: z.enum(TOP_DIMENSIONS).default("file"),
  sort: z.enum(TOP_ORDERS).default("volume"),
  group: names,
  host: names,
});

interface Load {
  /** Each open page has an equal share of the load limit, so a small selection never waits for a large one. */
  pages: number;
  /** Monotonic. The first measurements of pages have used up the limit until this time. */
  usedUntilMs: number;
}

/** The Top view. */
export function topModule(): ConsoleModule {
  const load: Load = { pages: 0, usedUntilMs: 0 };
  return { feeds: { [TOP_FEED]: (context, params) => topFeed(context, params, load) } };
}

async function* topFeed(
  context: RequestContext,
  { query }: ViewParams,
  load: Load,
): AsyncGenerator<TopMessage> {
  const { clock, signal } = context;
  const request = {
    ...paramsSchema.parse(Object.fromEntries(query)),
    limit: TOP_LIMIT,
  };
  const sleepUntil = (atMs: number) => clock.sleep(Math.max(0, atMs - clock.monotonicMs()), { signal });
  using open = new DisposableStack();
  load.pages += 1;
  open.defer(() => {
    load.pages -= 1;
  });
  let selected: SelectedHosts | undefined;
  for (;;) {
    const quotaError = checkQuota(context, "stats");
    if (quotaError !== undefined) throw new ApiError("busy", quotaError);
    const beganAtMs = clock.monotonicMs();
    try {
      const isFirst = selected === undefined;
      selected = await selectHosts(context, request, selected);
      const waitMs = selected.loadMs * load.pages;
      if (isFirst && waitMs > TOP_WINDOW_MS.default && load.usedUntilMs - beganAtMs > CREDIT_MS) {
        yield { kind: "waiting", waitMs };
        await sleepUntil(beganAtMs + waitMs);
        continue;
      }
      if (isFirst) load.usedUntilMs = Math.max(load.usedUntilMs, beganAtMs) + selected.loadMs;
      const { report, loadMs } = await measureFleet(context, request, selected);
      const everyMs = Math.max(report.windowMs, loadMs * load.pages);
      yield { kind: "measured", report, notes: topNotes(report), everyMs };
      await sleepUntil(beganAtMs + everyMs);
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      yield { kind: "failed", reason: error.message };
      await sleepUntil(beganAtMs + RETRY_MS);
    }
  }
}
