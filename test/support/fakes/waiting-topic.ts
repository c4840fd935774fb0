import { problem } from "../../../conf/diagnostics/problems.ts";
import type { TopicStatus } from "../../../logagent/outputs/output.ts";

/** The status of a topic that accepts no records, with this message. */
export function waitingTopic(reason: string): Extract<TopicStatus, { kind: "waiting" }> {
  return {
    kind: "waiting",
    problem: problem("sink-failed", { topic: undefined, error: undefined, reason }),
    sinceMs: 0,
  };
}
