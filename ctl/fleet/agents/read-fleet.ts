import { isIP } from "node:net";
import { printable } from "../../../base/text/printable.ts";
import { groupsFolder } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import { byKey, type FleetStore, readFleetKeys, readFolder } from "../fleet-keys.ts";
import { listsOf, readStatusesAhead } from "../hosts.ts";
import { hostHint, namesOf } from "../known-names.ts";
import { type RunningLists, readRunningLists } from "../running-lists.ts";
import { agentTasks, listedEntries } from "./agent-tasks.ts";
import { type AgentReport, fleetReport, identityReports } from "./report.ts";

export interface FleetSource {
  readonly client: Pick<StoreClient, "range" | "get">;
  /** Under which the agents' keys are, without a slash at its end. */
  readonly prefix: string;
  readonly nowMs: number;
  readonly signal: AbortSignal;
}

/** Every agent of the fleet. */
export async function readFleet(source: FleetSource): Promise<readonly AgentReport[]> {
  const { kvs } = await readFolder(source, `${source.prefix}/`, readStatusesAhead);
  return fleetReport(source.prefix, kvs, source.nowMs);
}

/** The agent of that identity with its tasks, and those that claim to be it; none: there is no key of it. */
export async function readAgent(source: FleetSource, id: string): Promise<readonly AgentReport[]> {
  const { fleet, reports } = await readIdentity(source, id);
  return await Promise.all(
    reports.map(async (report) => {
      const { status } = report;
      const running: RunningLists =
        status === undefined
          ? { kind: "known", lists: report.configRevision ? listsOf({ ip: id, status }, fleet).lists : [] }
          : await readRunningLists(source, { host: { ip: id, status }, fleet });
      const entries = running.kind === "known" ? listedEntries(status, running.lists) : undefined;
      const missing = running.kind === "hidden" ? "hidden" : "gone";
      return {
        ...report,
        tasks: agentTasks(status, entries),
        ...(entries === undefined && { list: missing }),
      };
    }),
  );
}

/** The same without tasks, and the keys that count for that identity. */
export async function readIdentity(
  source: FleetSource,
  id: string,
): Promise<{ readonly fleet: KnownKeys; readonly reports: readonly AgentReport[] }> {
  const fleet = await readHostKeys(source, id);
  const own = identityReports(fleet, { nowMs: source.nowMs, ids: new Set([id]) }).get(id) ?? [];
  // The machine with this address may go by another identity.
  const isSettled = isIP(id) === 0 || own.some(({ status }) => status !== undefined);
  const all = isSettled ? undefined : await unlessDenied(readFleet(source));
  return { fleet, reports: all?.filter((report) => report.id === id) ?? own };
}

/** The folder of one host, and that of the groups if this login may read it. */
export async function readHostKeys(store: FleetStore, id: string): Promise<KnownKeys> {
  const { prefix } = store;
  const own = await readFolder(store, `${prefix}/${id}/`);
  // After the status: it never tells of keys that are newer than these.
  const groups = await unlessDenied(readFolder(store, groupsFolder(prefix)));
  return { prefix, keys: byKey([...own.kvs, ...(groups?.kvs ?? [])]), areGroupsHidden: groups === undefined };
}

export function noSuchAgent({
  prefix,
  ip,
  hint = "",
}: {
  readonly prefix: string;
  readonly ip: string;
  readonly hint?: string | undefined;
}): CommandFailed {
  return new CommandFailed(
    printable(`no agent ${ip} under ${prefix}/: it has neither a config nor a status${hint}`),
  );
}

/** The same, with what the rest of the fleet tells of that name. */
export async function unknownAgent(store: FleetStore, ip: string): Promise<CommandFailed> {
  const fleet = await unlessDenied(readFleetKeys(store));
  return noSuchAgent({ prefix: store.prefix, ip, hint: fleet && hostHint(ip, namesOf(fleet)) });
}

export async function unlessDenied<Result>(reading: Promise<Result>): Promise<Result | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (isDenied(error)) return undefined;
    throw error;
  }
}
