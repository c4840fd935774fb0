import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { oneLine } from "../../format/text.ts";
import type { Finding } from "./findings.ts";
import { readableFindings } from "./readable-findings.ts";
import type { AgentReport } from "./report.ts";

/** The agents that are offline or rejected their config. */
export function failingAgents(agents: readonly AgentReport[]): readonly AgentReport[] {
  return agents.filter((agent) => reasonsOf(agent).length > 0);
}

/**
 * The output of `agents --check`, in the style of a monitoring plugin: the summary comes first, because many systems
 * show only one line, and success prints a line too.
 */
export function checkText(agents: readonly AgentReport[]): string {
  const failing = failingAgents(agents);
  // A machine that still uses its old address as its identity has a second row.
  const isSecondRow = ({ status, configState }: AgentReport) =>
    status === undefined && configState === "none";
  const all = counted(Math.max(1, agents.filter((agent) => !isSecondRow(agent)).length), "agent");
  if (failing.length === 0) return `OK: ${all}, none offline or with a rejected config\n`;
  const lines = failing.map((agent) => {
    const reasons = readableFindings(reasonsOf(agent)).map(
      ({ problem, next }) => `${oneLine(problem)} (${next})`,
    );
    return `${printable(`${agent.id}: ${reasons.join("; ")}`)}\n`;
  });
  const summary = `FAILED: ${failing.length} of ${all} offline or with a rejected config\n`;
  return `${agents.length > 1 ? summary : ""}${lines.join("")}`;
}

function reasonsOf({ findings }: AgentReport): readonly Finding[] {
  return findings.filter(({ severity }) => severity === "critical");
}
