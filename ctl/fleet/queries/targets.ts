/** The flags with which `replay` and `verify` select hosts and lines. */
import { type Command, InvalidArgumentError } from "commander";
import { errorMessage } from "../../../base/errors.ts";
import { compileGlob } from "../../../base/patterns/glob.ts";
import { printable } from "../../../base/text/printable.ts";
import { DEFAULT_SINK } from "../../../conf/collect/sink-names.ts";
import {
  HISTORY_FEATURE,
  HISTORY_TOPICS_FEATURE,
  WATERMARK_FEATURE,
} from "../../../conf/diagnostics/agent-status.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import type { Selection } from "../../../conf/fleet/replay.ts";
import { splitList } from "../../../conf/schema/coerce.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import { addPrefixOption } from "../../cli/flags.ts";
import { CommandFailed, UsageError } from "../../errors.ts";
import { byName } from "../../format/text.ts";
import { groupHint } from "../agents/group-findings.ts";
import { type FleetSource, readFleet } from "../agents/read-fleet.ts";
import { type AgentReport, fleetReport } from "../agents/report.ts";
import { isInGroup } from "../agents/selection.ts";
import { inBatches, unguarded } from "../batches.ts";
import { statusKeyOf } from "../key-names.ts";
import { timeRangeOf } from "./time-range.ts";

export interface TargetFlags {
  readonly prefix: string;
  readonly group?: readonly string[];
  readonly host?: readonly string[];
  readonly path?: string;
  readonly since?: string;
  readonly until?: string;
  readonly sink: string;
}

export interface Target {
  readonly agent: string;
  readonly state: "online" | "offline" | "too old";
  /** See {@link HISTORY_TOPICS_FEATURE}. */
  readonly knowsTopics: boolean;
  readonly hasWatermarks?: true;
}

type Source = FleetSource & { readonly client: Pick<StoreClient, "txn"> };

/** Why a host can't be asked, as a clause. */
export const UNAVAILABLE = {
  offline: "its agent is offline",
  "too old": "its agent is too old: upgrade it",
} as const;

export function addTargetOptions(command: Command): Command {
  return addPrefixOption(command)
    .option("--group <names>", "select the hosts of these groups; all selects every host", namesOption)
    .option("--host <agent-ids>", "select these hosts", namesOption)
    .option(
      "--path <glob>",
      "only the logs at these paths, including files named like their rotated files, such as app.log.1 and app.1.log; a symlinked directory may be given by its real path (default: all)",
      globOption,
    )
    .option(
      "--since <time>",
      'start of the range: a local time such as 09:00 or "2026-03-01 09:00", RFC 3339, or an age such as 2h',
    )
    .option("--until <time>", "end of the range, exclusive (default: now)")
    .option("--sink <name>", "the agents' sink, if they have several", DEFAULT_SINK);
}

/** Throws UsageError. */
export function selectionOf({ since, until, path, sink }: TargetFlags, nowMs: number): Selection {
  if (since === undefined) throw new UsageError("--since is required, for example --since 2h");
  return { sink, path, ...timeRangeOf({ since, until }, nowMs) };
}

export interface Targets {
  /** By name. A named host without keys counts as offline. */
  readonly targets: readonly Target[];
  /** Only an agent's status has the groups in its `agent.yaml`, so any offline host may be in a selected group. */
  readonly mayBeMember: (agent: string) => boolean;
  /** The online hosts that have rejected their newest config. */
  readonly rejecting: ReadonlySet<string>;
  /** A group is selected by reading the statuses of the whole fleet. */
  readonly statusesRead: number;
}

/** An agent without `feature` is too old. Throws UsageError, or CommandFailed for a group without hosts. */
export async function readTargets(
  store: Omit<Source, "nowMs">,
  { group: groups = [], host: hosts = [] }: Pick<TargetFlags, "group" | "host">,
  feature = HISTORY_FEATURE,
): Promise<Targets> {
  if (groups.length + hosts.length === 0)
    throw new UsageError("select hosts with --group or --host, or use --group all");
  const source = { ...store, nowMs: Date.now() };
  const reports = groups.length > 0 ? await readFleet(source) : await readStatuses(source, hosts);
  const byId = Map.groupBy(reports, ({ id }) => id);
  const ids = new Set(hosts);
  for (const group of groups) {
    const members = reports.filter((report) => isInGroup(report, group) && !isFormerAddress(report));
    const known = members.length > 0 ? [] : [...new Set(reports.flatMap((report) => report.groups))];
    if (members.length === 0)
      throw new CommandFailed(printable(`no agent is in group ${group}${groupHint(group, known)}`));
    for (const { id } of members) ids.add(id);
  }
  const addresses = new Set(reports.flatMap(({ status }) => status?.address ?? []));
  const isOffline = (agent: string) =>
    stateOf(byId.get(agent) ?? [], feature).state === "offline" && !addresses.has(agent);
  return {
    targets: [...ids].sort(byName).map((agent) => ({ agent, ...stateOf(byId.get(agent) ?? [], feature) })),
    mayBeMember: (agent) => groups.length > 0 && !ids.has(agent) && isOffline(agent),
    rejecting: new Set(
      reports.flatMap(({ id, state, status }) => (state === "alive" && status?.config.failed ? id : [])),
    ),
    statusesRead: reports.length,
  };
}

/** Reads only the status keys, because an agent's own login may not read its whole folder. */
async function readStatuses(
  { client, prefix, nowMs, signal }: Source,
  hosts: readonly string[],
): Promise<readonly AgentReport[]> {
  const reads = hosts.map((id) => unguarded({ kind: "range", key: statusKeyOf(hostKeys(prefix, id).list) }));
  const kvs: KeyValue[] = [];
  try {
    for (const { success } of inBatches(reads))
      for (const response of (await client.txn({ success }, { signal })).responses)
        if (response.kind === "range") kvs.push(...response.kvs);
  } catch (error) {
    if (!isDenied(error)) throw error;
    throw new CommandFailed(
      `permission denied: --host requires read permission on ${prefix}/<agent-id>/status`,
    );
  }
  return fleetReport(prefix, kvs, nowMs);
}

function stateOf(reports: readonly AgentReport[], needed: string): Omit<Target, "agent"> {
  const status = reports.find(({ state }) => state === "alive")?.status;
  const has = (feature: string) => status?.features?.includes(feature) === true;
  const state = status === undefined ? "offline" : has(needed) ? "online" : "too old";
  return {
    state,
    knowsTopics: has(HISTORY_TOPICS_FEATURE),
    ...(has(WATERMARK_FEATURE) && { hasWatermarks: true }),
  };
}

/** A machine that runs under another ID has a second row for its address. */
function isFormerAddress({ status, configState }: AgentReport): boolean {
  return status === undefined && configState === "none";
}

export function namesOption(text: string, earlier: readonly string[] = []): readonly string[] {
  const names = splitList(text);
  if (names.length === 0 || names.some((name) => name.includes("/")))
    throw new InvalidArgumentError("expected names without slashes, separated by commas");
  return [...earlier, ...names];
}

function globOption(text: string, earlier: string | undefined): string {
  if (earlier !== undefined)
    throw new InvalidArgumentError("expected one glob: use braces for several, as in /var/log/{a,b}.log");
  if (!text.startsWith("/")) throw new InvalidArgumentError("expected an absolute path or glob");
  try {
    compileGlob(text);
  } catch (error) {
    throw new InvalidArgumentError(errorMessage(error));
  }
  return text;
}
