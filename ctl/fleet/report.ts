import type { AgentStatus } from "../../conf/agent-status.ts";
import type { KeyValue } from "../../store/client/types.ts";
import { CONFIG_KEY, STATUS_KEY } from "./agent-key.ts";
import type { AgentTask } from "./agent-tasks.ts";
import {
  type Finding,
  finding,
  lifeFindings,
  lossText,
  refusal,
  statusFindings,
  worstFirst,
} from "./findings.ts";
import { type ConfigOutcome, readStatus } from "./hosts.ts";

/** One agent of the fleet, put together from its config key and its status key. */
export interface AgentReport {
  readonly id: string;
  /**
   * "alive": it holds its status key by a lease, or the machine with this address holds another one.
   * "absent": there is a config for it, and no status. "duplicate": it is
   * alive under an identity whose status key another agent holds.
   */
  readonly state: "alive" | "absent" | "duplicate";
  /** Of the config key; undefined: there is none. */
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
  /** The store no longer has the list that runs: `tasks` are only those that the status names. */
  readonly isListGone?: boolean;
}

/** The keys of one identity. */
interface Folder {
  config?: KeyValue;
  status?: KeyValue;
  /** `status/<instance id>`: of agents that found the status key taken. */
  readonly rivals: KeyValue[];
}

/**
 * The agents under `prefix` ("/logagent"), by name, from all the keys under it; those that share an identity follow one
 * another. Keys of anything else are left out. `nowMs` is the wall clock's.
 */
export function fleetReport(prefix: string, kvs: readonly KeyValue[], nowMs: number): AgentReport[] {
  const folders = new Map<string, Folder>();
  for (const kv of kvs) {
    const found = agentKey(prefix, kv.key.toString("utf8"));
    if (found === undefined) continue;
    const folder = folders.get(found.id) ?? { rivals: [] };
    folders.set(found.id, folder);
    if (found.kind === "rival") folder.rivals.push(kv);
    else folder[found.kind] = kv;
  }
  const reports = [...folders].flatMap(([id, folder]) => identityReports(id, folder, nowMs));
  return withNewAddresses(reports).sort((a, b) => Number(a.id > b.id) - Number(a.id < b.id));
}

/** A machine that goes by another identity than its address is also shown under that address. */
function withNewAddresses(reports: readonly AgentReport[]): AgentReport[] {
  const byId = Map.groupBy(reports, ({ id }) => id);
  for (const { status } of reports) {
    const flag = status?.flags.find((one) => one === "address-changed" || one === "own-config-unused");
    if (flag === undefined || status?.address === undefined) continue;
    const id = status.address;
    const [known, ...duplicates] = byId.get(id) ?? [];
    const there: AgentReport = known ?? {
      id,
      state: "alive",
      configRevision: undefined,
      configState: "none",
      status: undefined,
      ageMs: undefined,
      problems: [],
      findings: [],
    };
    const found = finding(flag, status.details?.[flag]);
    // Nobody runs the config of this address, and starting an agent would not help.
    const findings =
      there.state === "absent"
        ? [{ ...found, severity: "critical" as const }]
        : worstFirst([...there.findings, found]);
    byId.set(id, [{ ...there, problems: [...there.problems, found.problem], findings }, ...duplicates]);
  }
  return [...byId.values()].flat();
}

function agentKey(
  prefix: string,
  key: string,
): { readonly id: string; readonly kind: "config" | "status" | "rival" } | undefined {
  const start = `${prefix.replace(/\/+$/, "")}/`;
  if (!key.startsWith(start)) return undefined;
  const [id, name, instance, ...rest] = key.slice(start.length).split("/");
  if (id === undefined || id === "" || rest.length > 0) return undefined;
  if (instance !== undefined) return name === STATUS_KEY ? { id, kind: "rival" } : undefined;
  if (name === CONFIG_KEY) return { id, kind: "config" };
  return name === STATUS_KEY ? { id, kind: "status" } : undefined;
}

function identityReports(id: string, folder: Folder, nowMs: number): AgentReport[] {
  const { config, status, rivals } = folder;
  const duplicates = rivals.map((kv) => agentReport(id, { config, status: kv, state: "duplicate" }, nowMs));
  const own = agentReport(id, { config, status, state: status === undefined ? "absent" : "alive" }, nowMs);
  const shared = duplicates.map(({ status: other }) => sharedIdentity(other));
  const problems = [...shared, ...own.problems];
  // The rival keys say more than the holder's own flag, and are newer.
  const others = own.findings.filter(
    ({ problem }) => problem !== own.status?.details?.["identity-contested"],
  );
  const findings = worstFirst([...shared.map((problem) => finding(problem)), ...others]);
  return [{ ...own, problems, findings }, ...duplicates];
}

function sharedIdentity(other: AgentStatus | undefined): string {
  const instance = other?.instance;
  const who =
    instance === undefined ? "another agent" : `another agent (host ${instance.host}, pid ${instance.pid})`;
  return `${who} has the same identity, set ip: on one of them`;
}

function agentReport(
  id: string,
  keys: {
    readonly config: KeyValue | undefined;
    readonly status: KeyValue | undefined;
    readonly state: AgentReport["state"];
  },
  nowMs: number,
): AgentReport {
  const { state } = keys;
  const configRevision = keys.config?.modRevision;
  const silent = {
    id,
    state,
    configRevision,
    configState: "unknown",
    status: undefined,
    ageMs: undefined,
  } as const;
  if (keys.status === undefined) return { ...silent, problems: [], findings: lifeFindings(silent) };
  const status = readStatus(keys.status);
  if ("unreadable" in status) {
    const problem = `Cannot read its status: ${status.unreadable}`;
    return { ...silent, problems: [problem], findings: [finding(problem)] };
  }
  const configState = configStateOf(configRevision, status);
  const ageMs = status.asOf === undefined ? undefined : Math.max(0, nowMs - Date.parse(status.asOf));
  const findings = worstFirst([...lifeFindings({ state, ageMs }), ...statusFindings(status)]);
  return { id, state, configRevision, configState, status, ageMs, problems: problemsOf(status), findings };
}

function configStateOf(revision: number | undefined, status: AgentStatus): ConfigOutcome {
  if (revision === undefined) return "none";
  if (status.config.failed?.revision === revision) return "refused";
  // A higher revision is one of another history.
  return status.config.applied === revision ? "applied" : "waiting";
}

function problemsOf(status: AgentStatus): string[] {
  const { failed, warnings = [] } = status.config;
  return [
    ...(failed === undefined ? [] : [refusal(failed)]),
    ...status.flags,
    ...(status.losses ?? []).slice(0, 1).map(lossText),
    ...status.worst.flatMap((task) => task.problems.map((problem) => `${task.path}: ${problem}`)),
    ...status.worst
      .filter((task) => task.state === "waiting for file" && task.problems.length === 0)
      .map((task) => `${task.path}: waiting for file`),
    ...warnings,
  ];
}
