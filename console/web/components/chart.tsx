import "uplot/dist/uPlot.min.css";
import { useEffect, useRef } from "preact/hooks";
import Plot from "uplot";
import { useCell } from "../shell/cell.ts";
import { theme } from "../shell/theme.ts";

export interface Series {
  readonly timesMs: number[];
  /** Null marks a gap. */
  readonly values: (number | null)[];
}

interface Props {
  readonly series: Series;
  /** The accessible name. */
  readonly label: string;
  /** The minimum top of the y axis, so that small values stay flat. */
  readonly scaleMin: number;
  /** Called with the index of the hovered point, or undefined when the pointer leaves. */
  readonly onPoint: (index: number | undefined) => void;
}

/** The minimum span of the x axis. A new chart fills it from the right. */
const SPAN_MS_MIN = 20_000;

/** A sparkline with a zero baseline. CSS sets its size and colour. */
export function Chart(props: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(undefined);
  const latest = useRef(props);
  latest.current = props;
  const currentTheme = useCell(theme);
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const drawn = new Plot(optionsOf(element, latest), [[], []], element);
    const sizes = new ResizeObserver(() => drawn.setSize(sizeOf(element)));
    sizes.observe(element);
    plot.current = drawn;
    return () => {
      sizes.disconnect();
      drawn.destroy();
    };
  }, []);
  // A canvas ignores CSS changes, so repaint when the theme changes.
  useEffect(
    () => plot.current?.setData([props.series.timesMs, props.series.values]),
    [props.series, currentTheme],
  );
  return <div ref={box} class="chart" role="img" aria-label={props.label} />;
}

function optionsOf(element: HTMLElement, latest: { readonly current: Props }): Plot.Options {
  const colour = () => getComputedStyle(element).color;
  const wash = () => colour().replace(/^rgb\((.*)\)$/, "rgba($1, 0.12)");
  // A dot marks the latest value, so that a single sample is visible too.
  const newest = { show: true, size: 5, fill: colour, filter: ({ data }: Plot) => [data[0].length - 1] };
  return {
    ...sizeOf(element),
    padding: [4, 4, 3, 0],
    legend: { show: false },
    axes: [{ show: false }, { show: false }],
    cursor: { y: false, drag: { x: false, y: false }, points: { show: false } },
    scales: {
      x: { time: false, range: () => spanOf(latest.current.series) },
      y: { range: (_plot, _min, max) => [0, Math.max(latest.current.scaleMin, (max ?? 0) * 1.1)] },
    },
    series: [{}, { stroke: colour, fill: wash, width: 1.5, points: newest }],
    hooks: { setCursor: [({ cursor }) => latest.current.onPoint(cursor.idx ?? undefined)] },
  };
}

function spanOf({ timesMs }: Series): [number, number] {
  const [first = 0, last = 0] = [timesMs[0], timesMs.at(-1)];
  return [Math.min(first, last - SPAN_MS_MIN), last];
}

function sizeOf({ clientWidth, clientHeight }: HTMLElement) {
  return { width: Math.max(1, clientWidth), height: Math.max(1, clientHeight) };
}
