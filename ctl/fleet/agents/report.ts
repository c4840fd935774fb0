import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { messagesOf, type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import { type HostLists, hostLists } from "../../../conf/fleet/host-lists.ts";
import { ALL, hostKeys, settingOfKey, switchKey, watermarkKey } from "../../../conf/fleet/keys.ts";
import { type Gap, readStoredWatermarks } from "../../../conf/fleet/watermark.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import { byKey, type KnownKeys } from "../fleet-keys.ts";
import {
  assignedLists,
  type ConfigOutcome,
  type FleetHost,
  followsGroups,
  listsOf,
  outcomeOf,
  readStatus,
} from "../hosts.ts";
import { STATUS_KEY } from "../key-names.ts";
import type { AgentTask } from "./agent-tasks.ts";
import {
  awaitedFinding,
  type Finding,
  finding,
  flagFinding,
  livenessFindings,
  lossProblem,
  refusal,
  statusFindings,
  worstFirst,
} from "./findings.ts";
import { groupProblems, type MissingListCheck, missingListCheck } from "./group-findings.ts";
import { withOpenLosses } from "./open-losses.ts";

/** The results of {@link listsOf} and {@link assignedLists} for a host. */
interface ListsOfHost {
  readonly wanted: HostLists;
  readonly assigned: HostLists;
}

/** `hasSettings`: the host has its own list or `groups` key. */
type ListsCache = (host: FleetHost, hasSettings: boolean) => ListsOfHost;

/** One agent's state, derived from its own keys and those of its groups. */
export interface AgentReport {
  readonly id: string;
  /**
   * - "alive": it holds its status key, or the machine with this address holds another identity's.
   * - "absent": it has a config but no status, or the watermark waits for it.
   * - "duplicate": it's running, but another agent holds the status key of its identity.
   */
  readonly state: "alive" | "absent" | "duplicate";
  /** From its agent.yaml and its `groups` key, without `all`. For an offline agent only the key is known. */
  readonly groups: readonly string[];
  /** The newest revision among the keys that apply to it. Undefined if there are none. */
  readonly configRevision: number | undefined;
  readonly configState: ConfigOutcome;
  /** Undefined if the agent is offline or its status is invalid. */
  readonly status: AgentStatus | undefined;
  /** Age of the status, subject to clock skew between this machine and the agent. Undefined if it has no timestamp. */
  readonly ageMs: number | undefined;
  /** All messages: a config refusal, flags, losses and task problems. Scripts depend on the order. */
  readonly problems: readonly string[];
  /** The classified problems, including liveness, most severe first. */
  readonly findings: readonly Finding[];
  /** Set only if the agent was requested by name. */
  readonly tasks?: readonly AgentTask[];
  /** Set like `tasks`. */
  readonly gaps?: readonly Gap[];
  /** Set if the running list is compacted or not permitted. `tasks` then has only the tasks in the status. */
  readonly list?: "gone" | "hidden";
}

/** Limit per identity, because an agent's login can write any number of such keys. */
const DUPLICATES_MAX = 100;

/** The keys of one identity. */
interface Folder {
  hasSettings: boolean;
  status: KeyValue | undefined;
  /** The `status/<instance id>` keys, written by agents that found the status key taken. */
  readonly duplicateKeys: KeyValue[];
}

/** One agent of an identity. `kv` is its status key. */
interface AgentKeys extends Pick<AgentReport, "id" | "state">, Readonly<Pick<Folder, "hasSettings">> {
  readonly kv: KeyValue | undefined;
}

interface Context {
  readonly fleet: KnownKeys;
  readonly lists: ListsCache;
  readonly missingList: MissingListCheck;
  readonly nowMs: number;
}

/**
 * Builds the reports from all keys under `prefix` ("/logagent"), sorted by identity. Ignores unrelated keys. `nowMs` is
 * wall clock time.
 */
export function fleetReport(prefix: string, kvs: readonly KeyValue[], nowMs: number): AgentReport[] {
  return joinedReports(identityReports({ prefix: prefix.replace(/\/+$/, ""), keys: byKey(kvs) }, { nowMs }));
}

export interface ReportOptions {
  readonly nowMs: number;
  readonly ids?: ReadonlySet<string>;
  /** Also report the hosts that the watermark waits for, although they have neither settings nor a status, and their own groups. */
  readonly listsAwaited?: boolean | undefined;
}

/** The reports for each identity that has a key, optionally limited to `ids`. */
export function identityReports(
  fleet: KnownKeys,
  { nowMs, ids, listsAwaited }: ReportOptions,
): Map<string, readonly AgentReport[]> {
  const start = `${fleet.prefix}/`;
  const folders = new Map<string, Folder>();
  for (const [key, kv] of fleet.keys) {
    const id = key.slice(start.length, key.indexOf("/", start.length));
    const kind = key.startsWith(start) && ids?.has(id) !== false ? kindOfKey(fleet.prefix, key) : undefined;
    if (kind === undefined) continue;
    const folder = folders.get(id) ?? { hasSettings: false, status: undefined, duplicateKeys: [] };
    folders.set(id, folder);
    if (kind === "status") folder.status = kv;
    else if (kind === "setting") folder.hasSettings = true;
    else if (folder.duplicateKeys.length < DUPLICATES_MAX) folder.duplicateKeys.push(kv);
  }
  const missingList = fleet.areGroupsHidden ? () => undefined : missingListCheck(fleet);
  const context = { fleet, nowMs, missingList, lists: listsCache(fleet) };
  const reports = new Map<string, readonly AgentReport[]>();
  for (const [id, folder] of folders) reports.set(id, folderReports(id, folder, context));
  for (const [key, kv] of listsAwaited ? fleet.keys : []) {
    const id = key.slice(start.length, key.indexOf("/", start.length));
    const [own, ...duplicates] = reports.get(id) ?? [];
    if (own?.state === "alive" || ids?.has(id) === false || key !== watermarkKey(hostKeys(fleet.prefix, id)))
      continue;
    const { state = "active", groups = [] } = readStoredWatermarks(kv.value) ?? {};
    if (state !== "active") continue;
    const awaited = awaitedReport(id, groups, fleet);
    reports.set(id, [own === undefined ? awaited : { ...own, groups: awaited.groups }, ...duplicates]);
  }
  return reports;
}

function awaitedReport(id: string, ownGroups: readonly string[], { prefix, keys }: KnownKeys): AgentReport {
  const { groups, revision } = hostLists({ ip: id, keys: hostKeys(prefix, id), groups: ownGroups }, keys);
  return {
    id,
    state: "absent",
    groups: groups.filter((group) => group !== ALL),
    configRevision: revision || undefined,
    configState: "unknown",
    status: undefined,
    ageMs: undefined,
    problems: [],
    findings: [awaitedFinding(id)],
  };
}

/** Flattens the result of {@link identityReports} into the order of {@link fleetReport}. */
export function joinedReports(reports: ReadonlyMap<string, readonly AgentReport[]>): AgentReport[] {
  return withNewAddresses([...reports.values()].flat()).sort(
    (a, b) => Number(a.id > b.id) - Number(a.id < b.id),
  );
}

/** A machine whose identity differs from its address is also listed under that address. */
function withNewAddresses(reports: AgentReport[]): AgentReport[] {
  if (!reports.some(({ status }) => status?.flags.some(isOfNewAddress))) return reports;
  const byId = Map.groupBy(reports, ({ id }) => id);
  for (const { status } of reports) {
    const flag = status?.flags.find(isOfNewAddress);
    if (flag === undefined || status?.address === undefined) continue;
    const id = status.address;
    const [known, ...duplicates] = byId.get(id) ?? [];
    const there: AgentReport = known ?? {
      id,
      state: "alive",
      groups: [],
      configRevision: undefined,
      configState: "none",
      status: undefined,
      ageMs: undefined,
      problems: [],
      findings: [],
    };
    const found = flagFinding(flag, status);
    // Critical: no agent runs this address's config, and starting one wouldn't help.
    const findings =
      there.state === "absent"
        ? [{ ...found, severity: "critical" as const }]
        : worstFirst([...there.findings, found]);
    byId.set(id, [{ ...there, problems: [...there.problems, found.problem], findings }, ...duplicates]);
  }
  return [...byId.values()].flat();
}

function isOfNewAddress(flag: string): boolean {
  return flag === "address-changed" || flag === "own-config-unused";
}

function kindOfKey(prefix: string, key: string): "setting" | "status" | "rival" | undefined {
  const names = key.slice(prefix.length + 1).split("/");
  const isOfStatus = names[0] !== "" && names[1] === STATUS_KEY;
  if (isOfStatus && names.length === 2) return "status";
  const setting = settingOfKey(prefix, key);
  if (setting !== undefined) return "ip" in setting && !setting.isStaged ? "setting" : undefined;
  return isOfStatus && names.length === 3 ? "rival" : undefined;
}

function folderReports(
  id: string,
  { hasSettings, status, duplicateKeys }: Folder,
  context: Context,
): AgentReport[] {
  const state = status === undefined ? "absent" : "alive";
  const own = agentReport({ id, hasSettings, kv: status, state }, context);
  const isContested = own.status?.flags.includes("identity-contested") === true;
  if (duplicateKeys.length === 0 && !isContested) return [own];
  const duplicates = duplicateKeys.map((kv) =>
    agentReport({ id, hasSettings, kv, state: "duplicate" }, context),
  );
  // If the holder hasn't noticed the duplicate, it may be that agent's dead predecessor, whose lease hasn't expired.
  const shared = duplicates
    .filter(({ status: other }) => isContested || other?.flags.includes("identity-awaited") !== true)
    .map(({ status: other }) => sharedIdentity(other));
  const problems = [...messagesOf(shared), ...own.problems];
  // The duplicates' keys are newer and more detailed than the holder's flag.
  const others = own.findings.filter(({ code }) => code !== "identity-contested");
  const findings = worstFirst([...shared.map(finding), ...others]);
  return [{ ...own, problems, findings }, ...duplicates];
}

function sharedIdentity(other: AgentStatus | undefined): Problem {
  return problem("identity-duplicate", { host: other?.instance?.host, pid: other?.instance?.pid });
}

function agentReport(
  { id, hasSettings, kv, state }: AgentKeys,
  { fleet, lists, missingList, nowMs }: Context,
): AgentReport {
  const read = kv && readStatus(kv);
  const status = read === undefined || "unreadable" in read ? undefined : read;
  const host = { ip: id, status };
  const { wanted, assigned } = lists(host, hasSettings);
  const groups = assigned.groups.filter((group) => group !== ALL);
  const { configRevision, configState } =
    fleet.areGroupsHidden && status?.groups !== undefined
      ? reportedConfig(status, wanted)
      : { configRevision: wanted.revision || undefined, configState: outcomeOf(host, wanted) };
  const ageMs = status?.asOf === undefined ? undefined : Math.max(0, nowMs - Date.parse(status.asOf));
  const unreadable =
    read !== undefined && "unreadable" in read
      ? [problem("status-unreadable", { reason: read.unreadable })]
      : [];
  const further = [...unreadable, ...groupProblems({ status, assigned }, missingList)];
  const open = status === undefined || isQuiet(status) ? undefined : withOpenLosses(status, fleet, id);
  const findings = worstFirst([
    ...livenessFindings({ state, ageMs, hasGroupsKey: wanted.membership !== undefined }),
    ...(open ? statusFindings(open) : []),
    ...further.map(finding),
  ]);
  const problems = [...(open ? problemsOf(open) : []), ...messagesOf(further)];
  return { id, state, groups, configRevision, configState, status, ageMs, problems, findings };
}

/** Without access to the group lists there's no digest to compare. Trusts the status unless an `own` key is newer. */
function reportedConfig(
  { config: { applied, failed, sources } }: AgentStatus,
  own: HostLists,
): Pick<AgentReport, "configRevision" | "configState"> {
  if (own.revision === 0 && sources === undefined && failed === undefined)
    return { configRevision: undefined, configState: "none" };
  const reported = failed?.revision ?? applied;
  if (reported < own.revision) return { configRevision: own.revision, configState: "waiting" };
  return { configRevision: reported, configState: failed === undefined ? "applied" : "refused" };
}

/** Fast path: most statuses contain nothing that could produce a finding. */
function isQuiet({ config, flags, losses, worst }: AgentStatus): boolean {
  return !(config.failed || config.warnings?.length || flags.length || losses?.length || worst.length);
}

function problemsOf(status: AgentStatus): string[] {
  const { failed, warnings = [] } = status.config;
  return [
    ...(failed === undefined ? [] : [refusal(failed)]),
    ...status.flags,
    ...(status.losses ?? []).slice(0, 1).map((loss) => lossProblem(loss).message),
    ...status.worst.flatMap((task) => task.problems.map((message) => `${task.path}: ${message}`)),
    ...status.worst
      .filter((task) => task.state === "waiting for file" && task.problems.length === 0)
      .map((task) => `${task.path}: waiting for file`),
    ...warnings,
  ];
}

/**
 * Memoizes hosts' lists for one snapshot of the keys. Outside a rollout, hosts without their own settings differ only
 * by the groups in their agent.yaml, so the lists are computed once per combination of groups.
 */
function listsCache(fleet: KnownKeys): ListsCache {
  const isInRollout = fleet.keys.has(switchKey(fleet.prefix));
  const byGroups = new Map<string, ListsOfHost>();
  return (host, hasSettings) => {
    if (hasSettings || isInRollout || !followsGroups(host)) return listsOfHost(host, fleet);
    const groups = JSON.stringify(host.status?.groups ?? []);
    const lists = byGroups.get(groups) ?? listsOfHost(host, fleet);
    byGroups.set(groups, lists);
    return lists;
  };
}

function listsOfHost(host: FleetHost, fleet: KnownKeys): ListsOfHost {
  const wanted = listsOf(host, fleet);
  return { wanted, assigned: followsGroups(host) ? wanted : assignedLists(host, fleet) };
}
