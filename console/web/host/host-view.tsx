import "./host.css";
import { printable } from "../../../base/text/printable.ts";
import type { HostDelivery } from "../../protocol/delivery.ts";
import type { HostAgent, HostFinding, HostLoss, HostMessage, HostView } from "../../protocol/host.ts";
import { Badge, Card, Empty, Notice, Stat, Stats, Title } from "../components/basic.tsx";
import { bytesText, countText, dateText, durationText, rateText, sentence } from "../components/format.ts";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import { HostWatermark } from "../delivery/host-watermark.tsx";
import { HEALTH_STYLES } from "../fleet/health-styles.ts";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed } from "../shell/hooks.ts";
import { addressOf, hrefOf } from "../shell/route.ts";
import { editorHref, groupsEditorHref, listText } from "./links.ts";
import { Tasks, TONES } from "./tasks.tsx";

const NO_VALUE = "–";

/** Shows one host: problems with advice, stats, tasks, watermark and losses. */
export function Host({ route }: ViewProps) {
  const id = route.path[0] ?? "";
  const { state: host, problem } = useFeed<HostMessage>(addressOf(["host", ...route.path]));
  if (host?.kind === "gone") return <Gone id={id} delivery={host.delivery} />;
  if (host?.kind !== "host")
    return (
      <>
        <Title text={printable(id) || "Host"} />
        {host === undefined ? (
          <Pending what="the host" problem={problem} />
        ) : (
          <Unknown id={id} hint={host.hint} />
        )}
      </>
    );
  const toDo = host.findings.filter(({ severity }) => severity !== "note");
  const notes = host.findings.filter(({ severity }) => severity === "note");
  return (
    <>
      <Heading host={host} />
      {problem?.code !== "store-away" && <ProblemNotice problem={problem} />}
      {toDo.length > 0 && (
        <section class="stack findings" aria-label="Problems">
          {/* Keyed by index: the text has changing numbers, and remounting would drop a link's focus. */}
          {toDo.map((finding, index) => (
            <Finding key={index} id={id} finding={finding} />
          ))}
        </section>
      )}
      {host.agent && <AgentStats agent={host.agent} hasOpenLoss={host.losses.length > 0} />}
      <Tasks host={host} />
      {host.delivery && <HostWatermark id={id} {...host.delivery} />}
      {host.losses.length > 0 && <Losses losses={host.losses} />}
      {notes.length > 0 && <Notes notes={notes} />}
    </>
  );
}

function Gone({ id, delivery }: { readonly id: string; readonly delivery: HostDelivery | undefined }) {
  const isAwaited = delivery?.isAwaited ?? true;
  return (
    <>
      <Title text={printable(id)}>
        {isAwaited ? <HealthBadge health="down" /> : <Badge tone="plain">Offline</Badge>}
      </Title>
      {isAwaited && (
        <Notice tone="bad" title="Agent is offline: it has stopped or cannot reach the store." isAlert>
          <p>Start the agent and check its log. This page updates when the agent is back online.</p>
        </Notice>
      )}
      {delivery && <HostWatermark id={id} {...delivery} />}
    </>
  );
}

function Unknown({ id, hint }: { readonly id: string; readonly hint: string }) {
  return (
    <Empty title="Host not found">
      <p>
        {printable(sentence(`The store has no config or status for this agent ID${hint}`))} The host appears
        here when its agent starts.
      </p>
      <a href={hrefOf(["fleet"], { q: id })}>Search the fleet</a>
    </Empty>
  );
}

function Heading({ host }: { readonly host: HostView }) {
  const { id, agent, groups } = host;
  const actions = (
    <>
      <a class="button" href={groupsEditorHref(id)}>
        Edit groups
      </a>
      <a class="button" href={editorHref(id, { group: undefined })}>
        Edit host config
      </a>
    </>
  );
  return (
    <div class="host-heading">
      <Title text={printable(id)} actions={actions}>
        <HealthBadge health={host.health} />
        {host.config === "waiting" && <Badge tone="busy">Applying config</Badge>}
      </Title>
      <p class="row muted host-facts">
        {agent && <span>{printable(agentText(agent))}</span>}
        {groups.map((group) => (
          <a
            key={group}
            class="tag"
            href={hrefOf(["fleet"], { group })}
            aria-label={`Hosts in group ${printable(group)}`}
          >
            {printable(group)}
          </a>
        ))}
      </p>
    </div>
  );
}

