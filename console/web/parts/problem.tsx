import { printable } from "../../../base/text/printable.ts";
import type { Problem, ProblemCode } from "../../protocol/wire.ts";
import { Loading, Notice } from "./parts.tsx";

const TITLES: Readonly<Record<ProblemCode, string>> = {
  login: "You are logged out",
  secret: "This console needs its secret",
  refused: "The console refuses this",
  denied: "You have no right to this",
  invalid: "That is not valid",
  missing: "Not found",
  conflict: "Somebody else was faster",
  busy: "The console is busy",
  "store-away": "The store does not answer",
  failed: "That has failed",
};

/** Why a topic or an action has failed. Without a problem it is nothing. */
export function ProblemNotice({ problem }: { readonly problem: Problem | undefined }) {
  if (problem === undefined) return null;
  const tone = ["failed", "store-away", "invalid"].includes(problem.code) ? "bad" : "warn";
  return (
    <Notice tone={tone} title={TITLES[problem.code] ?? TITLES.failed} isAlert>
      <p class="lines">{problem.message.split("\n").map(printable).join("\n")}</p>
    </Notice>
  );
}

/** What a view shows while its topic has no state. `what`: "the fleet" */
export function Pending({ what, problem }: { readonly what: string; readonly problem: Problem | undefined }) {
  // The top of the page tells of the store.
  if (problem?.code === "store-away") return <p class="empty">This shows {what} when the store answers.</p>;
  return problem === undefined ? <Loading what={what} /> : <ProblemNotice problem={problem} />;
}
