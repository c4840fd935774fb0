import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { bytesText, countedText, timeText } from "../components/format.ts";
import type { Row } from "./tail-rows.ts";

/** Within this distance, the view counts as scrolled to the end. */
const END_PIXELS = 8;

interface RowOptions {
  readonly pattern: RegExp | undefined;
  /** The task's path. Lines from any other source get a label. */
  readonly path: string;
}

interface LinesProps extends RowOptions {
  readonly rows: readonly Row[];
  readonly isPaused: boolean;
  /** Called when the user scrolls up, to pause the tail. */
  readonly onScrollBack: () => void;
  /** Shown while there are no rows. */
  readonly children: ComponentChildren;
}

/** Not an ARIA live region: a screen reader cannot announce a hundred lines a second. */
export function Lines({ rows, pattern, path, isPaused, onScrollBack, children }: LinesProps) {
  const box = useRef<HTMLElement>(null);
  /** The last scroll position that this component set. */
  const ownTop = useRef(0);
  useLayoutEffect(() => {
    const element = box.current;
    if (isPaused || element === null) return;
    const toEnd = () => {
      element.scrollTop = element.scrollHeight;
      ownTop.current = element.scrollTop;
    };
    toEnd();
    // Lines rewrap when a phone is rotated.
    addEventListener("resize", toEnd);
    return () => removeEventListener("resize", toEnd);
  }, [rows, isPaused]);
  const onScroll = ({
    currentTarget: { scrollTop, scrollHeight, clientHeight },
  }: {
    currentTarget: HTMLElement;
  }) => {
    const isBack = scrollTop < Math.min(ownTop.current, scrollHeight - clientHeight) - END_PIXELS;
    if (isBack && !isPaused) onScrollBack();
  };
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls only what has the focus
    <section ref={box} class="tail-lines" aria-label="Lines" tabIndex={0} onScroll={onScroll}>
      {rows.length === 0
        ? children
        : rows.map((row) => <MemoizedRow key={row.key} row={row} pattern={pattern} path={path} />)}
    </section>
  );
}

/** Memoized, so that new rows don't render the old ones again. */
function MemoizedRow({ row, pattern, path }: RowOptions & { readonly row: Row }) {
  return useMemo(() => renderRow(row, { pattern, path }), [row, pattern, path]);
}

function renderRow(row: Row, { pattern, path }: RowOptions) {
  if (row.kind === "gap")
    return <p class="between">Live tail was interrupted here. Delivery does not depend on it.</p>;
  if (row.kind === "skipped")
    return <p class="between">{countedText(row.lines, "line")} shipped but not shown</p>;
  const { atMs, source, text, moreBytes } = row;
  return (
    <p class="line">
      <time>{timeText(atMs)}</time>
      <span>
        {source !== path && (
          <span class="tag" title={source}>
            {source.slice(source.lastIndexOf("/") + 1)}
          </span>
        )}
        <samp>
          {pattern
            ? text.split(pattern).map((part, at) => (at % 2 === 1 ? <mark key={at}>{part}</mark> : part))
            : text}
        </samp>
        {moreBytes > 0 && <span class="tag">{bytesText(moreBytes)} more</span>}
      </span>
    </p>
  );
}