function agentText({ hostname, version, startedAt }: HostAgent): string {
  return [hostname, `agent ${version}`, `started ${dateText(Date.parse(startedAt))}`]
    .filter(Boolean)
    .join(" · ");
}

function HealthBadge({ health }: Pick<HostView, "health">) {
  const { tone, word } = HEALTH_STYLES[health];
  return <Badge tone={tone}>{word}</Badge>;
}

function Finding({ id, finding }: { readonly id: string; readonly finding: HostFinding }) {
  const { severity, problem, next, lists } = finding;
  return (
    <Notice tone={TONES[severity]} title={printable(sentence(problem))}>
      <p class="row next">
        {next && <span>{printable(sentence(next))}</span>}
        {lists.map((list) => (
          <a key={list.group} href={editorHref(id, list)}>
            Edit {listText(list)}
          </a>
        ))}
      </p>
    </Notice>
  );
}

function AgentStats({ agent, hasOpenLoss }: { readonly agent: HostAgent; readonly hasOpenLoss: boolean }) {
  const { linesPerSecond, bytesBehind, oldestUnackedAgeMs, files, linesDelivered, bytesLost, ageMs } = agent;
  const unknown = agent.lossesUnknown > 0 ? ` + ${countText(agent.lossesUnknown)} unknown` : "";
  return (
    <section class="card host-stats" aria-label="Stats">
      <Stats>
        <Stat label="Backlog" value={bytesText(bytesBehind)}>
          {ageMs === undefined ? "not yet delivered" : `as of ${durationText(ageMs)} ago`}
        </Stat>
        <Stat
          label="Lines per second"
          value={linesPerSecond === undefined ? NO_VALUE : rateText(linesPerSecond)}
        >
          delivered
        </Stat>
        <Stat label="Oldest unacked" value={durationText(oldestUnackedAgeMs)}>
          waiting for the sink
        </Stat>
        <Stat label="Files" value={countText(files)}>
          being tailed
        </Stat>
        <Stat label="Lines delivered" value={rateText(linesDelivered)}>
          since start, as of the last report
        </Stat>
        <Stat
          label="Lost"
          value={bytesText(bytesLost) + unknown}
          tone={bytesLost > 0 && hasOpenLoss ? "bad" : undefined}
        >
          since start
        </Stat>
      </Stats>
    </section>
  );
}

/** Informational findings. They need no action, so they come last. Shared advice appears once. */
function Notes({ notes }: { readonly notes: readonly HostFinding[] }) {
  return (
    <Card title="Notes">
      <dl class="host-notes">
        {[...Map.groupBy(notes, ({ next }) => next)].map(([next, same]) => (
          <div key={next ?? ""}>
            {same.map(({ problem }) => (
              <dt key={problem}>{printable(sentence(problem))}</dt>
            ))}
            <dd class="muted">{next && printable(sentence(next))}</dd>
          </div>
        ))}
      </dl>
    </Card>
  );
}

function Losses({ losses }: { readonly losses: readonly HostLoss[] }) {
  return (
    <Card title="Recent data loss" isFlush>
      <table class="losses">
        <thead>
          <tr>
            <th>Source</th>
            <th>Reason</th>
            <th class="number">Size</th>
            <th class="number">Detected</th>
          </tr>
        </thead>
        <tbody>
          {losses.map(({ path, bytes, reason, at }) => (
            <tr key={`${at} ${path} ${bytes}`}>
              <td class="mono">{printable(path)}</td>
              <td>{printable(reason)}</td>
              <td class="number">{bytes === undefined ? "unknown" : bytesText(bytes)}</td>
              <td class="number">{dateText(Date.parse(at))}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Card>
  );
}
