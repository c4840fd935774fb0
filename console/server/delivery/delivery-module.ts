import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { acknowledgeGaps } from "../../../ctl/fleet/watermark/acknowledge.ts";
import {
  ACKNOWLEDGE_ACTION,
  type AcknowledgeRequest,
  type AcknowledgeResult,
  type CellMessage,
  DELIVERY_FEED,
  type GridMessage,
  type GridRow,
  HOUR_MS,
} from "../../protocol/delivery.ts";
import { runEngine } from "../change/drive-rollout.ts";
import { WorkThrottle } from "../change/work-throttle.ts";
import { ledgersIn } from "../fleet/ledgers.ts";
import { action, type ConsoleModule, type RequestContext, type ViewParams } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";
import { cellMessage, type FleetLedgers, gridRow, hourStarts, listedTopics } from "./cells.ts";
import { Refresher } from "./refresher.ts";

const UPDATE_MS = 2_000;

const time = z.number().min(0).max(8e15);
const topicName = z.string().min(1).optional();

const paramsSchema = z.object({
  hour: z.coerce.number().pipe(time).optional(),
  topic: topicName,
  q: z.string().default(""),
  minute: z.coerce.number().int().min(0).max(59).default(0),
});

const acknowledgeSchema = z.strictObject({
  // An empty list would select all hosts.
  agents: z.array(z.string().regex(/^[^/]+$/, "expected an agent ID")).min(1),
  topic: topicName,
  sinceMs: time,
  untilMs: time,
  reason: z.string(),
});

interface Shared {
  readonly throttle: WorkThrottle;
  /** One for all pages of a user. */
  readonly refreshers: WeakMap<LiveKeys, Refresher>;
}

/** The Delivery view. */
export function deliveryModule(): ConsoleModule {
  const shared: Shared = { throttle: new WorkThrottle(), refreshers: new WeakMap() };
  return {
    feeds: { [DELIVERY_FEED]: (context, params) => deliveryFeed(context, params, shared) },
    actions: { [ACKNOWLEDGE_ACTION]: action(acknowledgeSchema, acknowledge) },
  };
}

async function* deliveryFeed(
  context: RequestContext,
  { path, query }: ViewParams,
  shared: Shared,
): AsyncGenerator<GridMessage | CellMessage> {
  const { clock, signal } = context;
  const { hour, topic, q, minute } = paramsSchema.parse({ ...Object.fromEntries(query), hour: path[0] });
  const grid = async (fleet: FleetLedgers): Promise<GridMessage> => {
    const hours = hourStarts(fleet.nowMs, minute);
    const { topics, moreTopics } = listedTopics(fleet, { search: q.trim(), sinceMs: Math.min(...hours) });
    const rows: GridRow[] = [];
    for (const one of fleet.ledgers.length === 0 ? [] : [undefined, ...topics])
      rows.push(await shared.throttle.run(context, () => gridRow(fleet, one, hours)));
    return { hours, rows, moreTopics };
  };
  let sent: GridMessage | CellMessage | undefined;
  for (; !signal.aborted; await sleepUnlessAborted(clock, UPDATE_MS, { signal })) {
    // Without news from the store, every host would seem to fall behind.
    if (sent !== undefined && context.storeOutage() !== undefined) continue;
    const fleet = await readLedgers(context, shared);
    const message =
      hour === undefined
        ? await grid(fleet)
        : cellMessage(fleet, { topic, sinceMs: hour, untilMs: hour + HOUR_MS });
    if (!isDeepStrictEqual(message, sent)) yield message;
    sent = message;
  }
}

async function readLedgers(context: RequestContext, { refreshers }: Shared): Promise<FleetLedgers> {
  const { clock, log } = context;
  const live = await context.fleet();
  const refresher = refreshers.get(live) ?? new Refresher();
  refreshers.set(live, refresher);
  // A response that arrives later must not vouch for these keys.
  const refreshes = new Map(refresher.refreshes);
  const ledgers = ledgersIn(live.current, clock.wallMs());
  if (checkQuota(context, "stats") === undefined)
    refresher
      .maintain(context, ledgers)
      .catch((err: unknown) => log.error({ err }, "cannot ask for watermarks"));
  return { ledgers, refreshes, nowMs: clock.wallMs() };
}

async function acknowledge(
  context: RequestContext,
  { agents, reason, ...range }: AcknowledgeRequest,
): Promise<AcknowledgeResult> {
  const hosts = await runEngine(context, (engine) =>
    acknowledgeGaps(engine, { host: agents, range, reason }),
  );
  return {
    gapCount: hosts.reduce((sum, { gaps }) => sum + gaps.length, 0),
    failures: hosts.flatMap(({ agent, failure }) => (failure === undefined ? [] : { agent, failure })),
  };
}
