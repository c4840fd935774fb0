import { PROBLEM_SECTIONS, type ProblemDefinition } from "../../conf/diagnostics/problems.ts";
import { code, page, prose, table } from "./markdown.ts";

const INTRODUCTION = `# Problem codes

Every problem that an agent or \`logctl\` reports has a stable code. Use the code in scripts and alerts, because messages and
advice can change in any version. To diagnose a problem, see [Check agents](../guides/monitoring.md#check-agents).

\`\`\`sh
logctl agents --problem topic-not-found    # list the agents that have this problem
\`\`\`

| Source | Where the code appears |
|---|---|
| \`logctl agents <agent-id>\` | In brackets after the message |
| \`logctl agents -w json\` | \`findings[].code\`, with \`params\` such as \`path\`, \`topic\`, \`errno\` and the Kafka \`error\` |
| The status key, and the agent's \`/tasks\` endpoint | \`flags\`, and each task's \`problemDetails[i]\`, which has the \`code\`, \`severity\` and \`params\` of \`problems[i]\` |
| [Metrics](metrics.md) | \`logagent_task_problems{code}\` and \`logagent_flag{flag}\` |
| The agent's log | The \`code\` field, when an input reports a new problem |

| Severity | Meaning |
|---|---|
| \`critical\` | The agent is offline, or is not running its config. |
| \`error\` | Lines are not being delivered, or have been lost. |
| \`warning\` | Something needs attention. |
| \`note\` | No action is needed. |

| Hides lines | Meaning | If a task has the problem |
|---|---|---|
| no | It affects no line, only slows lines down, or is about lines whose fate is recorded. | |
| until fixed | Selected lines may not be found, read or shipped. | The watermark waits for the lines. \`run --once\` and \`verify --drained\` fail. |
| permanently | The agent will never read some lines. | The watermark doesn't wait. \`run --once\` and \`verify --drained\` fail. |

† marks a problem that stops an entry from reading its input at all. It fails the \`sink\` gate of a [rollout](../guides/rollouts.md).`;

export function problemReference(): string {
  const sections = Object.entries(PROBLEM_SECTIONS).flatMap(([title, problems]) => {
    const rows = Object.entries<ProblemDefinition>(problems).map(
      ([name, { severity, hidesLines, summary, advice, isInputDown }]) => [
        `${code(name)}${isInputDown ? " †" : ""}`,
        severity,
        hidesLines.replace("-", " "),
        prose(summary),
        prose(advice),
      ],
    );
    return [`## ${title}`, table(["Code", "Severity", "Hides lines", "Meaning", "What to do"], rows)];
  });
  return page("conf/diagnostics/problems.ts", [INTRODUCTION, ...sections]);
}
