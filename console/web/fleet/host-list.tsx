/** A virtualized table. The page itself scrolls, which avoids nested scrolling on phones. */

import "./host-list.css";
import type { RefObject } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { HostRow } from "../../protocol/fleet.ts";
import { Icon } from "../components/icon.tsx";
import { HostCells } from "./host-cells.tsx";
import { offsetsOf, renderedRows } from "./row-window.ts";

/** In rem, to scale with the font size. A row with a problem has a second line for the advice. */
const HEIGHTS = {
  wide: { normal: 2.25, withAdvice: 3.375 },
  narrow: { normal: 3.5, withAdvice: 8 },
} as const;
/** Must match host-list.css. */
const NARROW = matchMedia("(max-width: 900px)");
/** How far beyond the viewport rows are rendered, in rem. The window moves in steps of half this. */
const OVERSCAN_REM = 24;
const STEPS: Readonly<Record<string, number>> = {
  ArrowDown: 1,
  ArrowUp: -1,
  PageDown: 15,
  PageUp: -15,
  End: Number.POSITIVE_INFINITY,
  Home: Number.NEGATIVE_INFINITY,
};

const COLUMNS = [
  { name: "host", label: "Host", sort: "host" },
  { name: "state", label: "Status", sort: "" },
  { name: "why", label: "Details" },
  { name: "groups", label: "Groups" },
  { name: "rate number", label: "Lines/s", sort: "rate" },
  { name: "bytes number", label: "Read/s", sort: "bytes" },
  { name: "behind number", label: "Backlog", sort: "behind" },
  { name: "wait number", label: "Oldest unacked", sort: "wait" },
  { name: "watermark number", label: "Watermark", sort: "watermark" },
  { name: "age number", label: "Last report", sort: "age" },
] as const;

interface Props {
  readonly rows: readonly HostRow[];
  /** Whether all rows have arrived. */
  readonly isComplete: boolean;
  /** By the server's clock. */
  readonly nowMs: number;
  readonly sort: string;
  readonly onSort: (sort: string) => void;
}

