import "./replay.css";
import { printable } from "../../../base/text/printable.ts";
import { REPLAY_FEED, type ReplayListMessage, type ReplaySummary } from "../../protocol/replay.ts";
import { Card, Empty, Title } from "../components/basic.tsx";
import { dateText } from "../components/format.ts";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed } from "../shell/hooks.ts";
import { hrefOf } from "../shell/route.ts";
import { ReplayPage } from "./replay-page.tsx";
import { filesText, nameText, Progress, rangeText, StateBadge } from "./summary.tsx";

export function ReplayView({ route: { path, query } }: ViewProps) {
  return path[0] === undefined ? <ReplayList /> : <ReplayPage id={path[0]} query={query} />;
}

function ReplayList() {
  const { state, problem } = useFeed<ReplayListMessage>(REPLAY_FEED);
  return (
    <>
      <Title text="Replays" />
      {state === undefined ? (
        <Pending what="replays" problem={problem} />
      ) : (
        <ProblemNotice problem={problem} />
      )}
      {state?.replays.length === 0 && (
        <Empty title="No recent replays">
          <code>logctl replay</code> sends a time range again, and <code>logctl verify --repair</code> sends
          what Kafka has lost.
        </Empty>
      )}
      {state !== undefined && state.replays.length > 0 && (
        <Card title="Running and recent" isFlush>
          <ul class="replays">
            {state.replays.map((replay) => (
              <Row key={replay.id} {...replay} />
            ))}
          </ul>
        </Card>
      )}
    </>
  );
}

function Row(replay: ReplaySummary) {
  const { id, shownState, user, at, topic } = replay;
  return (
    <li>
      <div>
        <StateBadge state={shownState} />
      </div>
      <div>
        <a href={hrefOf(["replay", id])}>{nameText(replay)}</a>
        <p class="muted small">
          {printable(user)}, {dateText(Date.parse(at))}
        </p>
      </div>
      <div>
        {filesText(replay)}
        {topic !== null && `, to topic ${printable(topic)}`}
        <p class="muted small">{rangeText(replay)}</p>
      </div>
      <Progress {...replay} />
    </li>
  );
}
