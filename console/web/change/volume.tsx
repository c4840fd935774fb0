import { useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import type { Draft, EstimateRequest, VolumeReport } from "../../protocol/change.ts";
import { Notice } from "../components/basic.tsx";
import { ProblemNotice } from "../components/problem.tsx";
import { useAction } from "../shell/hooks.ts";

const HOUR_MS = 3_600_000;
const PERIODS = [
  ["Last 10 minutes", HOUR_MS / 6],
  ["Last hour", HOUR_MS],
  ["Last 24 hours", 24 * HOUR_MS],
] as const;

interface Props {
  readonly draft: Draft;
  /** Changes whenever the stored config does. */
  readonly against: string;
  readonly isValid: boolean;
}

/** What a draft would ship. It costs the hosts work, so it runs only on request. */
export function Volume({ draft, against, isValid }: Props) {
  const estimate = useAction<EstimateRequest, VolumeReport>("change/estimate");
  const [periodMs, setPeriodMs] = useState(HOUR_MS);
  const [last, setLast] = useState<{ readonly mark: string; readonly report: VolumeReport | undefined }>();
  const mark = JSON.stringify([draft, against, periodMs]);
  const report = last?.mark === mark ? last.report : undefined;
  const run = async () => setLast({ mark, report: await estimate.run({ ...draft, periodMs }) });
  return (
    <div class="estimate passage">
      <h3>Volume</h3>
      <div class="row">
        <select
          aria-label="Period of the estimate"
          value={periodMs}
          onChange={(event) => setPeriodMs(Number(event.currentTarget.value))}
        >
          {PERIODS.map(([label, ms]) => (
            <option key={ms} value={ms}>
              {label}
            </option>
          ))}
        </select>
        <button type="button" disabled={!isValid || estimate.isBusy} onClick={run}>
          {estimate.isBusy ? "Estimating…" : "Estimate"}
        </button>
      </div>
      <ProblemNotice problem={estimate.problem} />
      <div class="passage" role="status">
        {report === undefined ? (
          <p class="muted">Runs the draft over the logs of a few hosts. Only counts leave them.</p>
        ) : (
          <Report {...report} />
        )}
      </div>
    </div>
  );
}

function Report({ heading, entries, summary }: VolumeReport) {
  return (
    <>
      {entries.length > 0 && <p class="muted">{heading}.</p>}
      {entries.map((entry, index) => (
        <Entry key={index} {...entry} />
      ))}
      {summary.map((text) => (
        <p key={text}>{printable(text)}</p>
      ))}
    </>
  );
}

function Entry({ title, rows, remarks, warnings }: VolumeReport["entries"][number]) {
  return (
    <>
      {rows.length === 0 ? (
        <p class="entry">{printable(title)}</p>
      ) : (
        <table>
          <caption>{printable(title)}</caption>
          <thead>
            <tr>
              <td />
              {["Before", "After", "Change"].map((name) => (
                <th key={name} scope="col" class="number">
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(([label = "", ...cells]) => (
              <tr key={label}>
                <th scope="row">{printable(label)}</th>
                {cells.map((cell, column) => (
                  <td key={column} class="number">
                    {cell}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {remarks.map((text) => (
        <p key={text} class="muted small">
          {printable(text)}
        </p>
      ))}
      {warnings.map((text) => (
        <Notice key={text} tone="warn" title={printable(text)} />
      ))}
    </>
  );
}
