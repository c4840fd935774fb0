import { printable } from "../../../base/text/printable.ts";
import type { Problem, ProblemCode } from "../../protocol/api.ts";
import { Loading, Notice } from "./basic.tsx";

const TITLES: Readonly<Record<ProblemCode, string>> = {
  login: "Login required",
  secret: "Secret link required",
  refused: "Request rejected",
  denied: "Permission denied",
  invalid: "Invalid request",
  missing: "Not found",
  conflict: "Conflict",
  busy: "The console is busy",
  "store-away": "The store is unavailable",
  failed: "Request failed",
};

/** Shows why a feed or an action failed. Renders nothing without a problem. */
export function ProblemNotice({ problem }: { readonly problem: Problem | undefined }) {
  if (problem === undefined) return null;
  const tone = ["failed", "store-away", "invalid"].includes(problem.code) ? "bad" : "warn";
  return (
    <Notice tone={tone} title={TITLES[problem.code] ?? TITLES.failed} isAlert>
      <p class="lines">{problem.message.split("\n").map(printable).join("\n")}</p>
    </Notice>
  );
}

/** A view's placeholder until its feed has state. `what` is a noun phrase, such as "the fleet". */
export function Pending({ what, problem }: { readonly what: string; readonly problem: Problem | undefined }) {
  // The banner at the top of the page already reports the outage.
  if (problem?.code === "store-away")
    return <p class="empty">Cannot load {what} while the store is unavailable.</p>;
  return problem === undefined ? <Loading what={what} /> : <ProblemNotice problem={problem} />;
}
