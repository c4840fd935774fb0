/** Explains why a host runs its entries. `logctl explain -w json` prints these fields unchanged. */

import { invariant } from "../../../base/invariant.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { parseGroupNames } from "../../../conf/fleet/group-names.ts";
import { digestOfLists, type HostLists, type ListSource } from "../../../conf/fleet/host-lists.ts";
import { stagedKey, switchKey } from "../../../conf/fleet/keys.ts";
import type { Conflict, PlacedEntry } from "../../../conf/fleet/merge-lists.ts";
import { readSwitch, rolloutPercentile } from "../../../conf/fleet/staging.ts";
import type { AgentReport } from "../agents/report.ts";
import type { KnownKeys } from "../fleet-keys.ts";
import {
  assignedLists,
  type ConfigOutcome,
  type FleetHost,
  followsGroups,
  listsOf,
  unfollowedGroups,
} from "../hosts.ts";
import { orProblem } from "../lists/entries.ts";
import { type ListPlace, mergedFor, type RunningLists } from "../running-lists.ts";

/** Where a value is stored. For a rollout's value, `key` is the staged key. */
export interface Origin {
  /** Absent for the host's own keys. */
  readonly group?: string;
  readonly key: string;
  readonly revision: number;
}

export interface ExplainedEntry extends Origin {
  /** 1-based position in its list. */
  readonly number: number;
  readonly path: string;
  /** The entry as written, without `off`. */
  readonly entry: unknown;
  readonly off?: true;
}

/** A host's lists and the result of merging them. */
export type ExplainedList = { readonly lists: readonly Origin[] } & (
  | {
      readonly entries: readonly ExplainedEntry[];
      readonly off: readonly ExplainedEntry[];
      readonly hidden: readonly (ExplainedEntry & { readonly by: ExplainedEntry })[];
      readonly conflicts: readonly Conflict[];
    }
  /** Why the entries can't be shown. */
  | { readonly problem: string }
);

export interface ExplainedGroup {
  readonly name: string;
  readonly inFile: boolean;
  /** The `groups` key that lists it, if any. */
  readonly namedBy?: Origin;
  /** Absent if the user may not read the groups. */
  readonly hasList?: boolean;
}

export interface ExplainedRollout {
  readonly id: string;
  readonly percent: number;
  /** The host is reached once `percent` exceeds this. 100 means at the end, because its agent can't follow rollouts. */
  readonly place: number;
  readonly isReached: boolean;
  /** Whether the rollout changes this host's lists at all. */
  readonly changesHost: boolean;
}

export interface Explanation {
  readonly agent: string;
  readonly state: AgentReport["state"];
  readonly configState: ConfigOutcome;
  /** In order of precedence. */
  readonly groups: readonly ExplainedGroup[];
  /** Undefined if there's no status. */
  readonly running: ExplainedList | undefined;
  readonly refusal: AgentStatus["config"]["failed"];
  readonly rollout: ExplainedRollout | undefined;
  /** What the keys specify, unless the agent is known to run that already. */
  readonly next: ExplainedList | undefined;
  /** What it will run once the rollout reaches it, if that differs. */
  readonly afterRollout: ExplainedList | undefined;
  /** Notes on what is unknown or ignored. */
  readonly notes: readonly string[];
}

const UNKNOWN_BECAUSE = {
  gone: "the store no longer has these revisions, because it was compacted or has a different history",
  hidden: "this user has no permission to read the groups' collect configs",
};

export function explain(
  report: AgentReport,
  { fleet, running }: { readonly fleet: KnownKeys; readonly running: RunningLists | undefined },
): Explanation {
  const { id: ip, state, configState, status } = report;
  const host = { ip, status };
  const assigned = assignedLists(host, fleet);
  const { rollout, atEnd } = rolloutOf(host, fleet);
  const wanted = listsOf(host, fleet);
  const isWanted = running?.kind === "known" && digestOfLists(running.lists) === wanted.digest;
  const isToCome = atEnd !== undefined && atEnd.digest !== wanted.digest;
  return {
    agent: ip,
    state,
    configState,
    groups: groupsOf(host, { assigned, fleet }),
    running: running && explainRunning(status, running),
    refusal: status?.config.failed,
    rollout,
    next: isWanted || fleet.areGroupsHidden ? undefined : explainWanted(status, wanted),
    afterRollout: isToCome ? explainWanted(status, atEnd) : undefined,
    notes: notesOf(report, { assigned, fleet }),
  };
}

