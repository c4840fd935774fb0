import { isIP } from "node:net";
import { printable } from "../../../base/text/printable.ts";
import { groupsFolder } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import { byKey, type FleetStore, type KnownKeys, readFleetKeys, readFolder } from "../fleet-keys.ts";
import { listsOf, readStatusesAhead } from "../hosts.ts";
import { hostHint, namesOf } from "../known-names.ts";
import { type RunningLists, readRunningLists } from "../running-lists.ts";
import { agentTasks, listedEntries } from "./agent-tasks.ts";
import { storedGaps } from "./open-losses.ts";
import { type AgentReport, identityReports, joinedReports, type ReportOptions } from "./report.ts";

export interface FleetSource extends Pick<ReportOptions, "listsAwaited"> {
  readonly client: Pick<StoreClient, "range" | "get">;
  /** The fleet's key prefix, without a trailing slash. */
  readonly prefix: string;
  readonly nowMs: number;
  readonly signal: AbortSignal;
}

export async function readFleet(source: FleetSource): Promise<readonly AgentReport[]> {
  const { kvs } = await readFolder(source, `${source.prefix}/`, readStatusesAhead);
  return joinedReports(identityReports({ prefix: source.prefix, keys: byKey(kvs) }, source));
}

/** Reads the agent with this identity and any duplicates, with their tasks. Empty if the identity has no keys. */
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
        gaps: storedGaps(fleet, id),
        tasks: agentTasks(status, entries),
        ...(entries === undefined && { list: missing }),
      };
    }),
  );
}

/** Like {@link readAgent} without the tasks. Also returns the keys that apply to the identity. */
export async function readIdentity(
  source: FleetSource,
  id: string,
): Promise<{ readonly fleet: KnownKeys; readonly reports: readonly AgentReport[] }> {
  const fleet = await readHostKeys(source, id);
  const own = identityReports(fleet, { ...source, ids: new Set([id]) }).get(id) ?? [];
  // The machine with this address may use another identity.
  const isSettled = isIP(id) === 0 || own.some(({ status }) => status !== undefined);
  const all = isSettled ? undefined : await unlessDenied(readFleet(source));
  return { fleet, reports: all?.filter((report) => report.id === id) ?? own };
}

/** Reads one host's keys, and the groups' keys if the user has permission. */
export async function readHostKeys(store: FleetStore, id: string): Promise<KnownKeys> {
  const { prefix } = store;
  const own = await readFolder(store, `${prefix}/${id}/`);
  // Read after the status, so that the status never refers to newer group keys than these.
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
    printable(`no agent ${ip} under ${prefix}/: it has no collect config and no status${hint}`),
  );
}

/** Like {@link noSuchAgent}, with a hint from the names in the fleet. */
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
