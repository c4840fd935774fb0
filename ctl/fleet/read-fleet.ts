import { isIP } from "node:net";
import type { StoreClient } from "../../store/client/client.ts";
import { ClientError } from "../../store/client/client-error.ts";
import type { KeyValue } from "../../store/client/types.ts";
import { configKeyOf } from "./agent-key.ts";
import { agentTasks, type ListedEntry, listedEntries } from "./agent-tasks.ts";
import { readFolder } from "./fleet-keys.ts";
import { type AgentReport, fleetReport } from "./report.ts";

export interface FleetSource {
  readonly client: Pick<StoreClient, "range" | "get">;
  /** Under which the agents' keys are, without a slash at its end. */
  readonly prefix: string;
  readonly nowMs: number;
  readonly signal: AbortSignal;
}

/** Every agent of the fleet. */
export async function readFleet(source: FleetSource): Promise<readonly AgentReport[]> {
  return fleetReport(source.prefix, (await readFolder(source, `${source.prefix}/`)).kvs, source.nowMs);
}

/** The agent of that identity with its tasks, and those that claim to be it; none: there is no key of it. */
export async function readAgent(source: FleetSource, id: string): Promise<readonly AgentReport[]> {
  const { kvs } = await readFolder(source, `${source.prefix}/${id}/`);
  const own = fleetReport(source.prefix, kvs, source.nowMs);
  // The machine with this address may go by another identity.
  const isSettled = isIP(id) === 0 || own.some(({ status }) => status !== undefined);
  const reports = (isSettled ? own : await readFleet(source)).filter((report) => report.id === id);
  const key = configKeyOf(source.prefix, id);
  const newest = kvs.find((kv) => kv.key.toString("utf8") === key);
  const lists = reports.map((report) => runningEntries(source, { key, newest, report }));
  const running = await Promise.all(lists);
  return reports.map((report, index) => {
    const entries = running[index];
    return { ...report, tasks: agentTasks(report.status, entries), isListGone: entries === undefined };
  });
}

/** The list that the agent runs, which is not the newest one when that was refused. */
async function runningEntries(
  { client, signal }: FleetSource,
  config: { readonly key: string; readonly newest: KeyValue | undefined; readonly report: AgentReport },
): Promise<readonly ListedEntry[] | undefined> {
  const { key, newest, report } = config;
  const revision = report.status?.config.applied ?? newest?.modRevision ?? 0;
  if (revision === 0) return [];
  if (revision === newest?.modRevision) return listedEntries(newest.value);
  try {
    const { kv } = await client.get(key, { revision, signal });
    return kv === undefined ? [] : listedEntries(kv.value);
  } catch (error) {
    // Compacted; or the store has lost its history, and the agent has not.
    if (error instanceof ClientError && ["Compacted", "FutureRev"].includes(error.code)) return undefined;
    throw error;
  }
}
