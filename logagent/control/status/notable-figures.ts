import type { AgentStatus, StatusTask } from "../../../conf/diagnostics/agent-status.ts";

/** An agent that keeps up still has the lines of a moment under way. */
const USUAL = { bytesBehind: 256 * 1024, oldestUnackedAgeMs: 2_000 } as const;

/** The figures of a status that a person or a gate acts on, as one text. It stays the same while the agent just ships its lines. */
export function notableFigures({ totals, worst, losses }: AgentStatus): string {
  const { tasks, bytesLost, lossesUnknown, sinkErrors } = totals;
  const lag = isBehind(totals) && [totals.bytesBehind, totals.oldestUnackedAgeMs];
  const troubled = worst.filter(
    (task) => task.problems.length > 0 || task.state === "waiting for file" || isBehind(task),
  );
  return JSON.stringify([tasks, bytesLost, lossesUnknown, sinkErrors, lag, troubled, losses]);
}

function isBehind({ bytesBehind, oldestUnackedAgeMs = 0 }: Pick<StatusTask, keyof typeof USUAL>): boolean {
  return bytesBehind > USUAL.bytesBehind || oldestUnackedAgeMs > USUAL.oldestUnackedAgeMs;
}
