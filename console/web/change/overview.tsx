import { useState } from "preact/hooks";
import { printable } from "../../../base/text/printable.ts";
import type { ChangeMessage, Group, Target } from "../../protocol/change.ts";
import { Badge, Card, Title } from "../components/basic.tsx";
import { countedText, countText } from "../components/format.ts";
import { go } from "../shell/route.ts";
import { History } from "./history.tsx";
import { editorHref, HostLinks } from "./links.tsx";
import { Progress } from "./rollout.tsx";

export function Overview(state: ChangeMessage) {
  const { groups = [], ownLists, history } = state;
  return (
    <>
      <Title text="Config">
        <p class="muted">
          A collect config defines which logs a host ships. Select a group or host to edit it.
        </p>
      </Title>
      <Progress {...state} />
      <div class="lists">
        <Card title="Groups" isFlush>
          <table>
            <thead>
              <tr>
                <th>Group</th>
                <th class="number">Hosts</th>
                <th>Paths</th>
              </tr>
            </thead>
            <tbody>
              {groups.map((group) => (
                <GroupRow key={group.name} {...group} />
              ))}
            </tbody>
          </table>
        </Card>
        <Card title="Hosts and new groups">
          <div class="stack">
            <Opener kind="host" label="Edit a host's config or groups" placeholder="Agent ID" />
            {ownLists && ownLists.count > 0 && (
              <p class="muted">
                Hosts with their own config: <HostLinks hosts={ownLists} below={["change", "host"]} />
              </p>
            )}
            <Opener kind="group" label="Create a group" placeholder="Group name" />
          </div>
        </Card>
      </div>
      <History history={history} />
    </>
  );
}

function GroupRow({ name, hosts, refusing, paths, entries, problem }: Group) {
  return (
    <tr>
      <th scope="row">
        <a href={editorHref({ kind: "group", name })}>{printable(name)}</a>
      </th>
      <td class="number">{countText(hosts)}</td>
      <td>
        {problem !== null && (
          <>
            <Badge tone="bad">invalid</Badge> {printable(problem)}
          </>
        )}
        {problem === null && entries === 0 && <span class="muted">No entries</span>}
        <code>{printable(paths.join(", "))}</code>
        {entries > paths.length && <span class="muted"> and {countText(entries - paths.length)} more</span>}{" "}
        {problem === null && refusing > 0 && (
          <Badge tone="warn">config rejected on {countedText(refusing, "host")}</Badge>
        )}
      </td>
    </tr>
  );
}

function Opener({
  kind,
  label,
  placeholder,
}: Pick<Target, "kind"> & Readonly<Record<"label" | "placeholder", string>>) {
  const [name, setName] = useState("");
  const open = (event: Event) => {
    event.preventDefault();
    go(editorHref({ kind, name: name.trim() }));
  };
  return (
    <form class="opener" onSubmit={open}>
      <label class="field">
        {label}
        <input
          required
          value={name}
          placeholder={placeholder}
          autocapitalize="none"
          onInput={(event) => setName(event.currentTarget.value)}
        />
      </label>
      <button type="submit">Open</button>
    </form>
  );
}
