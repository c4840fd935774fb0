/** Merges the history with manual changes. A manual put leaves no record, so it's inferred from a gap between changes. */
import { settingOfKey } from "../../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../../fleet-keys.ts";
import { digestOrNull, editOf, groupsOf, hostOf } from "../storage/edits.ts";
import type { Edit } from "../storage/schema.ts";
import type { History, PastChange } from "./history.ts";

interface ManualChange {
  readonly outcome: "by hand";
  /** Undefined for deletions, whose revision is unknown. */
  readonly revision: number | undefined;
  readonly edits: readonly ManualEdit[];
}

export interface ManualEdit extends Edit {
  /** The key had a value that no recorded change has seen, so `before` is meaningless. */
  readonly isBeforeUnknown?: boolean;
}

export type TimelineItem = PastChange | ManualChange;

/** The group or host whose history is requested. */
export type Owner = { readonly group: string } | { readonly host: string };

interface Gap {
  /** The sort key: its revision, or a fraction between two revisions. */
  readonly order: number;
  readonly revision: number | undefined;
  readonly edit: ManualEdit;
}

/** Oldest first. If a key was put several times between two changes, only the last put appears. */
export function timelineOf(history: History, fleet: FleetKeys): readonly TimelineItem[] {
  const gaps = Map.groupBy(gapsIn(history, fleet), ({ order }) => order);
  const byHand = [...gaps].map(([order, same]): [number, TimelineItem] => [
    order,
    { outcome: "by hand", revision: same[0]?.revision, edits: same.map(({ edit }) => edit) },
  ]);
  const recorded = history.changes.map((change): [number, TimelineItem] => [change.revision, change]);
  return [...recorded, ...byHand].sort(([a], [b]) => a - b).map(([, item]) => item);
}

/** The items that affect the owner, each reduced to the owner's edits. */
export function timelineFor(
  prefix: string,
  timeline: readonly TimelineItem[],
  owner: Owner,
): readonly TimelineItem[] {
  return timeline
    .map((item) => ({ ...item, edits: item.edits.filter((edit) => isOfOwner(prefix, edit, owner)) }))
    .filter(({ edits }) => edits.length > 0);
}

export function isOfOwner(prefix: string, edit: Edit, owner: Owner): boolean {
  return "group" in owner
    ? groupsOf(prefix, edit).includes(owner.group)
    : hostOf(prefix, edit) === owner.host;
}

export function ownerName(owner: Owner): string {
  return "group" in owner ? `group ${owner.group}` : `host ${owner.host}`;
}

/** Finds keys whose value, before a change or now, differs from what the previous change wrote. */
function* gapsIn({ changes }: History, { prefix, keys, revision }: FleetKeys): Generator<Gap> {
  const applied = changes.filter(({ outcome }) => outcome === "applied");
  const settings = [...keys.keys()].filter((key) => settingOfKey(prefix, key)?.isStaged === false);
  const known = new Set([...settings, ...applied.flatMap(({ edits }) => edits.map(({ key }) => key))]);
  const now = [...known].map((key) => editOf({ key, before: keys.get(key), after: undefined }));
  // Nothing is known of a key that is older than the history.
  const knownSince = changes[0]?.revision ?? revision;
  const left = new Map<string, { readonly value: string | null; readonly revision: number }>();
  for (const change of [...applied, { revision: revision + 1, edits: now }]) {
    for (const { key, before: found, beforeDigest, beforeRevision, wasRewritten, after } of change.edits) {
      const last = left.get(key);
      left.set(key, { value: after, revision: change.revision });
      if (last ? digestOrNull(last.value) === beforeDigest : beforeRevision <= knownSince) continue;
      const before = last?.value ?? null;
      const isBeforeUnknown = last === undefined && wasRewritten === true;
      yield {
        order: Math.max(beforeRevision || change.revision - 0.5, (last?.revision ?? 0) + 0.25),
        revision: beforeRevision || undefined,
        edit: {
          key,
          before,
          beforeDigest: digestOrNull(before),
          beforeRevision: 0,
          after: found,
          isBeforeUnknown,
        },
      };
    }
  }
}
