import type { Clock } from "../../../base/async/clock.ts";
import { clipped } from "../../../base/text/format.ts";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import { mayOverlap } from "../../../conf/fleet/replay.ts";
import { gapsIn } from "../../../conf/fleet/verdict.ts";
import {
  CLOCK_TOLERANCE_MS,
  earliestOf,
  WATERMARK_WAIT_MS,
  type WatermarkQuery,
  type WatermarkResponse,
} from "../../../conf/fleet/watermark.ts";
import { PathSelection } from "../../files/path-selection.ts";
import type { SinkRuntime } from "../../runtime/sink-runtime.ts";
import type { GapItem } from "../../state/losses/ledger.ts";
import type { LongRunningResponse } from "../queries/responder.ts";
import { publishedGaps } from "./summary.ts";
import type { WatermarkWriter } from "./watermark-writer.ts";
import type { SourceWatermark } from "./watermarks.ts";

/** With many entries the pause is longer: this many times the duration of a measurement. */
const POLL = { everyMs: 100, pauseFactor: 10 } as const;
const CAUSE_CHARACTERS_MAX = 600;

/** A watermark or a gap. A gap may know its stream. */
interface Sourced {
  readonly source?: SourceWatermark["source"] & { readonly stream?: string | undefined };
}

interface Deps {
  readonly writer: Pick<WatermarkWriter, "watermarks" | "ledger" | "reported">;
  readonly sinks: readonly Pick<SinkRuntime, "name" | "checkpoints" | "mounts">[];
  readonly clock: Clock;
}

/** Responds as soon as the watermark has passed the query's time, or else after a short wait. */
export function respondToWatermarkQuery(
  query: WatermarkQuery,
  { writer, sinks, clock }: Deps,
): LongRunningResponse {
  const { watermarks } = writer;
  const run = async (signal: AbortSignal): Promise<string> => {
    const isSelected = sourceFilter(query, sinks);
    const beganAtMs = clock.monotonicMs();
    // This includes the query's latency, so the time has passed by both clocks.
    const aheadMs = clock.wallMs() - query.askedAtMs;
    const wantedMs = Math.min(query.untilMs + Math.max(0, aheadMs), clock.wallMs());
    let sources = watermarks.measure().filter(isSelected);
    const pauseMs = Math.max(POLL.everyMs, (clock.monotonicMs() - beganAtMs) * POLL.pauseFactor);
    const isBehind = () => (earliestOf(sources, query.topic)?.throughMs ?? wantedMs) < wantedMs;
    const isRepeated = watermarks.wasHurriedSince(wantedMs);
    if (isBehind() && !isRepeated) watermarks.hurry();
    const deadlineMs = clock.monotonicMs() + WATERMARK_WAIT_MS;
    while (isBehind() && clock.monotonicMs() < deadlineMs) {
      await clock.sleep(Math.ceil(Math.min(pauseMs, deadlineMs - clock.monotonicMs())), { signal });
      sources = watermarks.measure().filter(isSelected);
    }
    if (!isRepeated || !isBehind()) writer.reported(query.spreadMs);
    const earliest = earliestOf(sources, query.topic);
    const gaps = gapsIn(writer.ledger.gaps, widenedBySkew(query, aheadMs));
    writer.ledger.seal(gaps);
    const isOfSelection = ({ source, topic }: GapItem) =>
      source === undefined
        ? query.files === undefined || earliestOf(sources, topic) !== undefined
        : isSelected({ source: { ...source, kind: isDerivedPath(source.path) ? "messages" : "file" } });
    return JSON.stringify({
      nowMs: clock.wallMs(),
      earliest: earliest && { topic: earliest.topic, throughMs: earliest.throughMs },
      cause: earliest && isBehind() ? clipped(earliest.cause(), CAUSE_CHARACTERS_MAX) : undefined,
      ...publishedGaps(gaps.filter(isOfSelection)),
    } satisfies WatermarkResponse);
  };
  return { run };
}

/** If the two clocks disagree, the range covers what it means by either of them. */
function widenedBySkew(query: WatermarkQuery, aheadMs: number): WatermarkQuery {
  if (Math.abs(aheadMs) <= CLOCK_TOLERANCE_MS) return query;
  return {
    ...query,
    sinceMs: query.sinceMs + Math.min(0, aheadMs),
    untilMs: query.untilMs + Math.max(0, aheadMs),
  };
}

function sourceFilter({ files }: WatermarkQuery, sinks: Deps["sinks"]): (one: Sourced) => boolean {
  const sink = sinks.find(({ name }) => name === files?.sink);
  const wanted = sink && new PathSelection(files?.path, sink);
  return ({ source }) => {
    if (files === undefined || source === undefined) return true;
    const { path, kind, stream } = source;
    if (wanted === undefined || source.sink !== files.sink || kind === "messages") return false;
    if (wanted.hasAnyOf(path) || wanted.hasFile(stream, path)) return true;
    return kind === "glob" && mayOverlap(path, files.path ?? "");
  };
}