export function HostList({ rows, isComplete, nowMs, sort, onSort }: Props) {
  const body = useRef<HTMLTableSectionElement>(null);
  const { from, to, isNarrow } = useViewport(body);
  const offsets = useMemo(() => {
    const heights = HEIGHTS[isNarrow ? "narrow" : "wide"];
    return offsetsOf(rows, (row) => (row.next === undefined ? heights.normal : heights.withAdvice));
  }, [rows, isNarrow]);
  const bytesMax = useMemo(() => rows.reduce((most, row) => Math.max(most, row.bytesBehind ?? 0), 1), [rows]);
  const { current, handlers } = useCurrentRow(body, rows, isComplete);
  return (
    <table class="hosts" aria-rowcount={rows.length + 1}>
      <caption class="unseen">Hosts. Use the arrow keys, Home and End to move between rows.</caption>
      <Heads sort={sort} onSort={onSort} />
      <tbody ref={body} style={{ height: `${offsets.at(-1)}rem` }} {...handlers}>
        {renderedRows(offsets, { from, to, kept: current }).map((index) => {
          const [row, top] = [rows[index]!, offsets[index]!];
          const place = { top: `${top}rem`, height: `${offsets[index + 1]! - top}rem` };
          return (
            <tr
              key={row.key}
              data-key={row.key}
              data-health={row.health}
              aria-rowindex={index + 2}
              style={place}
            >
              <HostCells row={row} nowMs={nowMs} bytesMax={bytesMax} isCurrent={index === current} />
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}

function Heads({ sort, onSort }: Pick<Props, "sort" | "onSort">) {
  const direction = sort === "host" ? "ascending" : "descending";
  return (
    <thead>
      <tr aria-rowindex={1}>
        {COLUMNS.map((column) => {
          const by = "sort" in column ? column.sort : undefined;
          return (
            <th
              key={column.name}
              scope="col"
              class={column.name}
              aria-sort={by === sort ? direction : undefined}
            >
              {by === undefined ? (
                column.label
              ) : (
                <button type="button" onClick={() => onSort(by)}>
                  {column.label}
                  {by === sort && <Icon name={sort === "host" ? "up" : "down"} />}
                </button>
              )}
            </th>
          );
        })}
      </tr>
    </thead>
  );
}

/** The range of the list that is in or near the viewport, in rem from the list's top. */
function useViewport(body: RefObject<HTMLElement | null>) {
  const [viewport, setViewport] = useState({ from: 0, to: 0, isNarrow: NARROW.matches });
  useLayoutEffect(() => {
    const measure = () => {
      const remPx = Number.parseFloat(getComputedStyle(document.documentElement).fontSize);
      const above = -(body.current?.getBoundingClientRect().top ?? 0) / remPx;
      const top = Math.round(above / (OVERSCAN_REM / 2)) * (OVERSCAN_REM / 2);
      const next = {
        from: top - OVERSCAN_REM,
        to: top + innerHeight / remPx + OVERSCAN_REM,
        isNarrow: NARROW.matches,
      };
      setViewport((last) => (JSON.stringify(last) === JSON.stringify(next) ? last : next));
    };
    const ended = new AbortController();
    for (const event of ["scroll", "resize"]) addEventListener(event, measure, { signal: ended.signal });
    measure();
    return () => ended.abort();
  }, [body]);
  return viewport;
}

/** A roving tabindex: the list is one tab stop, and the focus follows its host when rows are reordered. */
function useCurrentRow(body: RefObject<HTMLElement | null>, rows: readonly HostRow[], isComplete: boolean) {
  const [key, setKey] = useState<string>();
  const current = useMemo(
    () =>
      Math.max(
        0,
        rows.findIndex((row) => row.key === key),
      ),
    [rows, key],
  );
  const isMoving = useRef(false);
  const isReturning = useRef(false);
  // Moving a row in the DOM drops its focus.
  const hadFocus = body.current?.contains(document.activeElement);
  useLayoutEffect(() => {
    const link = body.current?.querySelector<HTMLElement>('a[tabindex="0"]');
    if (isMoving.current || isReturning.current || hadFocus) link?.focus({ preventScroll: true });
    if (isMoving.current) link?.closest("tr")?.scrollIntoView({ block: "nearest" });
    isMoving.current = false;
    isReturning.current = false;
  });
  const onClick = useScrollRestoration(isComplete, (opened) => {
    isReturning.current = true;
    setKey(opened);
  });
  const onKeyDown = (event: KeyboardEvent) => {
    const step = STEPS[event.key];
    if (step === undefined || event.altKey) return;
    event.preventDefault();
    isMoving.current = true;
    setKey(rows[Math.min(rows.length - 1, Math.max(0, current + step))]?.key);
  };
  const onFocusIn = (event: FocusEvent) => setKey((event.target as Element).closest("tr")?.dataset.key);
  return { current, handlers: { onKeyDown, onFocusIn, onClick } };
}

interface ScrollPosition {
  readonly top: number;
  /** The key of the row that was opened. */
  readonly key: string | undefined;
}

/**
 * Restores the scroll position after Back, which the browser can't do because the rows load later. Returns a click
 * handler that saves the position in `history.state`.
 */
function useScrollRestoration(
  isComplete: boolean,
  onReturn: (key: ScrollPosition["key"]) => void,
): (event: Event) => void {
  const left = useRef<ScrollPosition | undefined>(history.state?.place);
  useLayoutEffect(() => {
    if (!isComplete || left.current === undefined) return;
    scrollTo(0, left.current.top);
    onReturn(left.current.key);
    left.current = undefined;
  });
  return ({ target }) => {
    const place: ScrollPosition = { top: scrollY, key: (target as Element).closest("tr")?.dataset.key };
    history.replaceState({ place }, "");
  };
}
