import type { Clock } from "../../../base/async/clock.ts";
import { clipped } from "../../../base/text/format.ts";
import { pathMatcher } from "../../../conf/fleet/replay.ts";
import {
  CLOCK_TOLERANCE_MS,
  earliestOf,
  gapsIn,
  WATERMARK_WAIT_MS,
  type WatermarkQuery,
  type WatermarkResponse,
} from "../../../conf/fleet/watermark.ts";
import type { LongRunningResponse } from "../queries/responder.ts";
import type { WatermarkWriter } from "./watermark-writer.ts";
import type { SourceWatermark } from "./watermarks.ts";

const POLL_MS = 100;
const CAUSE_CHARACTERS_MAX = 600;

/** Responds as soon as the watermark has passed the query's time, or else after a short wait. */
export function respondToWatermarkQuery(
  query: WatermarkQuery,
  writer: Pick<WatermarkWriter, "watermarks" | "reported">,
  clock: Clock,
): LongRunningResponse {
  const { watermarks } = writer;
  const run = async (signal: AbortSignal): Promise<string> => {
    const isSelected = sourceFilter(query.files);
    const range = widenedBySkew(query, clock.wallMs());
    const wantedMs = Math.min(range.untilMs, clock.wallMs());
    const deadlineMs = clock.monotonicMs() + WATERMARK_WAIT_MS;
    let sources = watermarks.measure().filter(isSelected);
    const isBehind = () => (earliestOf(sources, query.topic)?.throughMs ?? wantedMs) < wantedMs;
    if (isBehind()) watermarks.hurry();
    while (isBehind() && clock.monotonicMs() < deadlineMs) {
      await clock.sleep(POLL_MS, { signal });
      sources = watermarks.measure().filter(isSelected);
    }
    writer.reported(query.spreadMs);
    const earliest = earliestOf(sources, query.topic);
    const gaps = gapsIn(watermarks.summary.gaps, range);
    return JSON.stringify({
      nowMs: clock.wallMs(),
      earliest: earliest && { topic: earliest.topic, throughMs: earliest.throughMs },
      cause: earliest && isBehind() ? clipped(earliest.cause(), CAUSE_CHARACTERS_MAX) : undefined,
      gaps:
        query.files === undefined
          ? gaps
          : gaps.filter(({ topic }) => earliestOf(sources, topic) !== undefined),
    } satisfies WatermarkResponse);
  };
  return { run };
}

/** If the two clocks disagree, the range covers what it means by either of them. */
function widenedBySkew(query: WatermarkQuery, nowMs: number): WatermarkQuery {
  const aheadMs = nowMs - query.askedAtMs;
  if (Math.abs(aheadMs) <= CLOCK_TOLERANCE_MS) return query;
  return {
    ...query,
    sinceMs: query.sinceMs + Math.min(0, aheadMs),
    untilMs: query.untilMs + Math.max(0, aheadMs),
  };
}

function sourceFilter(files: WatermarkQuery["files"]): (one: SourceWatermark) => boolean {
  const matches = pathMatcher(files?.path);
  return ({ source }) => {
    if (files === undefined || source === undefined) return true;
    if (source.sink !== files.sink || source.kind === "messages") return false;
    return matches(source.path) || (source.kind === "glob" && mayOverlap(source.path, files.path ?? ""));
  };
}

/** Goes by the text before the first wildcard. An entry without one is matched like a file. */
function mayOverlap(ofEntry: string, selected: string): boolean {
  const [start = "", otherStart = ""] = [ofEntry, selected].map((glob) => glob.replace(/[*?[{\\].*/, ""));
  return start !== ofEntry && (start.startsWith(otherStart) || otherStart.startsWith(start));
}
