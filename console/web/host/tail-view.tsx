import "./tail.css";
import { useMemo, useRef, useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import type { TailMessage, TailState } from "../../protocol/host.ts";
import { Badge, Empty, Notice, Title } from "../components/basic.tsx";
import { countedText, countText } from "../components/format.ts";
import { ProblemNotice } from "../components/problem.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed } from "../shell/hooks.ts";
import { addressOf, go, hrefOf } from "../shell/route.ts";
import { tailHref } from "./links.ts";
import { Lines } from "./tail-lines.tsx";
import { NO_ROWS, type Rows, searchPattern, withGap, withItems } from "./tail-rows.ts";

interface Props {
  readonly id: string;
  readonly path: string;
  readonly search: string;
}

export function Tail({ route: { path: parts, query } }: ViewProps) {
  const path = query.get("path") ?? "";
  return <TailOfTask key={path} id={parts[0] ?? ""} path={path} search={query.get("search") ?? ""} />;
}

function TailOfTask({ id, path, search }: Props) {
  const { state, all, problem } = useTail(addressOf(["tail", id], { path }));
  /** The rows at the time of the pause. New lines keep accumulating in `all`. */
  const [paused, setPaused] = useState<Rows>();
  const pattern = useMemo(() => searchPattern(search), [search]);
  const { rows } = paused ?? all;
  const found = pattern ? rows.filter((row) => row.kind === "line" && pattern.test(row.text)) : rows;
  const isRefused = problem?.code === "denied" || problem?.code === "invalid";
  return (
    <>
      <div>
        <Title text="Live tail">
          <span role="status">{!problem && <TailBadge state={state} isPaused={paused !== undefined} />}</span>
        </Title>
        <p class="muted tail-of">
          <code>{printable(path)}</code> on <a href={hrefOf(["host", id])}>{printable(id)}</a>
        </p>
      </div>
      {problem?.code !== "store-away" && <ProblemNotice problem={problem} />}
      {!problem && state?.kind === "stuck" && (
        <Notice tone="warn" title={printable(state.problem)} isAlert>
          {printable(state.next)}
        </Notice>
      )}
      {!isRefused && (
        <div class="card tail">
          <header>
            <input
              type="search"
              aria-label="Filter lines"
              placeholder="Filter lines"
              value={search}
              onInput={({ currentTarget }) => go(tailHref(id, path, currentTarget.value), { replaces: true })}
            />
            <button
              type="button"
              class={paused && "primary"}
              onClick={() => setPaused(paused ? undefined : all)}
            >
              {paused ? "Resume" : "Pause"}
            </button>
            <p class="actions muted small">{countsText({ all, paused, found: pattern && found.length })}</p>
          </header>
          <Lines
            rows={found}
            pattern={pattern}
            path={printable(path)}
            isPaused={paused !== undefined}
            onScrollBack={() => setPaused(all)}
          >
            <NoLines isLive={state?.kind === "live"} isSearch={rows.length > 0} />
          </Lines>
        </div>
      )}
    </>
  );
}

/** Keeps the rows when the stream breaks, but clears them when permission is revoked. */
function useTail(address: string) {
  const all = useRef(NO_ROWS);
  const { state, problem } = useFeed<TailState, TailMessage>(address, (_, { state: next, items }) => {
    all.current = next.kind === "live" ? withItems(all.current, items) : withGap(all.current);
    return next;
  });
  if (problem?.code === "denied") all.current = NO_ROWS;
  return { state, problem, all: all.current };
}

function TailBadge({
  state,
  isPaused,
}: {
  readonly state: TailState | undefined;
  readonly isPaused: boolean;
}) {
  if (isPaused) return <Badge tone="busy">Paused</Badge>;
  if (state?.kind === "live") return <Badge tone="good">Live</Badge>;
  return state?.kind === "stuck" ? (
    <Badge tone="warn">Not connected</Badge>
  ) : (
    <Badge tone="plain">Connecting</Badge>
  );
}

function NoLines({ isLive, isSearch }: { readonly isLive: boolean; readonly isSearch: boolean }) {
  if (isSearch)
    return (
      <Empty title="No matching lines">
        The filter applies to the lines on this page and to new lines as they arrive.
      </Empty>
    );
  return (
    <Empty title={isLive ? "Waiting for new lines" : "No lines yet"}>
      Lines appear here as the agent ships them, after redaction. Earlier lines are not shown. If nothing
      appears, check the host's page for delivery problems.
    </Empty>
  );
}

function countsText({
  all,
  paused,
  found,
}: {
  readonly all: Rows;
  readonly paused: Rows | undefined;
  readonly found: number | undefined;
}): string {
  return [
    found !== undefined && `${countText(found)} found`,
    paused
      ? `${countedText(all.lines - paused.lines, "new line")} while paused`
      : countedText(all.lines, "line"),
    all.skipped > 0 && `${countText(all.skipped)} more shipped but not shown`,
  ]
    .filter(Boolean)
    .join(" · ");
}
