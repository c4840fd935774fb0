import { counted } from "../../../base/text/format.ts";
import { mayHideLines, type Problem, type ProblemCode } from "../../../conf/diagnostics/problems.ts";
import type { TaskStatus } from "../../inputs/task.ts";

/** These delay no line. If an unknown pod's lines do wait, the task also has `waiting-for-metadata`. */
const WARNINGS: readonly ProblemCode[] = [
  "entries-overlap",
  "pod-hint-ignored",
  "invalid-pod-hint",
  "pod-not-found",
];

/** What holds back a task's watermark. Undefined if its status shows no cause. */
export function whyBehind(
  status: Pick<TaskStatus, "state" | "problems" | "heldBy" | "bytesBehind">,
): string | undefined {
  const { state, heldBy, bytesBehind } = status;
  const problems = status.problems.filter(({ code }) => !WARNINGS.includes(code));
  const blocking = state === "waiting" ? problems[0] : problems.find(mayHideLines);
  if (blocking?.code === "waiting-for-metadata") return whyNoMetadata(blocking, problems);
  if (blocking !== undefined) return blocking.message;
  if (heldBy !== undefined)
    return `the rate limit of ${heldBy.limit} holds back ${counted(bytesBehind, "byte")}`;
  return problems[0]?.message;
}

function whyNoMetadata(
  { params, message }: Problem<"waiting-for-metadata">,
  problems: readonly Problem[],
): string {
  // During an outage every new pod is unknown, and shipping one could send the lines of an excluded pod.
  const outage = problems.find(({ code }) => code === "kubernetes-unavailable");
  if (outage !== undefined) return `lines wait for pod metadata. ${outage.message}`;
  if (params.pod === undefined) return message;
  return `lines wait for the metadata of an unknown pod. If the pod is deleted, add "${params.pod}" to the entry's kubernetes.shipUnknown or kubernetes.discardUnknown`;
}
