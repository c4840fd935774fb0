// Most agents never get a query or a replay, and never skip a line. These hooks load the code for each when it is first needed.

import { type Clock, untilGridMs } from "../base/async/clock.ts";
import type { AgentConfig } from "../conf/agent/config.ts";
import { readWatermarkQuery } from "../conf/fleet/watermark.ts";
import type { StoreClient } from "../store/client/client.ts";
import type { Collector } from "./control/collector.ts";
import { listRules } from "./control/config/entry-checks.ts";
import type { ConfigWatcher } from "./control/config-watcher.ts";
import type { QueryDeps } from "./control/queries/handle-query.ts";
import type { QueryHandler } from "./control/queries/responder.ts";
import type { SessionHandlers } from "./control/session-deps.ts";
import type { EstimateDeps } from "./history/estimate/respond.ts";

const LOST_SKIPS_POLL_MS = 10_000;

export interface OnDemandDeps extends Pick<QueryDeps, "taps">, Pick<EstimateDeps, "own" | "hashKey" | "log"> {
  readonly config: AgentConfig;
  readonly watcher: Pick<ConfigWatcher, "state">;
  readonly collector: Collector;
  readonly store: StoreClient;
  readonly clock: Clock;
}

/** Handles the queries and replays that `logctl` writes under the host's keys. Replays end when `stop` is aborted. */
export function requestHandlers(
  deps: OnDemandDeps,
  stop: AbortSignal,
): Pick<SessionHandlers, "queryHandlerFor" | "replaysFor"> {
  const { collector, store, clock, log } = deps;
  return {
    queryHandlerFor: (ip) => queryHandler(ip, deps),
    replaysFor: async (keys, closing) => {
      const { Replays } = await import("./history/replays.ts");
      const signal = AbortSignal.any([closing, stop]);
      return new Replays({ keys, store, sinks: collector.sinks.all, clock, signal, log });
    },
  };
}

/** Reports skipped lines whose file is gone. The search needs the entries to find rotated files. */
export async function watchSkippedLines(
  { collector, watcher, clock }: OnDemandDeps,
  signal: AbortSignal,
): Promise<void> {
  const { sinks } = collector;
  try {
    for (;;) {
      await clock.sleep(untilGridMs(clock, LOST_SKIPS_POLL_MS), { signal });
      if (watcher.state.applied === undefined) continue;
      for (const runtime of sinks.all.filter(({ checkpoints }) => checkpoints.skips.unsent().size > 0)) {
        const { pollLostSkips } = await import("./history/lost-skips.ts");
        await pollLostSkips(runtime, { signal });
      }
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

function queryHandler(ip: string, deps: OnDemandDeps): QueryHandler {
  const { config, collector, own, taps, clock, log } = deps;
  const { sinks, watermarkWriter } = collector;
  const parts = { ip, own, taps, log, supervisor: sinks, sink: sinks, checkpoints: sinks };
  return async (query, signal) => {
    const watermark = readWatermarkQuery(query);
    if (watermark !== undefined) {
      const { respondToWatermarkQuery } = await import("./control/watermark/respond.ts");
      return respondToWatermarkQuery(watermark, { writer: watermarkWriter, sinks: sinks.all, clock });
    }
    const { readTopQuery } = await import("../conf/fleet/top-query.ts");
    const top = readTopQuery(query);
    if (top !== undefined) {
      const { handleTopQuery } = await import("./control/queries/measure-volume.ts");
      return handleTopQuery(top, { sinks: sinks.all, flushIntervalMs: config.flushIntervalMs, clock });
    }
    const { readHistoryQuery } = await import("../conf/fleet/history-query.ts");
    const history = readHistoryQuery(query);
    if (history !== undefined) {
      const { respondToHistoryQuery } = await import("./history/respond.ts");
      return respondToHistoryQuery(history, {
        sinks: sinks.all,
        watermarks: watermarkWriter.watermarks,
        clock,
        log,
      });
    }
    const { readEstimateQuery } = await import("../conf/fleet/estimate-query.ts");
    const draftId = readEstimateQuery(query);
    if (draftId !== undefined) {
      const { respondToEstimate } = await import("./history/estimate/respond.ts");
      return respondToEstimate(draftId, { ...deps, ip, sinks: sinks.all, signal });
    }
    const { handleQuery } = await import("./control/queries/handle-query.ts");
    const { kubeletDir } = config.kubernetes;
    return handleQuery(query, {
      ...parts,
      config,
      kubeletDir,
      rules: listRules(config, { ip }),
      clock,
      signal,
    });
  };
}
