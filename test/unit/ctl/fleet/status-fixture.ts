import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import type { KeyValue } from "../../../../store/client/types.ts";

/** Five seconds after the `asOf` time of {@link statusOf}. */
export const NOW_MS = Date.UTC(2026, 0, 2, 3, 5, 10);

/** The status of a healthy agent that runs revision 7, with overrides. */
export function statusOf(more: Partial<AgentStatus> = {}): AgentStatus {
  return {
    version: "1.2.3",
    ip: "10.0.0.1",
    instance: { id: "a1", host: "web-1", pid: 77 },
    startedAt: "2026-01-02T03:04:05.000Z",
    asOf: "2026-01-02T03:05:05.000Z",
    config: { applied: 7 },
    totals: {
      tasks: 2,
      files: 3,
      bytesRead: 500,
      bytesAcked: 400,
      linesAcked: 4,
      bytesBehind: 0,
      bytesLost: 0,
      oldestUnackedAgeMs: 0,
    },
    worst: [],
    knownFields: ["path", "topic"],
    flags: [],
    ...more,
  };
}

/** A key-value pair as the store returns it. A non-string value is encoded as JSON. */
export function keyValue(key: string, value: unknown, modRevision: number): KeyValue {
  return {
    key: Buffer.from(key),
    value: Buffer.from(typeof value === "string" ? value : JSON.stringify(value)),
    createRevision: 1,
    modRevision,
    version: 1,
    lease: 0n,
  };
}
