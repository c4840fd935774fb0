import { z } from "zod";
import { errorCode } from "../../../base/errors.ts";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import {
  type AgentStatus,
  STATUS_WORST_TASKS_MAX,
  type StatusTask,
} from "../../../conf/diagnostics/agent-status.ts";
import type { ReportedProblems } from "../../../conf/diagnostics/reported-problems.ts";
import type { ListSource } from "../../../conf/fleet/host-lists.ts";
import { mergedFor } from "../running-lists.ts";

/** An entry of the running config, joined with its task's status. */
export interface AgentTask extends Readonly<ReportedProblems> {
  /** 1-based. Undefined if the entry was removed and its task is still stopping. */
  readonly entry: number | undefined;
  readonly path: string;
  readonly topic: string;
  /** The group whose list has the entry. Absent for the host's own list, or if unknown. */
  readonly group?: string;
  /** The reported state. A task that the status omits is "well", or "unknown" if it may have a problem or not run. */
  readonly state: string;
  /** Undefined if not reported. */
  readonly bytesBehind: number | undefined;
  readonly oldestUnackedAgeMs: number | undefined;
}

/** Only the fields that are displayed. The agent validates the rest. */
const entrySchema = z.object({ topic: z.string() });
export type ListedEntry = Pick<AgentTask, "path" | "topic" | "group">;

/** The active entries after merging these lists. Undefined if the lists are invalid. */
export function listedEntries(
  status: AgentStatus | undefined,
  lists: readonly ListSource[],
): readonly ListedEntry[] | undefined {
  try {
    return mergedFor(status, lists).entries.map(({ path, written, group }) => ({
      path: z.string().parse(path),
      ...entrySchema.parse(written),
      ...(group !== undefined && { group }),
    }));
  } catch (error) {
    // The agent's status reports the reason.
    if (error instanceof z.ZodError || errorCode(error) === "EBADCONFIG") return undefined;
    throw error;
  }
}

/**
 * Lists an agent's tasks: the unhealthy ones in status order, then the others by entry number. `entries` is the running
 * list. If it's no longer available, only the tasks in the status are returned.
 */
export function agentTasks(
  status: AgentStatus | undefined,
  entries: readonly ListedEntry[] | undefined,
): AgentTask[] {
  const worst = status?.worst ?? [];
  const numbers = new Map(entries?.map(({ path }, index) => [path, index + 1]));
  const named = worst.map((task) => {
    const entry = task.entry ?? numbers.get(task.path);
    const group = entry === undefined ? undefined : entries?.[entry - 1]?.group;
    return { ...fromStatus(task, entry), ...(group !== undefined && { group }) };
  });
  const seen = new Set(named.map(({ entry }) => entry));
  const isHealthy = status !== undefined && !isTruncated(status);
  const others = (entries ?? []).flatMap((listed, index): AgentTask[] => {
    if (seen.has(index + 1)) return [];
    const stats =
      isHealthy && isSupported(listed, status)
        ? { state: "well", bytesBehind: 0, oldestUnackedAgeMs: undefined }
        : { state: "unknown", bytesBehind: undefined, oldestUnackedAgeMs: undefined };
    return [{ entry: index + 1, ...listed, ...stats, problems: [] }];
  });
  return [...named, ...others];
}

function fromStatus(task: StatusTask, entry: number | undefined): AgentTask {
  const { path, topic, state, bytesBehind, oldestUnackedAgeMs, problems, problemDetails } = task;
  return {
    entry,
    path,
    topic,
    state,
    bytesBehind,
    oldestUnackedAgeMs,
    problems,
    ...(problemDetails && { problemDetails }),
  };
}

/** After a downgrade, an agent runs its last good config without the kinds of input that it doesn't know. */
function isSupported({ path }: ListedEntry, { knownFields }: AgentStatus): boolean {
  return !isDerivedPath(path) || knownFields.some((field) => path.startsWith(`${field}:`));
}

/** Whether the status may omit some unhealthy tasks. */
function isTruncated({ worst, flags }: AgentStatus): boolean {
  return worst.length >= STATUS_WORST_TASKS_MAX || flags.includes("worst-truncated");
}