function rolloutOf(
  host: FleetHost,
  { prefix, keys }: KnownKeys,
): { rollout?: ExplainedRollout; atEnd?: HostLists } {
  const key = switchKey(prefix);
  const now = readSwitch(keys.get(key)?.value);
  if (now === undefined) return {};
  // An agent without group support gets its staged own list at the end, when that moves into the plain key.
  const isOld = !followsGroups(host);
  const listsAt = (percent: number) => {
    const moved = { value: Buffer.from(JSON.stringify({ ...now, percent })), modRevision: 0 };
    const assigned = assignedLists(host, {
      prefix,
      keys: { get: (one) => (one === key ? moved : keys.get(one)) },
    });
    const own = assigned.lists.filter(({ group }) => group === undefined);
    return isOld ? { ...assigned, lists: own, refusal: undefined, digest: digestOfLists(own) } : assigned;
  };
  const atEnd = listsAt(100);
  const place = isOld ? 100 : rolloutPercentile(host, now);
  const changesHost = listsAt(0).digest !== atEnd.digest;
  return { rollout: { ...now, place, isReached: place < now.percent, changesHost }, atEnd };
}

function groupsOf(
  { status }: FleetHost,
  { assigned, fleet }: { readonly assigned: HostLists; readonly fleet: KnownKeys },
): ExplainedGroup[] {
  const { membership, refusal, groups } = assigned;
  const inKey = membership === undefined || refusal !== undefined ? [] : parseGroupNames(membership.value);
  return groups.map((name) => ({
    name,
    inFile: status?.groups?.includes(name) === true,
    ...(membership && inKey.includes(name) && { namedBy: originOf({ ...membership, group: undefined }) }),
    ...(!fleet.areGroupsHidden && { hasList: assigned.lists.some(({ group }) => group === name) }),
  }));
}

function explainRunning(status: AgentStatus | undefined, running: RunningLists): ExplainedList {
  if (running.kind === "known") return explainLists(status, running.lists);
  return { lists: running.places.map(originOf), problem: UNKNOWN_BECAUSE[running.kind] };
}

function explainWanted(status: AgentStatus | undefined, { lists, refusal }: HostLists): ExplainedList {
  return refusal === undefined ? explainLists(status, lists) : { lists: [], problem: refusal };
}

function explainLists(status: AgentStatus | undefined, sources: readonly ListSource[]): ExplainedList {
  const lists = sources.map(originOf);
  const merged = orProblem(() => mergedFor(status, sources));
  if ("problem" in merged) return { lists, ...merged };
  const explained = ({ group, number, path = "", written, isOff }: PlacedEntry): ExplainedEntry => {
    const origin = lists.find((list) => list.group === group);
    invariant(origin !== undefined, "an entry comes from one of the lists");
    return { path, entry: written, ...(isOff && { off: true }), ...origin, number };
  };
  const { entries, off, hidden, conflicts } = merged.value;
  return {
    lists,
    entries: entries.map(explained),
    off: off.map(explained),
    hidden: hidden.map(({ entry, by }) => ({ ...explained(entry), by: explained(by) })),
    conflicts,
  };
}

function originOf({ group, key, revision, isStaged }: ListPlace): Origin {
  return { ...(group !== undefined && { group }), key: isStaged ? stagedKey(key) : key, revision };
}

function notesOf(
  { status, state, problems }: AgentReport,
  { assigned, fleet }: { readonly assigned: HostLists; readonly fleet: KnownKeys },
): string[] {
  const hidden = fleet.areGroupsHidden ? ["this user has no permission to read groups or rollouts"] : [];
  if (state === "absent")
    return [
      "the agent is offline, so its running config and the groups in its agent config are unknown",
      ...hidden,
    ];
  if (status === undefined) return [...problems, ...hidden];
  const missed = status.groups === undefined ? assigned.lists.flatMap(({ group }) => group ?? []) : [];
  return [
    ...(missed.length > 0 ? [unfollowedGroups(status, missed)] : []),
    ...(status.flags.includes("config-from-disk")
      ? ["the agent runs the last good collect config from its disk"]
      : []),
    ...hidden,
  ];
}
