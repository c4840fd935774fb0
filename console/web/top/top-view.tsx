import "./top.css";
import { useMemo } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import {
  TOP_FEED,
  type TopColumn,
  type TopDimension,
  type TopMessage,
  type TopReport,
  type TopRow,
  type Volume,
} from "../../protocol/top.ts";
import { Empty, Notice, Title } from "../components/basic.tsx";
import { bytesText, countedText, durationText, rateText, sentence } from "../components/format.ts";
import { Icon } from "../components/icon.tsx";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import { Trend } from "../components/trend.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed } from "../shell/hooks.ts";
import { addressOf, go, hrefOf, type Query } from "../shell/route.ts";

const SAMPLES_MAX = 450;

const DIMENSIONS: Readonly<Record<TopDimension, string>> = {
  file: "File",
  host: "Host",
  entry: "Entry",
  topic: "Topic",
  namespace: "Namespace",
  pod: "Pod",
};

const perSecond = (bytes: number) => `${bytesText(Math.ceil(bytes))}/s`;

const COLUMNS: readonly {
  readonly sort: TopColumn;
  readonly label: string;
  readonly text: (bytes: number) => string;
  readonly lines?: keyof Volume;
}[] = [
  { sort: "written", label: "Written", text: perSecond },
  { sort: "read", label: "Read", text: perSecond, lines: "readLines" },
  { sort: "withheld", label: "Withheld", text: perSecond, lines: "withheldLines" },
  { sort: "shipped", label: "Shipped", text: perSecond, lines: "shippedLines" },
  { sort: "backlog", label: "Backlog", text: bytesText },
];

interface TopState {
  readonly message: TopMessage;
  /** The totals since the view was opened, oldest first. */
  readonly samples: readonly Pick<TopReport, "time" | "total">[];
}

export function TopView({ route }: ViewProps) {
  const query: Query = Object.fromEntries(route.query);
  const { by = "file", group, host } = query;
  const { state, problem } = useFeed<TopState, TopMessage>(addressOf([TOP_FEED], query), withMessage);
  const message = state?.message;
  const change = (changed: Query) => go(hrefOf(["top"], { ...query, ...changed }));
  const selection = [group && `group ${group}`, host].filter(Boolean).join(" and ");
  return (
    <>
      <Title
        text="Top"
        actions={
          message?.kind === "measured" && (
            <p class="muted small">Measured every {durationText(message.everyMs)}</p>
          )
        }
      >
        {message?.kind === "measured" && (
          <p class="muted">{countedText(message.report.hosts.responded, "host")}</p>
        )}
        {selection && (
          <p class="muted">
            Only {printable(selection)}. <a href={hrefOf(["top"], { by })}>Show all hosts</a>
          </p>
        )}
      </Title>
      {state && problem?.code !== "store-away" && <ProblemNotice problem={problem} />}
      {message?.kind === "measured" &&
        message.notes.map((note) => <Notice key={note} tone="warn" title={printable(note)} />)}
      {state && state.samples.length > 0 && <Totals samples={state.samples} />}
      <section class="card" aria-label="Largest sources">
        <div class="filters">
          <fieldset class="states" aria-label="Show volume by">
            {Object.entries(DIMENSIONS).map(([name, label]) => (
              <button
                key={name}
                type="button"
                aria-pressed={name === by}
                onClick={() => change({ by: name })}
              >
                {label}
              </button>
            ))}
          </fieldset>
          <input
            type="search"
            aria-label="Group"
            placeholder="Only this group"
            spellcheck={false}
            autocapitalize="none"
            key={group}
            defaultValue={group ?? ""}
            onChange={(event) => change({ group: event.currentTarget.value.trim(), host: undefined })}
          />
        </div>
        {message === undefined && <Pending what="the volume" problem={problem} />}
        {message?.kind === "waiting" && (
          <Empty title={`Measuring in ${durationText(message.waitMs)}`}>
            Measurements of many hosts are spaced out to limit the load on the store. A small group or one
            host shows at once.
          </Empty>
        )}
        {message?.kind === "failed" && (
          <Empty title="Cannot measure the volume">
            {printable(sentence(message.reason))} <a href={hrefOf(["fleet"], { sort: "bytes" })}>Fleet</a>{" "}
            shows the rate that each host reports.
          </Empty>
        )}
        {message?.kind === "measured" && (
          <Sources report={message.report} onSort={(sort) => change({ sort })} />
        )}
      </section>
    </>
  );
}

