import { sleepUnlessAborted, untilGridMs } from "../../../base/async/clock.ts";
import { statsRequestKey } from "../../../conf/fleet/keys.ts";
import { requestedStatsIntervalMs } from "../../../conf/fleet/stats-request.ts";
import { byText, type FleetMessage, type HostRow, worstOrder } from "../../protocol/fleet.ts";
import type { RequestContext } from "../http/module.ts";
import { type FleetCache, type FleetSnapshot, UPDATE_INTERVAL_MS } from "./fleet-cache.ts";

/** More than fit on a screen. */
const FIRST_ROWS = 60;
/** The most rows that a page can process without stuttering. */
const ROWS_MAX = 2_500;

/** A slow page skips intermediate states: it gets one delta from the last snapshot that it was sent. */
export async function* fleetFeed(
  context: Pick<RequestContext, "fleet" | "storeOutage" | "clock" | "signal">,
  cache: FleetCache,
): AsyncGenerator<FleetMessage> {
  const { clock, signal } = context;
  let sent: FleetSnapshot | undefined;
  for (
    ;
    !signal.aborted;
    await sleepUnlessAborted(clock, untilGridMs(clock, UPDATE_INTERVAL_MS), { signal })
  ) {
    const live = await context.fleet();
    // The snapshot may be cached, but this throws at once if the watch has lost its permission.
    const { prefix, keys } = live.current;
    const snapshot = cache.snapshot(live, context);
    const everyMs = requestedStatsIntervalMs(keys.get(statsRequestKey(prefix)));
    for (const message of messagesOf(snapshot, sent)) yield { ...message, nowMs: clock.wallMs(), everyMs };
    sent = snapshot;
  }
}

function* messagesOf(
  snapshot: FleetSnapshot,
  sent: FleetSnapshot | undefined,
): Generator<Omit<FleetMessage, "nowMs">> {
  const { counts } = snapshot;
  const { rows, removed } =
    sent === undefined ? { rows: worstFirst(snapshot), removed: [] } : changes(snapshot, sent);
  const last = sent?.samples.at(-1);
  const samples = snapshot.samples.slice(last === undefined ? 0 : snapshot.samples.lastIndexOf(last) + 1);
  if (sent !== undefined && rows.length + removed.length + samples.length === 0) return;
  const first = sent === undefined ? FIRST_ROWS : ROWS_MAX;
  const hasMore = (at: number) => sent === undefined && at < rows.length;
  yield { counts, rows: rows.slice(0, first), removed, samples, hasMore: hasMore(first) };
  for (let at = first; at < rows.length; at += ROWS_MAX) {
    const next = at + ROWS_MAX;
    yield { counts, rows: rows.slice(at, next), removed: [], samples: [], hasMore: hasMore(next) };
  }
}

function worstFirst({ rows }: FleetSnapshot): HostRow[] {
  return Array.from(rows.values(), (row) => ({ row, order: worstOrder(row) }))
    .sort((a, b) => byText(a.order, b.order))
    .map(({ row }) => row);
}

function changes({ rows }: FleetSnapshot, sent: FleetSnapshot): { rows: HostRow[]; removed: string[] } {
  if (rows === sent.rows) return { rows: [], removed: [] };
  return {
    rows: [...rows.values()].filter((row) => sent.rows.get(row.key) !== row),
    removed: [...sent.rows.keys()].filter((key) => !rows.has(key)),
  };
}
