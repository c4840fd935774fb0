import type { Clock } from "../../../../base/clock.ts";
import type { Io } from "../../../cli/io.ts";
import type { ScreenIo } from "../../../cli/screen.ts";
import { type HostStanding, standingOf } from "../../apply-state.ts";
import { HostChanges } from "../../host-changes.ts";
import type { LiveKeys } from "../../live-keys.ts";
import { type WaitResult, WaitView } from "./wait-view.ts";

export type { WaitResult } from "./wait-view.ts";

export interface WaitOptions {
  /** Opened after the caller's write. Before it, each host would seem to run what the keys say. */
  readonly live: LiveKeys;
  readonly ips: readonly string[];
  readonly timeoutMs: number;
  readonly io: ScreenIo & Pick<Io, "signal">;
  readonly clock: Clock;
}

/** How often the progress is shown at most. */
const LOOK_EVERY_MS = 250;

/**
 * Resolves as soon as each of the hosts has applied or refused what the keys say now, or is away; else after `timeoutMs`. It shows the
 * progress, and at the end names the hosts that have not applied. Throws the signal's reason, and why `live` has ended.
 */
export async function waitForHosts(options: WaitOptions): Promise<WaitResult> {
  const { live, ips, timeoutMs, io, clock } = options;
  const startMs = clock.monotonicMs();
  const standings = new Map<string, HostStanding>(ips.map((ip) => [ip, "late"]));
  const late = new Set(ips);
  const view = new WaitView(io);
  using changes = new HostChanges(live, clock);
  for (let lookAtMs = 0; ; ) {
    io.signal.throwIfAborted();
    const fleet = live.current;
    const changed = changes.take();
    for (const ip of changed === "all" ? standings.keys() : changed) {
      if (!standings.has(ip)) continue;
      const standing = standingOf(ip, fleet);
      standings.set(ip, standing);
      if (standing === "late") late.add(ip);
      else late.delete(ip);
    }
    const waitedMs = clock.monotonicMs() - startMs;
    if (late.size === 0 || waitedMs >= timeoutMs) {
      const result = resultOf(standings);
      view.end(result, waitedMs);
      return result;
    }
    if (waitedMs >= lookAtMs) {
      view.progress(resultOf(standings), waitedMs);
      lookAtMs = waitedMs + LOOK_EVERY_MS;
    }
    await changes.pause(Math.min(lookAtMs, timeoutMs) - waitedMs, io.signal);
  }
}

function resultOf(standings: ReadonlyMap<string, HostStanding>): WaitResult {
  const result: WaitResult = { applied: [], refused: [], away: [], late: [] };
  for (const [ip, standing] of standings) {
    if (typeof standing === "string") result[standing].push(ip);
    else result.refused.push({ ip, ...standing });
  }
  return result;
}
