import { definitionFor, type Finding } from "../../../ctl/fleet/agents/findings.ts";

/** Uses a finding's console wording, which points to the editor and the history instead of logctl commands. */
export function inPageWords(finding: Finding): Pick<Finding, "severity" | "problem" | "next"> {
  return {
    severity: finding.severity,
    problem: finding.consoleText ?? finding.problem,
    next: definitionFor(finding).consoleAdvice ?? finding.next,
  };
}
