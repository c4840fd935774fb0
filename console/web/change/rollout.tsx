import { useRef, useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import type { ChangeMessage, Rollout } from "../../protocol/change.ts";
import { Badge, Card, Notice } from "../components/basic.tsx";
import { countedText, dateText, durationText, sentence } from "../components/format.ts";
import { Icon, type Tone } from "../components/icon.tsx";
import { ProblemNotice } from "../components/problem.tsx";
import { useAction, useNow } from "../shell/hooks.ts";
import { toTop } from "../shell/route.ts";
import { Diff } from "./diff.tsx";
import { HostLinks } from "./links.tsx";

interface Share {
  readonly state: keyof NonNullable<Rollout["hosts"]>;
  readonly words: string;
  readonly tone: Tone;
}

const STATES: readonly Share[] = [
  { state: "failing", words: "failing a gate", tone: "bad" },
  { state: "applied", words: "updated", tone: "good" },
  { state: "refused", words: "rejected the config", tone: "bad" },
  { state: "waiting", words: "updating", tone: "busy" },
  { state: "notReached", words: "waiting for a later step", tone: "plain" },
  { state: "atTheEnd", words: "updated at the end (agent too old for steps)", tone: "plain" },
];

/** The running rollout, or the outcome of a change that ended while the page was open. */
export function Progress({ rollout, history }: ChangeMessage) {
  const newest = history?.moments[0];
  const known = useRef(newest?.id);
  if (rollout) return <RolloutCard key={rollout.id} {...rollout} />;
  if (!newest?.id || newest.id === known.current) return null;
  const isApplied = newest.outcome === "applied";
  const title = isApplied
    ? `Applied the change to ${newest.what}`
    : `Rolled back the change to ${newest.what}`;
  return (
    <Notice key={newest.id} tone={isApplied ? "good" : "bad"} title={printable(title)} isAlert>
      {newest.why && <p>{printable(sentence(newest.why))}</p>}
      <p class="muted">
        Revision {newest.revision}, by {printable(newest.user ?? "")}.{" "}
        {!isApplied && "Hosts revert to their previous config."}
      </p>
    </Notice>
  );
}

function RolloutCard(rollout: Rollout) {
  const { what, user, at, reason, steps, begun, hosts, failures, isOpen } = rollout;
  return (
    <Card title={printable(`Rollout: ${what}`)}>
      <div class="rollout">
        <div class="stack">
          <RolloutStatus {...rollout} />
          {steps.length > 0 && (
            <ol class="steps" aria-label="Steps">
              {steps.map((percent, index) => (
                <li
                  key={percent}
                  class={index + 1 < begun ? "good" : index + 1 === begun ? "busy" : "plain"}
                  aria-current={index + 1 === begun ? "step" : undefined}
                >
                  {index < begun && <Icon name={index + 1 < begun ? "good" : "busy"} />}
                  {percent}%
                </li>
              ))}
            </ol>
          )}
          {hosts && <HostStates hosts={hosts} />}
          {failures.length > 0 && (
            <Notice tone="bad" title="A rollout gate is failing">
              {failures.map((why) => (
                <p key={why}>{printable(sentence(why))}</p>
              ))}
            </Notice>
          )}
        </div>
        <div class="passage">
          {/* The controls come first, so that changing content doesn't move them under the pointer. */}
          {isOpen && <Controls {...rollout} />}
          {reason && <h3>{printable(reason)}</h3>}
          <p class="muted">
            {printable(user)}, {dateText(Date.parse(at))}
          </p>
          <Diff lines={rollout.difference} />
        </div>
      </div>
    </Card>
  );
}

function RolloutStatus({ pausedBy, steerer: driver, note, stepAt }: Rollout) {
  const nowMs = useNow();
  const paused = `Paused by ${pausedBy}. Hosts that are already updated keep the new config.`;
  const [tone, word, text] =
    driver === null
      ? ([
          "bad",
          "Interrupted",
          "The process that was running this rollout has stopped. The rollout will not advance or roll back automatically. Resume it or roll it back.",
        ] as const)
      : pausedBy === null
        ? (["busy", "Running", note && sentence(note)] as const)
        : (["warn", "Paused", paused] as const);
  return (
    <div class="row">
      <p class="row" role="status">
        <Badge tone={tone}>{word}</Badge> {printable(text)}
      </p>
      {stepAt !== null && (
        <span class="muted">Step started {durationText(nowMs - Date.parse(stepAt))} ago.</span>
      )}
    </div>
  );
}

function HostStates({ hosts }: { readonly hosts: NonNullable<Rollout["hosts"]> }) {
  const shown = STATES.filter(({ state }) => hosts[state].count > 0);
  return (
    <div class="passage">
      <div class="shares" aria-hidden="true">
        {STATES.map(({ state, tone }) => (
          <div key={state} class={tone} style={{ flexGrow: hosts[state].count }} />
        ))}
      </div>
      {shown.map(({ state, words, tone }) => (
        <p key={state} class={`share ${tone}`}>
          <Icon name={tone} />
          <span>
            <strong>{countedText(hosts[state].count, "host")}</strong> {words}
            {state !== "notReached" && (
              <span class="muted">
                : <HostLinks hosts={hosts[state]} />
              </span>
            )}
          </span>
        </p>
      ))}
    </div>
  );
}

/** Each action sends the ID of the displayed rollout, so it cannot affect a newer one. */
function Controls({ id, pausedBy, steerer: driver, steps }: Rollout) {
  const isStopped = pausedBy !== null || driver === null;
  const toggle = useAction<{ id: string }, object>(isStopped ? "change/resume" : "change/pause");
  const undo = useAction<{ id: string; reason: string }, object>("change/undo");
  const [reason, setReason] = useState("");
  const rollBack = () => {
    toTop();
    return undo.run({ id, reason });
  };
  return (
    <>
      <div class="controls">
        {(isStopped || steps.length > 0) && (
          <button
            type="button"
            class={isStopped ? "primary" : undefined}
            onClick={() => toggle.isBusy || toggle.run({ id })}
          >
            {isStopped ? "Resume" : "Pause"}
          </button>
        )}
        <input
          aria-label="Rollback reason"
          placeholder="Rollback reason"
          maxLength={500}
          value={reason}
          onInput={(event) => setReason(event.currentTarget.value)}
        />
        <button type="button" class="danger" disabled={undo.isBusy} onClick={rollBack}>
          Roll back
        </button>
      </div>
      <ProblemNotice problem={undo.problem ?? toggle.problem} />
    </>
  );
}
