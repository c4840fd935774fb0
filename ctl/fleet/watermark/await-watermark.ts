import { doubledMs } from "../../../base/async/backoff.ts";
import { readWatermarkResponse, WATERMARK_WAIT_MS, type WatermarkQuery, type WatermarkResponse } from "../../../conf/fleet/watermark.ts";
import { type AskContext, askHosts } from "../queries/ask-hosts.ts";
import { type HostResult, hostResult, isSettled, type Range } from "./evaluate.ts";
import type { KnownHost } from "./known-hosts.ts";

/** The pause between two rounds. It is also at least this long for each host that was read, and each that was asked. */
const PAUSE = { baseMs: 250, maxMs: 10_000, perReadMs: 2, perAskedMs: 10 } as const;
/** The agents store the watermarks that they have reported, at about this rate. */
const STORE = { perHostMs: 5, spreadMsMax: 60_000 } as const;

/** Asks the hosts until all have passed the end of the range, or `waitMs` is over. Throws ClientError, or what `readHosts` throws. */
export async function awaitWatermark(
  context: AskContext,
  { range, waitMs, readHosts }: { readonly range: Range; readonly waitMs: number; readonly readHosts: () => Promise<readonly KnownHost[]> },
): Promise<readonly HostResult[]> {
  const { clock } = context;
  const deadlineMs = clock.monotonicMs() + waitMs;
  // A host that has passed is not asked again.
  const passed = new Map<string, HostResult>();
  for (let round = 0; ; round += 1) {
    const hosts = await readHosts();
    const asked = hosts.flatMap(({ agent, state }) => (state === "online" && !passed.has(agent) ? agent : []));
    const askedAtMs = clock.wallMs();
    const spreadMs = Math.min(asked.length * STORE.perHostMs, STORE.spreadMsMax);
    const { byHost } = await askHosts<WatermarkResponse>(context, asked, {
      value: JSON.stringify({ watermark: { ...range, askedAtMs, spreadMs } satisfies WatermarkQuery }),
      earliestMs: 0,
      windowMs: WATERMARK_WAIT_MS,
      read: readWatermarkResponse,
    });
    const timed = { ...range, askedAtMs, endedAtMs: clock.wallMs() };
    const results = hosts.map((host) => passed.get(host.agent) ?? hostResult(host, byHost.get(host.agent), timed));
    const leftMs = deadlineMs - clock.monotonicMs();
    const isOver = range.untilMs <= askedAtMs;
    if ((isOver && results.every(isSettled)) || leftMs <= 0) return results;
    for (const result of results) if (isOver && isSettled(result)) passed.set(result.agent, result);
    const loadMs = hosts.length * PAUSE.perReadMs + (hosts.length - passed.size) * PAUSE.perAskedMs;
    const pauseMs = isOver ? Math.max(doubledMs(round, PAUSE), loadMs) : range.untilMs - clock.wallMs() + 1;
    await clock.sleep(Math.max(0, Math.ceil(Math.min(pauseMs, leftMs))), context);
  }
}
