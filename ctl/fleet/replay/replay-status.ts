/** The state of a replay, as a function of its keys. It is also the output of `-w json`. */
import type { ReplayProgress } from "../../../conf/fleet/replay.ts";
import type { ReplayRecord } from "./replay-store.ts";

export interface HostReplay extends Pick<ReplayProgress, "bytes" | "records" | "problems" | "notes"> {
  readonly agent: string;
  /** `waiting`: the agent is offline, or busy with other replays. */
  readonly state: ReplayProgress["state"] | "canceled" | "expired" | "too old";
  readonly totalBytes: number | null;
  readonly blockedBy: string | null;
}

export interface ReplayStatus extends Pick<ReplayRecord, "id" | "at" | "user" | "kind" | "sink"> {
  /** `incomplete`: the replay has ended, and a host has not sent everything. */
  readonly state: "running" | "done" | "incomplete" | "canceled";
  /** Only for `--withheld`. */
  readonly isWithheld?: true;
  readonly path: string | null;
  readonly topic: string | null;
  /** ISO 8601, UTC. */
  readonly since: string;
  readonly until: string;
  readonly deadline: string;
  readonly bytes: number;
  /** The total of the hosts that have searched their files. */
  readonly totalBytes: number;
  readonly records: number;
  readonly hosts: readonly HostReplay[];
}

const NOTHING = { bytes: 0, records: 0, totalBytes: null, blockedBy: null, problems: [], notes: [] };

export function replayStatus(
  record: ReplayRecord,
  progress: ReadonlyMap<string, ReplayProgress>,
  nowMs: number,
): ReplayStatus {
  const { id, at, user, kind, sink, path = null, topic = null, canceledBy } = record;
  const stoppedAs =
    canceledBy !== undefined ? "canceled" : nowMs >= record.deadlineMs ? "expired" : undefined;
  const hosts: HostReplay[] = [
    ...record.agents.map((agent) => hostReplay(agent, progress.get(agent), stoppedAs)),
    ...record.tooOld.map((agent) => ({ agent, state: "too old" as const, ...NOTHING })),
  ];
  const sum = (name: "bytes" | "totalBytes" | "records") =>
    hosts.reduce((total, host) => total + (host[name] ?? 0), 0);
  const [since = "", until = "", deadline = ""] = [record.sinceMs, record.untilMs, record.deadlineMs].map(
    (ms) => new Date(ms).toJSON(),
  );
  const sums = { bytes: sum("bytes"), totalBytes: sum("totalBytes"), records: sum("records") };
  return {
    id,
    at,
    user,
    kind,
    ...(record.isWithheld && { isWithheld: true }),
    state: stateOf(hosts),
    sink,
    path,
    topic,
    since,
    until,
    deadline,
    ...sums,
    hosts,
  };
}

export function isActive({ state }: HostReplay): boolean {
  return state === "waiting" || state === "running";
}

/** The states that people see. They tell apart what `state`, a released interface, does not. */
export type ShownState = HostReplay["state"] | ReplayStatus["state"] | "blocked" | "nothing sent";

export function shownHostState({ state, blockedBy, problems, records }: HostReplay): ShownState {
  if (state === "running" && blockedBy !== null) return "blocked";
  if (state !== "done") return state;
  return problems.length > 0 ? "incomplete" : records === 0 ? "nothing sent" : state;
}

/** One blocked host keeps the whole replay from finishing. */
export function shownState({ state, hosts, records }: ReplayStatus): ShownState {
  if (state === "done" && records === 0) return "nothing sent";
  if (state !== "running") return state;
  const states = new Set(hosts.map(shownHostState));
  return states.has("blocked") ? "blocked" : states.has("running") ? "running" : "waiting";
}

/** From 0 to 1. A host that hasn't searched its files yet counts as a host of average size that has sent nothing. */
export function shareSent({ bytes, totalBytes, hosts }: ReplayStatus): number {
  const requested = hosts.filter(({ state }) => state !== "too old");
  const searched =
    requested.filter((host) => host.totalBytes !== null).length / Math.max(1, requested.length);
  return totalBytes === 0 ? 0 : searched * Math.min(1, bytes / totalBytes);
}

function hostReplay(
  agent: string,
  progress: ReplayProgress | undefined,
  stoppedAs: "canceled" | "expired" | undefined,
): HostReplay {
  if (progress === undefined)
    return { agent, state: "failed", ...NOTHING, problems: ["its request was not written, or was deleted"] };
  const { bytes, records, problems, notes, blockedBy = null } = progress;
  const hasEnded = progress.state === "done" || progress.state === "failed";
  const state = hasEnded ? progress.state : (stoppedAs ?? progress.state);
  const estimate = progress.totalBytes === undefined ? null : Math.max(bytes, progress.totalBytes);
  return {
    agent,
    state,
    bytes,
    totalBytes: state === "done" ? bytes : estimate,
    records,
    blockedBy,
    problems,
    notes,
  };
}

function stateOf(hosts: readonly HostReplay[]): ReplayStatus["state"] {
  if (hosts.some(isActive)) return "running";
  if (hosts.some(({ state }) => state === "canceled")) return "canceled";
  return hosts.every(({ state, problems }) => state === "done" && problems.length === 0)
    ? "done"
    : "incomplete";
}
