import type { AgentView } from "./agent-view.ts";
import { readinessNotes, unreadyReasons } from "./readiness.ts";

/** The line that `systemctl status` shows: the identity, the running config, and problems, worst first. */
export function statusLine(view: AgentView): string {
  const { applied, failed } = view.config();
  const tasks = view.tasks();
  const files = tasks.reduce((sum, task) => sum + task.files, 0);
  const behind = tasks.reduce((sum, task) => sum + task.bytesBehind, 0);
  const parts = [
    applied &&
      `revision ${applied.revision}, entries ${applied.entries}, files ${files}, bytes behind ${behind}`,
    ...unreadyReasons(view),
    applied && failed && `revision ${failed.revision} was refused: ${failed.reason}`,
    tasks.find(({ problems }) => problems.length > 0)?.problems[0]?.message,
    ...readinessNotes(view),
  ];
  const text = parts.filter((part) => part !== undefined).join("; ");
  return view.ip === "" ? text : `${view.ip}: ${text}`;
}
