import "./change.css";
import "./editor.css";
import { printable } from "../../../base/text/printable.ts";
import { type ChangeMessage, TARGET_KINDS } from "../../protocol/change.ts";
import { Title } from "../components/basic.tsx";
import { Pending, ProblemNotice } from "../components/problem.tsx";
import type { ViewProps } from "../shell/app.tsx";
import { useFeed, useHeader } from "../shell/hooks.ts";
import { addressOf } from "../shell/route.ts";
import { Editor } from "./editor.tsx";
import { titleOf } from "./links.tsx";
import { Overview } from "./overview.tsx";

export function ChangeView({ route }: ViewProps) {
  const address = addressOf(["change", ...route.path]);
  const { state, problem } = useFeed<ChangeMessage>(address, (before, parts) => ({ ...before, ...parts }));
  const header = useHeader();
  const kind = TARGET_KINDS.find((one) => one === route.path[0]);
  const target = kind && { kind, name: route.path[1] ?? "" };
  // Drafts are saved per user, so the editor waits for the header to name the user.
  if (state === undefined || (header === undefined && target !== undefined))
    return (
      <>
        <Title text={target === undefined ? "Config" : printable(titleOf(target))} />
        <Pending what="configs" problem={problem} />
      </>
    );
  const user = header?.user ?? "";
  return (
    <>
      {problem?.code !== "store-away" && <ProblemNotice problem={problem} />}
      {target === undefined || state.stored === undefined ? (
        <Overview {...state} />
      ) : (
        <Editor key={user} {...state} stored={state.stored} target={target} user={user} />
      )}
    </>
  );
}
