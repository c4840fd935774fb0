import { printable } from "../../../base/text/printable.ts";
import type { HostRow } from "../../protocol/fleet.ts";
import { Badge } from "../components/basic.tsx";
import { bytesText, durationText, rateText, sentence } from "../components/format.ts";
import { hrefOf } from "../shell/route.ts";
import { HEALTH_STYLES } from "./health-styles.ts";

/** Shorter waits are normal latency. */
const WAIT_MS_SHOWN_MIN = 1_000;
const NONE = "–";

interface Props {
  readonly row: HostRow;
  readonly nowMs: number;
  /** The backlog that fills the bar. */
  readonly bytesMax: number;
  /** Whether this row is the list's tab stop. */
  readonly isCurrent: boolean;
}

export function HostCells({ row, nowMs, bytesMax, isCurrent }: Props) {
  const { id, name, health, linesPerSecond, bytesReadPerSecond, bytesBehind, waitMs = 0, asOfMs, lags } = row;
  const { word, tone } = HEALTH_STYLES[health];
  const groups = printable(row.groups.join(", "));
  const lagClass = lags ? "muted lags" : "muted";
  // The store has no data on a host that is gone, so link to where the user can forget it.
  const href = row.isGone ? hrefOf(["fleet"], { state: "down", q: id }) : hrefOf(["host", id]);
  return (
    <>
      <th scope="row" class="host">
        <a href={href} tabIndex={isCurrent ? 0 : -1} title={row.next && printable(row.why ?? "")}>
          {printable(id)}
        </a>{" "}
        {name !== undefined && name !== id && <span class="muted">{printable(name)}</span>}
      </th>
      <td class="state">
        <Badge tone={tone}>{word}</Badge>
      </td>
      <Why {...row} />
      <td class="groups muted">{groups}</td>
      <td class="rate number" data-unit={linesPerSecond === undefined ? undefined : "lines/s"}>
        {linesPerSecond === undefined ? NONE : rateText(linesPerSecond)}
      </td>
      <td class="bytes number">{bytesReadPerSecond === undefined ? NONE : bytesText(bytesReadPerSecond)}</td>
      <td class={`behind number ${lagClass}`} data-unit={bytesBehind ? "backlog" : undefined}>
        {bytesBehind === undefined ? NONE : bytesText(bytesBehind)}
        {lags && <span class="bar" style={{ width: `${(100 * (bytesBehind ?? 0)) / bytesMax}%` }} />}
      </td>
      <td class={`wait number ${lagClass}`} data-unit={waitMs < WAIT_MS_SHOWN_MIN ? undefined : "unacked"}>
        {waitMs < WAIT_MS_SHOWN_MIN ? NONE : durationText(waitMs)}
      </td>
      <td class="watermark number muted">
        {row.watermarkMs === undefined ? NONE : `${durationText(nowMs - row.watermarkMs)} ago`}
      </td>
      <td class="age number muted" data-unit={asOfMs === undefined ? undefined : ""}>
        {asOfMs === undefined ? NONE : `${durationText(nowMs - asOfMs)} ago`}
      </td>
    </>
  );
}

function Why({ why, next, more }: HostRow) {
  if (why === undefined) return <td class="why" />;
  const problem = printable(sentence(why));
  const advice = next && printable(sentence(next));
  return (
    <td class="why">
      <div class={advice ? "problem" : "problem muted"}>{problem}</div>
      {advice && (
        <div class="next muted small">
          {advice} {more && <span class="tag">+{more} more</span>}
        </div>
      )}
    </td>
  );
}
