import { doubledMs } from "../../../base/async/backoff.ts";
import type { Verdict } from "../../../conf/fleet/verdict.ts";
import {
  readWatermarkResponse,
  WATERMARK_WAIT_MS,
  type WatermarkQuery,
  type WatermarkResponse,
} from "../../../conf/fleet/watermark.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { isTransient } from "../context.ts";
import { type AskContext, askHosts } from "../queries/ask-hosts.ts";
import { type HostResult, hostResult, type Range } from "./evaluate.ts";
import type { KnownHost } from "./known-hosts.ts";

/** The pause between two rounds. It is also at least this long for each host that was read, and each that was asked. */
const PAUSE = { baseMs: 250, maxMs: 10_000, perReadMs: 2, perAskedMs: 10 } as const;
/** The agents store the watermarks that they have reported, at about this rate. */
const STORE = { perHostMs: 5, spreadMsMax: 60_000 } as const;

interface Wait {
  readonly range: Range;
  readonly waitMs: number;
  readonly waitsFor: readonly Verdict[];
  readonly readHosts: () => Promise<readonly KnownHost[]>;
}

/** Asks the hosts until none has a verdict in `waitsFor`, or `waitMs` is over. Throws ClientError, or what `readHosts` throws. */
export async function awaitWatermark(
  context: AskContext,
  { range, waitMs, waitsFor, readHosts }: Wait,
): Promise<readonly HostResult[]> {
  const { clock } = context;
  const deadlineMs = clock.monotonicMs() + waitMs;
  const isSettled = ({ verdict }: HostResult) => !waitsFor.includes(verdict);
  // A host that has passed is not asked again.
  const passed = new Map<string, HostResult>();
  for (let round = 0; ; round += 1) {
    const isOver = range.untilMs <= clock.wallMs();
    let loadMs = 0;
    try {
      const results = await askOnce(context, await readHosts(), { range, passed });
      if ((isOver && results.every(isSettled)) || clock.monotonicMs() >= deadlineMs) return results;
      for (const result of results) if (isOver && isSettled(result)) passed.set(result.agent, result);
      loadMs = results.length * PAUSE.perReadMs + (results.length - passed.size) * PAUSE.perAskedMs;
    } catch (error) {
      // A failover can also expire the lease of the queries.
      const mayPass = error instanceof ClientError && (isTransient(error) || error.code === "LeaseNotFound");
      if (!mayPass || clock.monotonicMs() >= deadlineMs) throw error;
    }
    const pauseMs = isOver ? Math.max(doubledMs(round, PAUSE), loadMs) : range.untilMs - clock.wallMs();
    await clock.sleep(Math.max(0, Math.ceil(Math.min(pauseMs, deadlineMs - clock.monotonicMs()))), context);
  }
}

async function askOnce(
  context: AskContext,
  hosts: readonly KnownHost[],
  { range, passed }: { readonly range: Range; readonly passed: ReadonlyMap<string, HostResult> },
): Promise<readonly HostResult[]> {
  const { clock } = context;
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
  return hosts.map((host) => passed.get(host.agent) ?? hostResult(host, byHost.get(host.agent), timed));
}
