import type { ComponentChildren } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { bytesText, countedText, timeText } from "../parts/format.ts";
import type { Row } from "./tail-rows.ts";

/** Nearer to the end than this is at the end. */
const END_PIXELS = 8;

interface Look {
  readonly pattern: RegExp | undefined;
  /** Of the task. A line from another source names it. */
  readonly path: string;
}

interface LinesProps extends Look {
  readonly rows: readonly Row[];
  readonly isPaused: boolean;
  /** Who scrolls back wants to read, so the lines must stand still. */
  readonly onScrollBack: () => void;
  /** Shown while there is no row. */
  readonly children: ComponentChildren;
}

/** It is no live region: a screen reader cannot say a hundred lines a second. */
export function Lines({ rows, pattern, path, isPaused, onScrollBack, children }: LinesProps) {
  const box = useRef<HTMLElement>(null);
  /** Where this component has scrolled to last. */
  const ownTop = useRef(0);
  useLayoutEffect(() => {
    const element = box.current;
    if (isPaused || element === null) return;
    const toEnd = () => {
      element.scrollTop = element.scrollHeight;
      ownTop.current = element.scrollTop;
    };
    toEnd();
    // Lines wrap anew when a phone is turned.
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
        : rows.map((row) => <KeptRow key={row.key} row={row} pattern={pattern} path={path} />)}
    </section>
  );
}

/** A row is drawn once, and not again with each row that follows. */
function KeptRow({ row, pattern, path }: Look & { readonly row: Row }) {
  return useMemo(() => drawn(row, { pattern, path }), [row, pattern, path]);
}

function drawn(row: Row, { pattern, path }: Look) {
  if (row.kind === "gap")
    return <p class="between">The tail was interrupted here. Shipping does not depend on it.</p>;
  if (row.kind === "skipped")
    return <p class="between">{countedText(row.lines, "line")} shipped and not shown</p>;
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
