import { useRef, useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import {
  ACKNOWLEDGE_ACTION,
  type AcknowledgeRequest,
  type AcknowledgeResult,
  type ShownGap,
} from "../../protocol/delivery.ts";
import { Notice } from "../components/basic.tsx";
import { bytesText, countedText, dateText, sentence } from "../components/format.ts";
import { ProblemNotice } from "../components/problem.tsx";
import { useAction } from "../shell/hooks.ts";
import { STATES, StateBadge, topicText } from "./states.tsx";

const FAILURES_SHOWN_MAX = 10;

const FATES: Readonly<Record<NonNullable<ShownGap["fate"]>, string>> = {
  lost: "certain loss",
  rejected: "rejected by the sink",
  deselected: "deselected while its lines waited",
  "possibly-lost": "possible loss",
};

/** One list each for certain, possible and acknowledged losses. */
export function Gaps({ gaps }: { readonly gaps: readonly ShownGap[] }) {
  const byVerdict = Map.groupBy(gaps, ({ verdict }) => verdict);
  const verdicts = (["lost", "possibly-lost", "acknowledged"] as const).filter((one) => byVerdict.has(one));
  return (
    <>
      {verdicts.map((verdict) => (
        <div key={verdict} class="delivery-fact">
          <StateBadge state={verdict} />
          <ul class="stack" aria-label={STATES[verdict].word}>
            {byVerdict.get(verdict)?.map((gap, index) => (
              <Gap key={index} {...gap} />
            ))}
          </ul>
        </div>
      ))}
    </>
  );
}

function Gap({
  verdict,
  topic,
  fromMs,
  toMs,
  reason,
  fate,
  files = [],
  fileCount = 0,
  bytes,
  acknowledged,
}: ShownGap) {
  const fateText =
    fate === undefined ? "recorded by an older agent, so it may be only a possible loss" : FATES[fate];
  // The badge shows the verdict, and each file has a row with its path and size.
  const pathSuffix = files.map(({ path }) => `: ${path}`).find((suffix) => reason.endsWith(suffix));
  const cause = pathSuffix === undefined ? reason : reason.slice(0, -pathSuffix.length);
  const facts = [
    topicText(topic),
    `${fromMs === 0 ? "up" : dateText(fromMs)} to ${dateText(toMs)}`,
    ...(fate === verdict ? [] : [fateText]),
    ...(fileCount === 1 && files.length === 1 ? [] : [sizeText(bytes)]),
  ];
  return (
    <li>
      <p>{printable(sentence(cause))}</p>
      <p class="muted small">{facts.join(" · ")}</p>
      {files.map((file) => (
        <p key={file.path}>
          <span class="mono">{printable(file.path)}</span> <span class="tag">{sizeText(file.bytes)}</span>
        </p>
      ))}
      {fileCount > files.length && (
        <p class="muted small">{countedText(fileCount - files.length, "file")} not listed</p>
      )}
      {acknowledged && (
        <p>
          Acknowledged by <strong>{printable(acknowledged.by)}</strong> on {dateText(acknowledged.atMs)}:{" "}
          <q>{printable(acknowledged.reason)}</q>
        </p>
      )}
    </li>
  );
}

function sizeText(bytes: number | undefined): string {
  return bytes ? bytesText(bytes) : "size unknown";
}

interface AcknowledgeProps extends Omit<AcknowledgeRequest, "reason"> {
  /** Undefined for a host that the page doesn't list. */
  readonly gapsOf: (agent: string) => readonly ShownGap[] | undefined;
}

/** `agents` are the hosts with an open loss in the range. Without any, only the last result remains. */
export function AcknowledgeForm({ agents: reported, gapsOf, ...range }: AcknowledgeProps) {
  const { run, isBusy, problem } = useAction<AcknowledgeRequest, AcknowledgeResult>(ACKNOWLEDGE_ACTION);
  const [reason, setReason] = useState("");
  const [chosen, choose] = useState("");
  const [result, setResult] = useState<AcknowledgeResult>();
  const container = useRef<HTMLDivElement>(null);
  // The feed lags behind the response, so an acknowledged host is left out until its losses change.
  const [acknowledged, setAcknowledged] = useState<ReadonlySet<string>>(new Set());
  const lossesKey = (agent: string) => JSON.stringify([agent, gapsOf(agent) ?? reported.length]);
  const agents = reported.filter((agent) => !acknowledged.has(lossesKey(agent)));
  if (agents.length === 0 && result === undefined && !isBusy) return null;
  // The choice must not widen to all hosts when someone else acknowledges the chosen one.
  const choices = chosen === "" || agents.includes(chosen) ? agents : [chosen, ...agents];
  const submit = async (event: Event) => {
    event.preventDefault();
    if (isBusy) return;
    const requested = chosen === "" ? agents : [chosen];
    const done = await run({ ...range, agents: requested, reason });
    setResult(done);
    if (done?.failures.length !== 0) return;
    if (done.gapCount > 0) setAcknowledged(new Set([...acknowledged, ...requested.map(lossesKey)]));
    setReason("");
    choose("");
    // The focused form is about to disappear.
    container.current?.focus();
  };
  return (
    <div class="stack acknowledge" tabIndex={-1} ref={container}>
      {agents.length > 0 && (
        <form class="row" aria-label="Acknowledge losses" onSubmit={submit}>
          {choices.length > 1 && (
            <label class="field">
              Host
              <select value={chosen} onChange={(event) => choose(event.currentTarget.value)}>
                <option value="">All {countedText(agents.length, "host")} with a loss</option>
                {choices.map((agent) => (
                  <option key={agent} value={agent}>
                    {printable(agent)}
                  </option>
                ))}
              </select>
            </label>
          )}
          <label class="field reason">
            Reason
            <input required value={reason} onInput={(event) => setReason(event.currentTarget.value)} />
          </label>
          <button type="submit" class="primary">
            {isBusy ? "Acknowledging…" : "Acknowledge"}
          </button>
          <p class="muted small">
            Accepts these certain and possible losses, in every hour that they span. The record stays, and a
            later loss alarms again.
          </p>
        </form>
      )}
      <ProblemNotice problem={problem} />
      {result && <Outcome {...result} />}
    </div>
  );
}

function Outcome({ gapCount, failures }: AcknowledgeResult) {
  const done = `Acknowledged ${countedText(gapCount, "loss", "losses")}`;
  if (failures.length === 0) return <Notice tone="good" title={done} isAlert />;
  return (
    <Notice tone="warn" title={`Cannot acknowledge on ${countedText(failures.length, "host")}`} isAlert>
      {failures.slice(0, FAILURES_SHOWN_MAX).map(({ agent, failure }) => (
        <p key={agent}>{printable(`${agent}: ${failure}`)}</p>
      ))}
      {gapCount > 0 && <p>{done}.</p>}
    </Notice>
  );
}
