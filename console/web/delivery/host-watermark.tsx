import { printable } from "../../../base/text/printable.ts";
import type { HostDelivery } from "../../protocol/delivery.ts";
import { Card } from "../components/basic.tsx";
import { dateText, sentence } from "../components/format.ts";
import { hrefOf } from "../shell/route.ts";
import { AcknowledgeForm, Gaps } from "./gaps.tsx";
import { topicText } from "./states.tsx";

/** The card on a host's page. */
export function HostWatermark({ id, topics, note, gaps }: HostDelivery & { readonly id: string }) {
  const byTime = Map.groupBy(topics, ({ throughMs }) => (throughMs === 0 ? "None yet" : dateText(throughMs)));
  const open = gaps.filter(({ verdict }) => verdict !== "acknowledged");
  const untilMs = Math.max(0, ...open.map(({ toMs }) => toMs)) + 1;
  return (
    <Card title="Watermark">
      <div class="stack">
        {note && <p>{printable(sentence(note))}</p>}
        {[...byTime].map(([time, same], index) => (
          <p key={index} class="row watermark-topics">
            <strong>{time}</strong>
            {same.map(({ topic }) => (
              <a key={topic} class="tag" href={hrefOf(["delivery"], { q: topic === "*" ? "" : topic })}>
                {topicText(topic)}
              </a>
            ))}
          </p>
        ))}
        {topics.length === 0 && note === undefined && <p class="muted">This host ships to no topic.</p>}
        {topics.some(({ throughMs }) => throughMs > 0) && (
          <p class="muted small">
            The host has delivered what it owed before this time
            {gaps.length > 0 && ", except for the losses below"}.
          </p>
        )}
        <Gaps gaps={gaps} />
        <AcknowledgeForm
          agents={open.length > 0 ? [id] : []}
          gapsOf={() => gaps}
          sinceMs={0}
          untilMs={untilMs}
        />
      </div>
    </Card>
  );
}
