import type { AgentStatus, StatusTask } from "../../../conf/diagnostics/agent-status.ts";

/** Even an agent that keeps up has this much in flight. */
const NORMAL_LAG = { bytesBehind: 256 * 1024, oldestUnackedAgeMs: 2_000 } as const;

/** Serializes the stats that an operator or a gate acts on. The result is constant while the agent ships normally. */
export function notableStats({ totals, worst, losses }: AgentStatus): string {
  const { tasks, bytesLost, lossesUnknown, sinkErrors } = totals;
  const lag = isBehind(totals) && [totals.bytesBehind, totals.oldestUnackedAgeMs];
  const unhealthy = worst.filter(
    (task) => task.problems.length > 0 || task.state === "waiting for file" || isBehind(task),
  );
  return JSON.stringify([tasks, bytesLost, lossesUnknown, sinkErrors, lag, unhealthy, losses]);
}

function isBehind({
  bytesBehind,
  oldestUnackedAgeMs = 0,
}: Pick<StatusTask, keyof typeof NORMAL_LAG>): boolean {
  return bytesBehind > NORMAL_LAG.bytesBehind || oldestUnackedAgeMs > NORMAL_LAG.oldestUnackedAgeMs;
}
