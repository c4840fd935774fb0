import { definitionFor, type Finding } from "../../../ctl/fleet/agents/findings.ts";

/** A finding as the console shows it. The page has an editor and a history where the terminal has logctl commands. */
export function inPageWords(finding: Finding): Pick<Finding, "severity" | "problem" | "next"> {
  return {
    severity: finding.severity,
    problem: finding.consoleText ?? finding.problem,
    next: definitionFor(finding).consoleAdvice ?? finding.next,
  };
}
