/** The progress keys are in the fleet's watch, which the user's pages share. A page adds one watch, on the replays' records. */
import { isDeepStrictEqual } from "node:util";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { hostKeys, replayProgressKey } from "../../../conf/fleet/keys.ts";
import { type ReplayProgress, replayProgressSchema } from "../../../conf/fleet/replay.ts";
import { untrustedValue } from "../../../conf/fleet/untrusted-json.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { replayStatus } from "../../../ctl/fleet/replay/replay-status.ts";
import { type ReplayRecord, replaysIn, replaysPrefix } from "../../../ctl/fleet/replay/replay-store.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { ReplayListMessage, ReplayMessage, ReplaySummary } from "../../protocol/replay.ts";
import type { WorkThrottle } from "../change/work-throttle.ts";
import { ApiError } from "../http/api-error.ts";
import type { RequestContext, ViewParams } from "../http/module.ts";
import { hostPage, summaryOf } from "./replay-messages.ts";

/** The minimum interval between two updates. Agents save their progress once a second. */
const UPDATE_MS_MIN = 500;
/** A new replay's record and its progress keys arrive on separate watches. In between, its hosts would look failed. */
const SETTLE_MS = 50;
/** No key changes when a deadline passes. */
const DEADLINE_CHECK_MS = 2_000;

type Message = ReplayListMessage | ReplayMessage;

export async function* replayFeed(
  context: RequestContext,
  { path: [id], query }: ViewParams,
  throttle: WorkThrottle,
): AsyncIterable<Message> {
  const { prefix, clock, signal } = context;
  await using stack = new AsyncDisposableStack();
  const stored = stack.use(await watchRecords(context));
  const fleet = await context.fleet();
  const wakeup = new Wakeable(clock);
  let records: readonly ReplayRecord[] | undefined;
  /** By replay ID. A change of a progress key removes its replay, so that the others aren't computed again. */
  const summaries = new Map<string, ReplaySummary>();
  const forgetAll = () => {
    records = undefined;
    summaries.clear();
    wakeup.wake();
  };
  const forgetChanged = (keys: readonly string[] | undefined) => {
    if (keys === undefined) return forgetAll();
    for (const key of keys) if (summaries.delete(replayIdOf(prefix, key))) wakeup.wake();
  };
  stack.use(stored.listen(forgetAll));
  stack.use(fleet.listen(forgetChanged));

  const isCurrent = (record: ReplayRecord) => {
    const summary = summaries.get(record.id);
    return summary !== undefined && (summary.state !== "running" || clock.wallMs() < record.deadlineMs);
  };
  const evaluate = (record: ReplayRecord) =>
    throttle.run(context, () => {
      const status = replayStatus(record, progressIn(fleet.current, record), clock.wallMs());
      const replay = summaryOf(status, record);
      // The record may have changed while this was queued.
      if (records?.includes(record)) summaries.set(record.id, replay);
      return { status, replay };
    });
  const list = async (all: readonly ReplayRecord[]): Promise<ReplayListMessage> => {
    const replays: ReplaySummary[] = [];
    for (const record of all.toReversed())
      replays.push((isCurrent(record) && summaries.get(record.id)) || (await evaluate(record)).replay);
    return { replays: replays.sort((a, b) => Number(b.state === "running") - Number(a.state === "running")) };
  };
  const one = async (record: ReplayRecord | undefined): Promise<ReplayMessage | undefined> => {
    if (record === undefined) throw missingReplay();
    if (isCurrent(record)) return undefined;
    const { status, replay } = await evaluate(record);
    return { replay, ...hostPage(status, query) };
  };

  for (
    let sent: Message | undefined;
    !signal.aborted;
    await sleepUnlessAborted(clock, SETTLE_MS, { signal })
  ) {
    records ??= replaysIn(prefix, [...stored.current.keys.values()]).map(({ record }) => record);
    const message = await (id === undefined
      ? list(records)
      : one(records.find((record) => record.id === id)));
    if (message !== undefined && !isDeepStrictEqual(message, sent)) yield message;
    sent = message ?? sent;
    await sleepUnlessAborted(clock, UPDATE_MS_MIN, { signal });
    await wakeup.pause(DEADLINE_CHECK_MS, signal);
  }
}

export function missingReplay(): ApiError {
  return new ApiError("missing", "There is no such replay. Replays are removed a week after their deadline.");
}

async function watchRecords({ client, prefix, signal }: RequestContext): Promise<LiveKeys> {
  const folder = replaysPrefix(prefix);
  try {
    return await LiveKeys.open({ client, prefix: folder.slice(0, -1), signal });
  } catch (error) {
    if (!isDenied(error)) throw error;
    throw new ApiError("denied", `Viewing replays requires read permission on ${folder} and ${prefix}/.`);
  }
}

/** The empty string if the key is not a progress key. */
function replayIdOf(prefix: string, key: string): string {
  const [agent = ""] = key.slice(prefix.length + 1).split("/", 1);
  const start = replayProgressKey(hostKeys(prefix, agent), "");
  return key.startsWith(start) ? key.slice(start.length) : "";
}

/** Like `readProgress()`, from the watched keys. */
function progressIn(
  { prefix, keys }: FleetKeys,
  { id, agents }: ReplayRecord,
): ReadonlyMap<string, ReplayProgress> {
  const byAgent = new Map<string, ReplayProgress>();
  for (const agent of agents) {
    const kv = keys.get(replayProgressKey(hostKeys(prefix, agent), id));
    const progress = kv && progressOf(kv);
    if (progress !== undefined) byAgent.set(agent, progress);
  }
  return byAgent;
}

/** A cache, so that one host's update doesn't parse the values of all the others. */
const parsed = new WeakMap<KeyValue, ReplayProgress | undefined>();

function progressOf(kv: KeyValue): ReplayProgress | undefined {
  if (!parsed.has(kv)) parsed.set(kv, untrustedValue(replayProgressSchema, kv.value));
  return parsed.get(kv);
}
