import { printable } from "../../../base/text/printable.ts";
import type { ChangeMessage, Target, Uptake } from "../../protocol/change.ts";
import { Badge, Notice, Title } from "../components/basic.tsx";
import { countedText, countText, sentence } from "../components/format.ts";
import { hrefOf } from "../shell/route.ts";
import { editorHref, HostLinks, titleOf } from "./links.tsx";

/** The list's owner, and whether its hosts run the stored version. */
export function EditorHead({
  target,
  uptake,
  hostGroups = [],
  rollout,
}: ChangeMessage & { readonly target: Target }) {
  const { kind, name } = target;
  const other = { kind: kind === "host" ? "groups" : "host", name } as const;
  const actions = kind !== "group" && (
    <>
      <a class="button" href={editorHref(other)}>
        {kind === "host" ? "Edit groups" : "Edit host config"}
      </a>
      <a class="button" href={hrefOf(["host", name])}>
        View host
      </a>
    </>
  );
  const shown = rollout?.isOfTarget ? undefined : uptake;
  return (
    <>
      <Title text={printable(titleOf(target))} actions={actions}>
        <div class="row" role="status">
          {shown && <Badges {...shown} />}
        </div>
      </Title>
      {kind !== "group" && (
        <p class="row muted">
          The host config takes precedence, followed by these groups in order:
          {hostGroups.map((group) => (
            <a key={group} href={editorHref({ kind: "group", name: group })}>
              {printable(group)}
            </a>
          ))}
        </p>
      )}
      {shown?.reason && (
        <Notice
          tone="bad"
          title={`${countedText(shown.refused.count, "host rejected its new config and keeps", "hosts rejected their new config and keep")} the previous one`}
        >
          <p>{printable(sentence(shown.reason))}</p>
          <HostLinks hosts={shown.refused} />
        </Notice>
      )}
    </>
  );
}

function Badges({ applied, waiting, refused, away }: Uptake) {
  if (applied.count + waiting.count + refused.count + away.count === 0)
    return <Badge tone="plain">no hosts</Badge>;
  return (
    <>
      {applied.count > 0 && <Badge tone="good">{countedText(applied.count, "host")} up to date</Badge>}
      {waiting.count > 0 && <Badge tone="busy">{countText(waiting.count)} pending</Badge>}
      {away.count > 0 && <Badge tone="plain">{countText(away.count)} offline</Badge>}
    </>
  );
}
