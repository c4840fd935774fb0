/** Three fleet-wide stats, each with a sparkline. */
import { useMemo, useState } from "preact/hooks";
import { SAMPLE_INTERVAL_MS, SAMPLES_MAX, type Sample } from "../../protocol/fleet.ts";
import { Chart, type Series } from "../components/chart.tsx";
import { bytesText, durationText, rateText, timeText } from "../components/format.ts";

/** Samples further apart aren't joined: no page was open in between, or the store was unavailable. */
const GAP_MS = 5 * SAMPLE_INTERVAL_MS;

const TRENDS = [
  { stat: "linesPerSecond", label: "Lines per second", text: rateText, scaleMin: 1 },
  { stat: "bytesBehind", label: "Backlog", text: bytesText, scaleMin: 1_000_000 },
  { stat: "waitMs", label: "Oldest unacked", text: durationText, scaleMin: 10_000 },
] as const;

export function Trends({ samples }: { readonly samples: readonly Sample[] }) {
  return (
    <section class="trends card" aria-label="Fleet totals">
      {TRENDS.map((trend) => (
        <Trend key={trend.stat} {...trend} samples={samples} />
      ))}
    </section>
  );
}

function Trend(props: (typeof TRENDS)[number] & { readonly samples: readonly Sample[] }) {
  const { stat, label, text, scaleMin, samples } = props;
  const series = useMemo(() => seriesOf(samples, stat), [samples, stat]);
  const [pointed, setPointed] = useState<number>();
  const value = series.values.at(pointed ?? -1) ?? undefined;
  const peak = `peak ${text(Math.max(0, ...series.values.map(Number)))}`;
  return (
    <div class="trend">
      <div>
        <h2>{label}</h2>
        <p class="value">{value === undefined ? "–" : text(value)}</p>
        <p class="muted small">
          {pointed === undefined ? peak : `at ${timeText(series.timesMs[pointed] ?? 0)}`}
        </p>
      </div>
      <Chart
        series={series}
        label={`${label}, recent trend: ${peak}`}
        scaleMin={scaleMin}
        onPoint={setPointed}
      />
    </div>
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
