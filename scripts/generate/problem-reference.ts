/** Generates docs/reference/problems.md from the table of problem codes: `npm run generate`. */

import { writeFileSync } from "node:fs";
import { PROBLEM_SECTIONS, type ProblemDefinition } from "../../conf/diagnostics/problems.ts";

export const PROBLEM_REFERENCE = new URL("../../docs/reference/problems.md", import.meta.url);

const INTRODUCTION = `<!-- Generated from conf/diagnostics/problems.ts by \`npm run generate\`. -->

# Problem codes

Every problem has a stable code. Match on the code in scripts and alerts: messages and advice may be reworded in any version.

| where | field |
|---|---|
| \`logctl agents IP\` | in brackets after the message |
| \`logctl agents --problem CODE\` | selects the agents that have it |
| \`logctl agents -w json\` | \`findings[].code\`, with \`params\` such as \`path\`, \`topic\`, \`errno\` and Kafka's \`error\` |
| the status key, and \`/tasks\` on the agent | \`flags\`, and for each task \`problemDetails[i]\` with \`code\`, \`severity\` and \`params\` of \`problems[i]\` |
| metrics | \`logagent_task_problems{code}\` and \`logagent_flag{flag}\` |
| the agent's log | \`code\`, when a problem of an input appears |

Agents that predate the codes send only messages, from which \`logctl\` and the console derive the code.

| severity | meaning |
|---|---|
| \`critical\` | The agent is offline, or does not run its config. |
| \`error\` | Lines are not delivered, or are lost. |
| \`warning\` | Somebody should check. |
| \`note\` | No action is needed. |

A problem marked † means that the entry ships nothing from its input. It fails the \`sink\` gate of a [rollout](../guides/rollouts.md).
`;

export function problemReference(): string {
  const sections = Object.entries(PROBLEM_SECTIONS).map(([title, problems]) => {
    const rows = Object.entries<ProblemDefinition>(problems).map(
      ([code, { severity, summary, advice, isInputDown }]) =>
        `| \`${code}\`${isInputDown ? " †" : ""} | ${severity} | ${summary} | ${advice} |\n`,
    );
    return `\n## ${title}\n\n| code | severity | meaning | what to do |\n|---|---|---|---|\n${rows.join("")}`;
  });
  return INTRODUCTION + sections.join("");
}

if (import.meta.main) writeFileSync(PROBLEM_REFERENCE, problemReference());
