import { useRef, useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import {
  CANCEL_REPLAY_ACTION,
  HOST_STATES,
  HOSTS_PER_PAGE,
  REPLAY_FEED,
  type ReplayHost,
  type ReplayMessage,
  type ReplaySummary,
} from "../../protocol/replay.ts";
import { Card, Empty, Stat, Stats, Title } from "../components/basic.tsx";
import { bytesText, countedText, countText, dateText } from "../components/format.ts";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import { useAction, useFeed } from "../shell/hooks.ts";
import { addressOf, go, hrefOf, type Query, toTop } from "../shell/route.ts";
import { filesText, nameText, Progress, rangeText, STATE_STYLES, StateBadge } from "./summary.tsx";

/** For the states in which the agent has reported nothing. */
const EXPLANATIONS: Partial<Record<ReplayHost["state"], string>> = {
  waiting: "Not started: the agent is offline, or busy with other replays.",
  "nothing sent": "This host has no matching lines on its disk.",
  expired: "The deadline passed before this host finished.",
  "too old": "This agent cannot replay. Upgrade it.",
};

export function ReplayPage({ id, query }: { readonly id: string; readonly query: URLSearchParams }) {
  const filter: Query = Object.fromEntries(query);
  const { state, problem } = useFeed<ReplayMessage>(addressOf([REPLAY_FEED, id], filter));
  // A new filter restarts the feed. The last message stays meanwhile, so that the controls keep the focus.
  const last = useRef(state);
  if (state !== undefined || problem !== undefined)
    last.current = problem?.code === "missing" ? undefined : state;
  const message = last.current;
  if (message === undefined)
    return (
      <>
        <Title text="Replay" />
        <Pending what="the replay" problem={problem} />
      </>
    );
  const { replay } = message;
  return (
    <>
      <Title text={nameText(replay)}>
        <span role="status">
          <StateBadge state={replay.shownState} />
        </span>
      </Title>
      <ProblemNotice problem={problem} />
      <Overview {...replay} />
      <Hosts {...message} filter={filter} />
    </>
  );
}

function Overview(replay: ReplaySummary) {
  const { state, user, at, canceledBy, deadline, topic, sink, bytes, totalBytes, records } = replay;
  return (
    <div class="card replay-overview">
      <div class="padded stack">
        <div>
          <h2>{filesText(replay)}</h2>
          <p>{rangeText(replay)}</p>
          <p class="muted">
            Started by {printable(user)} on {dateText(Date.parse(at))}.
            {canceledBy !== null && ` Canceled by ${printable(canceledBy)}.`}
            {state === "running" && ` Offline hosts can join until ${dateText(Date.parse(deadline))}.`}
          </p>
        </div>
        <Progress {...replay} />
        <Stats>
          <Stat label="Sent" value={bytesText(bytes)}>
            of {bytesText(totalBytes)} found
          </Stat>
          <Stat label="Records" value={countText(records)} />
          <Stat label="Topic" value={printable(topic ?? "As configured")}>
            Sink: {printable(sink)}
          </Stat>
        </Stats>
        {state === "running" && <Cancel {...replay} />}
      </div>
    </div>
  );
}

/** Asks first, because a canceled replay cannot be resumed. */
function Cancel({ id, kind }: ReplaySummary) {
  const cancel = useAction<{ id: string }, object>(CANCEL_REPLAY_ACTION);
  const [isAsking, setAsking] = useState(false);
  const confirm = async () => {
    toTop();
    await cancel.run({ id });
    setAsking(false);
  };
  return (
    <>
      <div class="row">
        <button type="button" aria-expanded={isAsking} onClick={() => setAsking(!isAsking)}>
          {isAsking ? "Keep running" : `Cancel ${kind}`}
        </button>
        {isAsking && (
          <>
            <button type="button" class="danger" disabled={cancel.isBusy} onClick={confirm}>
              Cancel on all hosts
            </button>
            <span class="muted">It cannot be resumed. Records that were already sent stay.</span>
          </>
        )}
      </div>
      <ProblemNotice problem={cancel.problem} />
    </>
  );
}

function Hosts({ replay, hosts, matching, page, filter }: ReplayMessage & { readonly filter: Query }) {
  const show = (change: Query) =>
    go(hrefOf(["replay", replay.id], { ...filter, page: undefined, ...change }), { replaces: true });
  const states = HOST_STATES.filter((state) => replay.counts[state] !== undefined || state === filter.state);
  const controls = (
    <>
      <select
        aria-label="State"
        value={filter.state ?? ""}
        onChange={(event) => show({ state: event.currentTarget.value })}
      >
        <option value="">All states</option>
        {states.map((state) => (
          <option key={state} value={state}>
            {STATE_STYLES[state].word} ({countText(replay.counts[state] ?? 0)})
          </option>
        ))}
      </select>
      <input
        type="search"
        aria-label="Search by agent ID"
        placeholder="Agent ID"
        value={filter.search ?? ""}
        onInput={(event) => show({ search: event.currentTarget.value })}
      />
    </>
  );
  const before = (page - 1) * HOSTS_PER_PAGE;
  return (
    <Card title="Hosts" actions={controls} isFlush>
      {matching === 0 && <Empty title="No hosts match" />}
      <ul class="replay-hosts">
        {hosts.map((host) => (
          <Host key={host.agent} {...host} />
        ))}
      </ul>
      {matching > HOSTS_PER_PAGE && (
        <nav class="replay-pages row" aria-label="Pages of hosts">
          <button type="button" disabled={page === 1} onClick={() => show({ page: String(page - 1) })}>
            Previous
          </button>
          <button
            type="button"
            disabled={before + hosts.length >= matching}
            onClick={() => show({ page: String(page + 1) })}
          >
            Next
          </button>
          <span class="muted">
            {countText(before + 1)} to {countText(before + hosts.length)} of {countedText(matching, "host")}
          </span>
        </nav>
      )}
    </Card>
  );
}

function Host({ agent, state, bytes, totalBytes, records, blockedBy, problems, notes }: ReplayHost) {
  return (
    <li>
      <div>
        <StateBadge state={state} />
      </div>
      <div>
        <a href={hrefOf(["host", agent])}>{printable(agent)}</a>
      </div>
      <div>
        {EXPLANATIONS[state] && <p class="muted">{EXPLANATIONS[state]}</p>}
        {blockedBy !== null && <p class="warn toned">Waiting: {printable(blockedBy)}</p>}
        {problems.map((text) => (
          <p key={text} class="bad toned">
            Not sent: {printable(text)}
          </p>
        ))}
        {notes.map((text) => (
          <p key={text} class="muted">
            Note: {printable(text)}
          </p>
        ))}
      </div>
      <p class="muted">
        {totalBytes !== null &&
          `${bytesText(bytes)} of ${bytesText(totalBytes)}, ${countedText(records, "record")}`}
      </p>
    </li>
  );
}
