import { z } from "zod";
import { TOP_DIMENSIONS, TOP_ORDERS } from "../../../conf/fleet/top-query.ts";
import { CommandFailed } from "../../../ctl/errors.ts";
import { measureFleet } from "../../../ctl/fleet/top/measure-fleet.ts";
import { TOP_LIMIT } from "../../../ctl/fleet/top/top-report.ts";
import { topNotes } from "../../../ctl/fleet/top/top-text.ts";
import { TOP_FEED, type TopMessage } from "../../protocol/top.ts";
import { ApiError } from "../http/api-error.ts";
import type { ConsoleModule, RequestContext, ViewParams } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";

/** A page that has just opened may measure ahead of the load limit by this much, so that it shows something at once. */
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

/** All pages share one load limit. Their measurements so far have used it up until this monotonic time. */
interface Load {
  usedUntilMs: number;
}

/** The Top view. */
export function topModule(): ConsoleModule {
  const load: Load = { usedUntilMs: 0 };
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
  await sleepUntil(load.usedUntilMs - CREDIT_MS);
  for (;;) {
    const quotaError = checkQuota(context, "stats");
    if (quotaError !== undefined) throw new ApiError("busy", quotaError);
    const beganAtMs = clock.monotonicMs();
    try {
      const { report, loadMs } = await measureFleet(context, request);
      load.usedUntilMs = Math.max(load.usedUntilMs, beganAtMs) + loadMs;
      const everyMs = Math.max(report.windowMs, load.usedUntilMs - beganAtMs);
      yield { kind: "measured", report, notes: topNotes(report), everyMs };
      await sleepUntil(beganAtMs + everyMs);
    } catch (error) {
      if (!(error instanceof CommandFailed)) throw error;
      yield { kind: "failed", reason: error.message };
      await sleepUntil(beganAtMs + RETRY_MS);
    }
  }
}
