import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import type { AgentView } from "./agent-view.ts";
import { topicsOf } from "./build-status.ts";

/** Limit of waiting topics listed in the notes. */
const WAITING_SHOWN_MAX = 5;

/** Why the agent is not ready. Empty if it is. */
export function unreadyReasons(view: AgentView): readonly string[] {
  if (view.ip === "") return ["agent ID not determined yet"];
  const reasons: string[] = [];
  const { applied, failed, saveFailure } = view.config();
  if (applied === undefined) {
    reasons.push(
      failed === undefined
        ? "no collect config: the store has not responded, and there is no last good config"
        : `no collect config: revision ${failed.revision} was rejected: ${failed.reason}`,
    );
  }
  if (saveFailure !== undefined) reasons.push(`last good config not writable: ${saveFailure}`);
  const waiting = waitingTopics(view);
  // One missing topic does not stall other tasks. If all topics in use are waiting, the sink itself is unavailable.
  if (waiting.topics > 0 && waiting.reasons.length === waiting.topics) {
    reasons.push(`sink not reachable: ${waiting.reasons[0]}`);
  }
  const checkpointFailure = view.checkpointFailure();
  if (checkpointFailure !== undefined) reasons.push(`checkpoints not writable: ${checkpointFailure}`);
  if (view.hasIdentityConflict()) reasons.push(`agent ID ${view.ip} is in use by another agent`);
  return reasons;
}

/**
 * Problems that do not affect readiness. A store outage is one of them: the agent keeps shipping, and if every pod
 * turned unready at once, an orchestrator would halt all its rollouts.
 */
export function readinessNotes(view: AgentView): readonly string[] {
  const { topics, reasons } = waitingTopics(view);
  const shown = reasons.length < topics ? [...new Set(reasons)].slice(0, WAITING_SHOWN_MAX) : [];
  return [
    ...storeNotes(view),
    ...messagesOf(view.conditions(view.tasks())),
    ...shown.map((reason) => `${reasons.length} of ${topics} topics blocked: ${reason}`),
  ];
}

function storeNotes(view: AgentView): readonly string[] {
  const { applied, storeAway } = view.config();
  if (storeAway === undefined) return [];
  const runs = applied === undefined ? "" : `, still running revision ${applied.revision}`;
  const since = new Date(storeAway.sinceMs).toISOString();
  return [`store unreachable since ${since}${runs}: ${storeAway.reason}`];
}

/** Counts only topics whose state is known, which means that something was sent to them. */
function waitingTopics(view: AgentView): { readonly topics: number; readonly reasons: readonly string[] } {
  const topics = topicsOf(view.tasks())
    .map((name) => view.topic(name))
    .filter(({ kind }) => kind !== "unknown");
  return {
    topics: topics.length,
    reasons: topics.flatMap((status) => (status.kind === "waiting" ? [status.problem.message] : [])),
  };
}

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
    applied && failed && `revision ${failed.revision} was rejected: ${failed.reason}`,
    tasks.find(({ problems }) => problems.length > 0)?.problems[0]?.message,
    ...readinessNotes(view),
  ];
  const text = parts.filter((part) => part !== undefined).join("; ");
  return view.ip === "" ? text : `${view.ip}: ${text}`;
}