function withMessage(state: TopState | undefined, message: TopMessage): TopState {
  const samples = state?.samples ?? [];
  if (message.kind !== "measured" || message.report.hosts.responded === 0) return { message, samples };
  const { time, total } = message.report;
  return { message, samples: [...samples, { time, total }].slice(-SAMPLES_MAX) };
}

function Totals({ samples }: Pick<TopState, "samples">) {
  const trends = useMemo(() => {
    const timesMs = samples.map(({ time }) => Date.parse(time));
    return COLUMNS.map(({ sort, label, text }) => ({
      label,
      text,
      series: { timesMs, values: samples.map(({ total }) => total[`${sort}Bytes`]) },
    }));
  }, [samples]);
  // One scale for all rates, so that their charts can be compared.
  const peak = Math.max(
    1_000,
    ...trends.flatMap(({ text, series }) => (text === perSecond ? series.values : [])),
  );
  return (
    <section class="trends volume card" aria-label="Totals">
      {trends.map((trend) => (
        <Trend key={trend.label} {...trend} scaleMin={trend.text === perSecond ? 1.1 * peak : 1_000_000} />
      ))}
    </section>
  );
}

function Sources({
  report,
  onSort,
}: {
  readonly report: TopReport;
  readonly onSort: (sort: string) => void;
}) {
  const { by, sort, rows, other, hosts } = report;
  if (hosts.responded === 0) return <Empty title="No host has reported its volume" />;
  if (rows.length === 0) return <Empty title="No lines right now" />;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the table scrolls sideways on a phone
    <div class="flush" tabIndex={0}>
      <table class="sources">
        <thead>
          <tr>
            <th scope="col">{DIMENSIONS[by]}</th>
            {COLUMNS.map((column) => (
              <th
                key={column.sort}
                scope="col"
                class="number"
                aria-sort={column.sort === sort ? "descending" : undefined}
              >
                <button type="button" onClick={() => onSort(column.sort === sort ? "" : column.sort)}>
                  {column.label}
                  {column.sort === sort && <Icon name="down" />}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={`${row.host}/${row.name}`}>
              <th scope="row">
                <Name by={by} row={row} />
              </th>
              <Cells volume={row} total={report.total} />
            </tr>
          ))}
          {other && (
            <tr>
              <th scope="row" class="muted">
                Other
              </th>
              <Cells volume={other} total={report.total} />
            </tr>
          )}
        </tbody>
      </table>
    </div>
  );
}

function Name({ by, row: { name, host } }: { readonly by: TopDimension; readonly row: TopRow }) {
  if (name === "") return <span class="muted">No {by}</span>;
  if (by === "host") return <a href={hrefOf(["top"], { host: name })}>{printable(name)}</a>;
  return (
    <>
      <div>{printable(name)}</div>
      {host !== undefined && (
        <a class="small" href={hrefOf(["host", host])}>
          {printable(host)}
        </a>
      )}
    </>
  );
}

/** The bar is the row's share of the column's total. */
function Cells({ volume, total }: Readonly<Record<"volume" | "total", Volume>>) {
  return (
    <>
      {COLUMNS.map(({ sort, text, lines }) => {
        const bytes = volume[`${sort}Bytes`];
        return (
          <td key={sort} class={bytes === 0 ? "number muted" : "number"}>
            <div>{bytes === 0 ? "–" : text(bytes)}</div>
            {lines && volume[lines] > 0 && <div class="muted small">{rateText(volume[lines])} lines/s</div>}
            {bytes > 0 && <span class="share" style={{ "--share": bytes / total[`${sort}Bytes`] }} />}
          </td>
        );
      })}
    </>
  );
}
