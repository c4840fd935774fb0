import { z } from "zod";
import { errorCode } from "../../../base/errors.ts";
import {
  type AgentStatus,
  STATUS_WORST_TASKS_MAX,
  type StatusTask,
} from "../../../conf/diagnostics/agent-status.ts";
import type { ReportedProblems } from "../../../conf/diagnostics/reported-problems.ts";
import type { ListSource } from "../../../conf/fleet/host-lists.ts";
import { mergedFor } from "../running-lists.ts";

/** One entry of the config that runs, with what the agent's status says of its task. */
export interface AgentTask extends Readonly<ReportedProblems> {
  /** Number of the entry, from 1; undefined: it is in the config no more, and its task is on its way out. */
  readonly entry: number | undefined;
  readonly path: string;
  readonly topic: string;
  /** Whose list has the entry. Absent: the agent's own, or nobody knows. */
  readonly group?: string;
  /** As the status has it. "well": it is not among the worst. "unknown": neither are others in trouble, for lack of room. */
  readonly state: string;
  /** Undefined: nobody tells. */
  readonly bytesBehind: number | undefined;
  readonly oldestUnackedAgeMs: number | undefined;
}

/** What the page needs of an entry; the rest of it is the agent's business. */
const entrySchema = z.object({ topic: z.string() });
export type ListedEntry = Pick<AgentTask, "path" | "topic" | "group">;

/** The entries that run, of these lists together; undefined for what no agent can run. */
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
    // Why is said by the agent that refused it.
    if (error instanceof z.ZodError || errorCode(error) === "EBADCONFIG") return undefined;
    throw error;
  }
}

/**
 * The tasks of an agent: those in trouble first, as its status has them, then the others by their number. `entries` is the list
 * that runs; undefined: nobody has it any more, and only the worst tasks are known.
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
  const isWell = status !== undefined && !isCut(status);
  const others = (entries ?? []).flatMap((listed, index): AgentTask[] => {
    if (seen.has(index + 1)) return [];
    const figures = isWell
      ? { state: "well", bytesBehind: 0, oldestUnackedAgeMs: undefined }
      : { state: "unknown", bytesBehind: undefined, oldestUnackedAgeMs: undefined };
    return [{ entry: index + 1, ...listed, ...figures, problems: [] }];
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

/** Whether there may be more tasks in trouble than the status names. */
function isCut({ worst, flags }: AgentStatus): boolean {
  return worst.length >= STATUS_WORST_TASKS_MAX || flags.includes("worst-truncated");
}
