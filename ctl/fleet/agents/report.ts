import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { messagesOf, type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import type { HostLists } from "../../../conf/fleet/host-lists.ts";
import { ALL, settingOfKey } from "../../../conf/fleet/keys.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import { byKey } from "../fleet-keys.ts";
import { type ConfigOutcome, outcomeOf, readStatus } from "../hosts.ts";
import { STATUS_KEY } from "../key-names.ts";
import { type SharedLists, sharedLists } from "../lists-cache.ts";
import type { AgentTask } from "./agent-tasks.ts";
import {
  type Finding,
  finding,
  flagFinding,
  lifeFindings,
  lossProblem,
  refusal,
  statusFindings,
  worstFirst,
} from "./findings.ts";
import { groupProblems, type ListlessGroups, listlessGroups } from "./group-findings.ts";

/** One agent of the fleet, put together from its keys and those of its groups. */
export interface AgentReport {
  readonly id: string;
  /**
   * "alive": it holds its status key by a lease, or the machine with this address holds another one.
   * "absent": there is a config for it, and no status. "duplicate": it is
   * alive under an identity whose status key another agent holds.
   */
  readonly state: "alive" | "absent" | "duplicate";
  /** Those that its file and its key name, without `all`. Of an absent agent only the latter are known. */
  readonly groups: readonly string[];
  /** Of the newest key that counts for it; undefined: there is none. */
  readonly configRevision: number | undefined;
  readonly configState: ConfigOutcome;
  /** Undefined when absent, or when it can't be read. */
  readonly status: AgentStatus | undefined;
  /** How old the figures in the status are, by this machine's clock and the agent's; undefined: it does not say. */
  readonly ageMs: number | undefined;
  /** Sentences: why a config was refused, what tasks complain of, flags. All of them, in an order that scripts know. */
  readonly problems: readonly string[];
  /** The same for people, and whether anybody is there: the worst first, each with what to do about it. */
  readonly findings: readonly Finding[];
  /** Of an agent that was asked for by its name. */
  readonly tasks?: readonly AgentTask[];
  /** The store no longer has the list that runs, or hides it from this login: `tasks` are only those that the status names. */
  readonly list?: "gone" | "hidden";
}

/** Duplicates that are shown for one identity. Its login may write any number of such keys. */
const RIVALS_MAX = 100;

/** The keys of one identity. */
interface Folder {
  hasSettings: boolean;
  status: KeyValue | undefined;
  /** `status/<instance id>`: of agents that found the status key taken. */
  readonly rivals: KeyValue[];
}

/** One agent of an identity. `kv`: its status key. */
interface Subject extends Pick<AgentReport, "id" | "state">, Readonly<Pick<Folder, "hasSettings">> {
  readonly kv: KeyValue | undefined;
}

interface Context {
  readonly fleet: KnownKeys;
  readonly lists: SharedLists;
  readonly listless: ListlessGroups;
  readonly nowMs: number;
}

/**
 * The agents under `prefix` ("/logagent"), by name, from all the keys under it; those that share an identity follow one
 * another. Keys of anything else are left out. `nowMs` is the wall clock's.
 */
export function fleetReport(prefix: string, kvs: readonly KeyValue[], nowMs: number): AgentReport[] {
  return joinedReports(identityReports({ prefix: prefix.replace(/\/+$/, ""), keys: byKey(kvs) }, { nowMs }));
}

/** The agents of each identity that has a key, or of those among `ids`. */
export function identityReports(
  fleet: KnownKeys,
  { nowMs, ids }: { readonly nowMs: number; readonly ids?: ReadonlySet<string> },
): Map<string, readonly AgentReport[]> {
  const start = `${fleet.prefix}/`;
  const folders = new Map<string, Folder>();
  for (const [key, kv] of fleet.keys) {
    const id = key.slice(start.length, key.indexOf("/", start.length));
    const kind = key.startsWith(start) && ids?.has(id) !== false ? kindOfKey(fleet.prefix, key) : undefined;
    if (kind === undefined) continue;
    const folder = folders.get(id) ?? { hasSettings: false, status: undefined, rivals: [] };
    folders.set(id, folder);
    if (kind === "status") folder.status = kv;
    else if (kind === "setting") folder.hasSettings = true;
    else if (folder.rivals.length < RIVALS_MAX) folder.rivals.push(kv);
  }
  const listless = fleet.areGroupsHidden ? () => undefined : listlessGroups(fleet);
  const context = { fleet, nowMs, listless, lists: sharedLists(fleet) };
  const reports = new Map<string, readonly AgentReport[]>();
  for (const [id, folder] of folders) reports.set(id, folderReports(id, folder, context));
  return reports;
}

/** As {@link fleetReport} has them. */
export function joinedReports(reports: ReadonlyMap<string, readonly AgentReport[]>): AgentReport[] {
  return withNewAddresses([...reports.values()].flat()).sort(
    (a, b) => Number(a.id > b.id) - Number(a.id < b.id),
  );
}

/** A machine that goes by another identity than its address is also shown under that address. */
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
    // Nobody runs the config of this address, and starting an agent would not help.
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

function folderReports(id: string, { hasSettings, status, rivals }: Folder, context: Context): AgentReport[] {
  const state = status === undefined ? "absent" : "alive";
  const own = agentReport({ id, hasSettings, kv: status, state }, context);
  const isContested = own.status?.flags.includes("identity-contested") === true;
  if (rivals.length === 0 && !isContested) return [own];
  const duplicates = rivals.map((kv) => agentReport({ id, hasSettings, kv, state: "duplicate" }, context));
  // A holder that has not noticed its rival may be that rival's dead former self.
  const shared = duplicates
    .filter(({ status: other }) => isContested || other?.flags.includes("identity-awaited") !== true)
    .map(({ status: other }) => sharedIdentity(other));
  const problems = [...messagesOf(shared), ...own.problems];
  // The rival keys say more than the holder's own flag, and are newer.
  const others = own.findings.filter(({ code }) => code !== "identity-contested");
  const findings = worstFirst([...shared.map(finding), ...others]);
  return [{ ...own, problems, findings }, ...duplicates];
}

function sharedIdentity(other: AgentStatus | undefined): Problem {
  return problem("identity-duplicate", { host: other?.instance?.host, pid: other?.instance?.pid });
}

function agentReport(
  { id, hasSettings, kv, state }: Subject,
  { fleet, lists, listless, nowMs }: Context,
): AgentReport {
  const read = kv && readStatus(kv);
  const status = read === undefined || "unreadable" in read ? undefined : read;
  const host = { ip: id, status };
  const { wanted, meant } = lists(host, hasSettings);
  const groups = meant.groups.filter((group) => group !== ALL);
  const { configRevision, configState } =
    fleet.areGroupsHidden && status?.groups !== undefined
      ? configAsTold(status, wanted)
      : { configRevision: wanted.revision || undefined, configState: outcomeOf(host, wanted) };
  const ageMs = status?.asOf === undefined ? undefined : Math.max(0, nowMs - Date.parse(status.asOf));
  const unreadable =
    read !== undefined && "unreadable" in read
      ? [problem("status-unreadable", { reason: read.unreadable })]
      : [];
  const further = [...unreadable, ...groupProblems({ status, meant }, listless)];
  const hasNews = status !== undefined && !isQuiet(status);
  const findings = worstFirst([
    ...lifeFindings({ state, ageMs, hasGroupsKey: wanted.membership !== undefined }),
    ...(hasNews ? statusFindings(status) : []),
    ...further.map(finding),
  ]);
  const problems = [...(hasNews ? problemsOf(status) : []), ...messagesOf(further)];
  return { id, state, groups, configRevision, configState, status, ageMs, problems, findings };
}

/** Without the lists of the groups no digest can be compared. The agent is believed, unless one of its `own` keys is newer. */
function configAsTold(
  { config: { applied, failed, sources } }: AgentStatus,
  own: HostLists,
): Pick<AgentReport, "configRevision" | "configState"> {
  if (own.revision === 0 && sources === undefined && failed === undefined)
    return { configRevision: undefined, configState: "none" };
  const told = failed?.revision ?? applied;
  if (told < own.revision) return { configRevision: own.revision, configState: "waiting" };
  return { configRevision: told, configState: failed === undefined ? "applied" : "refused" };
}

/** Nothing in it can make a problem or a finding. Most statuses of a fleet are like that. */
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
