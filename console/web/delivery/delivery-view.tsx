import "./delivery.css";
import { useState } from "preact/hooks";
import { DELIVERY_FEED, type DeliveryCell, type GridMessage } from "../../protocol/delivery.ts";
import { Empty, Title } from "../components/basic.tsx";
import { countedText } from "../components/format.ts";
import { Icon } from "../components/icon.tsx";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed } from "../shell/hooks.ts";
import { addressOf, go, hrefOf } from "../shell/route.ts";
import { CellPage } from "./cell-page.tsx";
import { cellText, hourText, STATE_NAMES, STATES, topicText } from "./states.tsx";

/** In rows and columns. */
const MOVES: Readonly<Record<string, readonly [number, number]>> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
  PageUp: [-10, 0],
  PageDown: [10, 0],
  Home: [0, Number.NEGATIVE_INFINITY],
  End: [0, Number.POSITIVE_INFINITY],
};

export function DeliveryView({ route: { path, query } }: ViewProps) {
  const topic = query.get("topic") || undefined;
  if (path[0] !== undefined) return <CellPage key={topic} hour={path[0]} topic={topic} />;
  return <GridPage search={query.get("q") ?? ""} />;
}

function GridPage({ search }: { readonly search: string }) {
  const minute = String(((new Date().getTimezoneOffset() % 60) + 60) % 60);
  const { state: grid, problem } = useFeed<GridMessage>(addressOf([DELIVERY_FEED], { q: search, minute }));
  const searchBox = (
    <input
      type="search"
      aria-label="Search topics"
      placeholder="Search topics"
      value={search}
      onInput={(event) => go(hrefOf(["delivery"], { q: event.currentTarget.value }), { replaces: true })}
    />
  );
  return (
    <>
      <Title text="Delivery" actions={searchBox}>
        <span class="muted">The last 24 hours, in local time</span>
      </Title>
      {grid === undefined ? (
        <Pending what="the topics" problem={problem} />
      ) : (
        <ProblemNotice problem={problem} />
      )}
      {grid?.rows.length === 0 && (
        <Empty title="No hosts yet">Topics appear here when an agent runs a collect config.</Empty>
      )}
      {grid !== undefined && grid.rows.length > 0 && (
        <>
          <Grid {...grid} />
          {search !== "" && grid.rows.length === 1 && <p class="muted">No topic matches the search.</p>}
          {grid.moreTopics > 0 && (
            <p class="muted">{countedText(grid.moreTopics, "more topic")} not shown. Use the search.</p>
          )}
          <Legend />
        </>
      )}
    </>
  );
}

/** The grid is one tab stop, and the arrow keys move within it. */
function Grid({ hours, rows }: GridMessage) {
  const [focus, setFocus] = useState({ row: 0, column: hours.length - 1 });
  const names = hours.map(hourText);
  const move = (event: KeyboardEvent, from: typeof focus) => {
    const by = MOVES[event.key];
    if (by === undefined || event.altKey || event.metaKey || event.ctrlKey) return;
    event.preventDefault();
    const row = (event.currentTarget as Element).closest("tbody")?.rows[
      clamped(from.row + by[0], rows.length)
    ];
    row?.querySelectorAll("a")[clamped(from.column + by[1], hours.length)]?.focus();
  };
  return (
    <div class="card delivery-grid" ref={scrollToNewest}>
      <table>
        <caption class="unseen">Delivery by topic and hour. The arrow keys move between cells.</caption>
        <thead>
          <tr>
            <th scope="col">Topic</th>
            {hours.map((sinceMs, column) => (
              <th key={sinceMs} scope="col" title={names[column]}>
                {column === hours.length - 1 ? "now" : String(new Date(sinceMs).getHours()).padStart(2, "0")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ topic, cells }, row) => (
            <tr key={topic ?? ""}>
              <th scope="row">{topicText(topic)}</th>
              {cells.map((cell, column) => {
                const label = `${topicText(topic)}, ${names[column]}: ${cellText(cell)}`;
                return (
                  <td key={hours[column]}>
                    <a
                      href={hrefOf(["delivery", String(hours[column])], { topic })}
                      title={label}
                      aria-label={label}
                      tabIndex={row === clamped(focus.row, rows.length) && column === focus.column ? 0 : -1}
                      onFocus={() => setFocus({ row, column })}
                      onKeyDown={(event) => move(event, { row, column })}
                    >
                      <Tile {...cell} />
                    </a>
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Tile({ state, alsoLoss }: DeliveryCell) {
  return (
    <span class={`delivery-tile ${STATES[state].tone}`} data-state={state}>
      <Icon name={STATES[state].icon} />
      {alsoLoss && <Tile state={alsoLoss} />}
    </span>
  );
}

function Legend() {
  return (
    <ul class="delivery-legend small" aria-label="Legend">
      {STATE_NAMES.map((state) => (
        <LegendItem key={state} cell={{ state }} meaning={STATES[state].meaning} />
      ))}
      <LegendItem
        cell={{ state: "late", alsoLoss: "lost" }}
        meaning="A late or unknown hour can also have a loss."
      />
    </ul>
  );
}

function LegendItem({ cell, meaning }: { readonly cell: DeliveryCell; readonly meaning: string }) {
  return (
    <li>
      <Tile {...cell} />
      <div>
        <strong>{cellText(cell)}</strong>
        <p class="muted">{meaning}</p>
      </div>
    </li>
  );
}

function scrollToNewest(grid: HTMLElement | null): void {
  grid?.scrollTo(grid.scrollWidth, 0);
}

function clamped(index: number, length: number): number {
  return Math.max(0, Math.min(index, length - 1));
}
