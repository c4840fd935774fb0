import type { AgentView } from "../../../../../logagent/control/status/agent-view.ts";
import type { ConfigState } from "../../../../../logagent/control/status/config-state.ts";
import { type AgentMetrics, createMetrics } from "../../../../../logagent/control/status/metrics.ts";
import { SinkStats } from "../../../../../logagent/control/status/sink-stats.ts";
import { NO_COUNTS, type TaskStatus } from "../../../../../logagent/inputs/task.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

/** The status of an idle task, with overrides. */
export function taskStatus(fields: Partial<TaskStatus> = {}): TaskStatus {
  const { topic = "t" } = fields;
  return {
    path: "/var/log/a.log",
    topic,
    topics: [topic],
    state: "running",
    problems: [],
    files: 1,
    bytesRead: 0,
    bytesAcked: 0,
    linesAcked: 0,
    bytesLost: 0,
    lossesUnknown: 0,
    copyTruncations: 0,
    bytesBehind: 0,
    oldestUnackedAgeMs: 0,
    openFiles: 1,
    closedFiles: 0,
    waitingFiles: 0,
    heldDeletedBytes: 0,
    linesRejected: 0,
    linesCut: 0,
    linesTruncated: 0,
    bytesTruncated: 0,
    linesDropped: 0,
    linesSampled: 0,
    linesSkipped: 0,
    bytesWithheld: 0,
    parseFailures: 0,
    recordsEmitted: 0,
    ...fields,
  };
}

export const APPLIED: ConfigState = {
  applied: { revision: 7, entries: 1, origin: "store" },
  failed: undefined,
  storeIsOlder: false,
  saveFailure: undefined,
};

/** The view of a healthy agent, with overrides. */
export function agentView(fields: Partial<AgentView> = {}): AgentView {
  return {
    version: "1.2.3",
    ip: "10.0.0.1",
    instance: { id: "00000000000000a1", host: "web-1", pid: 77 },
    startedAtMs: Date.UTC(2030, 0, 1),
    nowMs: () => Date.UTC(2030, 0, 2),
    config: () => APPLIED,
    listRules: () => ({ allow: ["/var/log/**"], variables: new Map([["hostname", "web-1"]]) }),
    tasks: () => [],
    topic: () => ({ kind: "ready", warnings: [] }),
    sinkErrors: () => 0,
    checkpointFailure: () => undefined,
    hasLostCheckpoints: false,
    ledger: { gaps: [], isOpen: () => true },
    newestLosses: () => [],
    recentBytesLost: () => 0,
    skippedLinesLost: () => 0,
    inotifyOverflows: () => 0,
    countsWithoutTask: () => NO_COUNTS,
    inFlight: () => ({ inFlightBytes: 0, heldBytes: 0, limitBytes: 64 }),
    namespaces: () => [],
    memory: () => undefined,
    hasIdentityConflict: () => false,
    conditions: () => [],
    ...fields,
  };
}

export function metricsOf(
  view: AgentView,
  sinkError?: { readonly topic: string; readonly code: string },
): AgentMetrics {
  const stats = new SinkStats(new ManualClock());
  if (sinkError !== undefined) stats.observerOf("default").onError(sinkError);
  return createMetrics(view, stats);
}
