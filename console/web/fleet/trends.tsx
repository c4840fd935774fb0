/** Three fleet-wide stats, each with a sparkline. */
import { useMemo } from "preact/hooks";
import { SAMPLE_INTERVAL_MS, SAMPLES_MAX, type Sample } from "../../protocol/fleet.ts";
import type { Series } from "../components/chart.tsx";
import { bytesText, durationText, rateText } from "../components/format.ts";
import { Trend } from "../components/trend.tsx";

/** Samples further apart aren't joined: no page was open in between, or the store was unavailable. */
const GAP_MS = 5 * SAMPLE_INTERVAL_MS;

const TRENDS = [
  { stat: "linesPerSecond", label: "Lines per second", text: rateText, scaleMin: 1 },
  { stat: "bytesBehind", label: "Backlog", text: bytesText, scaleMin: 1_000_000 },
  { stat: "waitMs", label: "Oldest unacked", text: durationText, scaleMin: 10_000 },
] as const;

export function Trends({ samples }: { readonly samples: readonly Sample[] }) {
  const trends = useMemo(
    () => TRENDS.map(({ stat, ...trend }) => ({ ...trend, series: seriesOf(samples, stat) })),
    [samples],
  );
  return (
    <section class="trends card" aria-label="Fleet totals">
      {trends.map((trend) => (
        <Trend key={trend.label} {...trend} />
      ))}
    </section>
  );
}

function seriesOf(samples: readonly Sample[], stat: keyof Sample): Series {
  const series: Series = { timesMs: [], values: [] };
  const fromMs = (samples.at(-1)?.atMs ?? 0) - SAMPLES_MAX * SAMPLE_INTERVAL_MS;
  const add = (atMs: number, value: number | null) => {
    series.timesMs.push(atMs);
    series.values.push(value);
  };
  for (const sample of samples.filter(({ atMs }) => atMs > fromMs)) {
    if (sample.atMs - (series.timesMs.at(-1) ?? sample.atMs) > GAP_MS) add(sample.atMs - 1, null);
    add(sample.atMs, sample[stat]);
  }
  return series;
}
