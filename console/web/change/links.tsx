import { Fragment } from "preact";
import { printable } from "../../../base/text/printable.ts";
import type { HostSummary, Target } from "../../protocol/change.ts";
import { countText } from "../components/format.ts";
import { hrefOf } from "../shell/route.ts";

export function titleOf({ kind, name }: Target): string {
  return `${{ group: "Config of group", host: "Config of host", groups: "Groups of host" }[kind]} ${name}`;
}

export function editorHref({ kind, name }: Target): string {
  return hrefOf(["change", kind, name]);
}

/** `below` is the route that each name is appended to. */
export function HostLinks({
  hosts,
  below = ["host"],
}: {
  readonly hosts: HostSummary;
  readonly below?: readonly string[];
}) {
  const { count, names } = hosts;
  return (
    <span>
      {names.map((name, index) => (
        <Fragment key={name}>
          {index > 0 && ", "}
          <a href={hrefOf([...below, name])}>{printable(name)}</a>
        </Fragment>
      ))}
      {count > names.length && ` and ${countText(count - names.length)} more`}
    </span>
  );
}
