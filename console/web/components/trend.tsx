import { useState } from "preact/hooks";
import { Chart, type Series } from "./chart.tsx";
import { timeText } from "./format.ts";

interface Props {
  readonly label: string;
  readonly series: Series;
  readonly text: (value: number) => string;
  readonly scaleMin: number;
}

/** A stat with its sparkline. It belongs in an element of the class `trends`. */
export function Trend({ label, series, text, scaleMin }: Props) {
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
