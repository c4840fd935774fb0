import { readTailQuery } from "../../../conf/fleet/tail-query.ts";
import { isTasksQuery } from "../../../conf/fleet/tasks-query.ts";
import type { InputTask } from "../../inputs/task.ts";
import type { Sink } from "../../outputs/output.ts";
import type { CheckpointStore } from "../../state/checkpoints/checkpoint-store.ts";
import type { LiveTailDeps } from "./live-tail.ts";
import { type MatchDeps, matchFiles } from "./match-files.ts";
import type { QueryResponse } from "./responder.ts";
import { tasksResponse } from "./task-stats.ts";

export interface QueryDeps extends MatchDeps, Omit<LiveTailDeps, "hasTask"> {
  readonly supervisor: { readonly tasks: readonly Omit<InputTask, "stop" | "catchUp">[] };
  readonly sink: Pick<Sink, "topic">;
  readonly checkpoints: Pick<CheckpointStore, "hadUncleanShutdown">;
}

/** Dispatches a query by its kind. Returns undefined for an unknown query. */
export async function handleQuery(query: Uint8Array, deps: QueryDeps): Promise<QueryResponse | undefined> {
  const { supervisor, sink, checkpoints, clock } = deps;
  if (isTasksQuery(query)) {
    const response = tasksResponse(supervisor.tasks, { sink, atMs: clock.monotonicMs() });
    return JSON.stringify({
      ...response,
      ...(checkpoints.hadUncleanShutdown && { followsUncleanStop: true }),
    });
  }
  const tail = readTailQuery(query);
  if (tail === undefined) return await matchFiles(query, deps);
  const { handleTailQuery } = await import("./live-tail.ts");
  const hasTask = (path: string) => supervisor.tasks.some(({ entry }) => entry.path === path);
  return handleTailQuery(tail, { ...deps, hasTask });
}
