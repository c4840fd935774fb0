import { printable } from "../../../base/text/printable.ts";
import { type CellHost, type CellMessage, DELIVERY_FEED, HOUR_MS } from "../../protocol/delivery.ts";
import { Card, Empty, Title } from "../components/basic.tsx";
import { countedText, dateText, sentence } from "../components/format.ts";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import { useFeed } from "../shell/hooks.ts";
import { addressOf, hrefOf } from "../shell/route.ts";
import { AcknowledgeForm, Gaps } from "./gaps.tsx";
import { hourText, STATE_NAMES, STATES, StateBadge, topicText } from "./states.tsx";

/** One hour of one topic, or of all. */
export function CellPage({ hour, topic }: { readonly hour: string; readonly topic: string | undefined }) {
  const { state: cell, problem } = useFeed<CellMessage>(addressOf([DELIVERY_FEED, hour], { topic }));
  const back = (
    <a class="button" href={hrefOf(["delivery"])}>
      All hours
    </a>
  );
  if (cell === undefined)
    return (
      <>
        <Title text={topicText(topic)} actions={back} />
        <Pending what="the hour" problem={problem} />
      </>
    );
  const sinceMs = Number(hour);
  const counts = STATE_NAMES.flatMap((state) => {
    const count = cell.counts[state];
    return count ? `${STATES[state].word}: ${countedText(count, "host")}` : [];
  });
  return (
    <>
      <Title text={`${topicText(topic)}, ${hourText(sinceMs)}`} actions={back}>
        <StateBadge state={cell.state} />
        {cell.alsoLoss && <StateBadge state={cell.alsoLoss} />}
      </Title>
      <ProblemNotice problem={problem} />
      <p class="muted">{counts.join(" · ")}</p>
      {cell.hosts.length === 0 ? (
        <Empty title={counts.length === 0 ? "No host ships to this topic." : STATES[cell.state].meaning} />
      ) : (
        <Card title="Hosts">
          <div class="stack delivery-hosts">
            {cell.hosts.map((host) => (
              <HostOfCell key={host.agent} {...host} />
            ))}
            {cell.moreHosts > 0 && (
              <p class="muted">
                {countedText(cell.moreHosts, "more host")} not shown. <code>logctl watermark -w json</code>{" "}
                lists all.
              </p>
            )}
            <AcknowledgeForm
              agents={cell.agentsWithLoss}
              gapsOf={(id) => cell.hosts.find(({ agent }) => agent === id)?.gaps}
              topic={topic}
              sinceMs={sinceMs}
              untilMs={sinceMs + HOUR_MS}
            />
          </div>
        </Card>
      )}
    </>
  );
}

function HostOfCell({ agent, state, throughMs, cause, gaps }: CellHost) {
  return (
    <div class="delivery-host">
      <div>
        <h3>
          <a href={hrefOf(["host", agent])}>{printable(agent)}</a>
        </h3>
        {throughMs ? <p class="muted small">Watermark: {dateText(throughMs)}</p> : null}
      </div>
      <div class="stack">
        {cause && (
          <div class="delivery-fact">
            <StateBadge state={state === "late" || state === "unknown" ? state : "pending"} />
            <p>{printable(sentence(cause))}</p>
          </div>
        )}
        <Gaps gaps={gaps} />
      </div>
    </div>
  );
}
