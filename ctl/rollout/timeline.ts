/** The history, with what was done by hand between its changes. A put by hand leaves no record: it shows as a gap. */
import type { Snapshot } from "../../conf/fleet/host-lists.ts";
import { settingOfKey } from "../../conf/fleet/keys.ts";
import type { FleetKeys } from "../fleet/fleet-keys.ts";
import { digestOrNull, groupsOf, hostOf, type KeyChange, namesIn, textOf } from "./edits.ts";
import type { History, PastChange } from "./history.ts";
import type { Edit } from "./records.ts";

export interface HandChange {
  readonly outcome: "by hand";
  /** Undefined: a key was deleted, and nothing says when. */
  readonly revision: number | undefined;
  readonly edits: readonly Edit[];
}

export type Moment = PastChange | HandChange;

/** Whose history is asked for. */
export type Owner = { readonly group: string } | { readonly host: string };

/** The oldest first. */
export function timelineOf(history: History, fleet: FleetKeys): readonly Moment[] {
  const placed: { readonly order: number; readonly moment: Moment }[] = [];
  const last = new Map<string, { readonly after: string | null; readonly revision: number }>();
  const knownSince = history.changes[0]?.revision ?? Number.POSITIVE_INFINITY;
  const found = (
    key: string,
    now: Pick<Edit, "before" | "beforeDigest" | "beforeRevision">,
    until: number,
  ) => {
    const known = last.get(key);
    const isGap = known ? digestOrNull(known.after) !== now.beforeDigest : now.beforeRevision > knownSince;
    if (!isGap) return;
    const before = known?.after ?? null;
    const edit = { key, before, beforeDigest: digestOrNull(before), beforeRevision: 0, after: now.before };
    const order = Math.max(now.beforeRevision || until - 0.5, (known?.revision ?? 0) + 0.5);
    placed.push({
      order,
      moment: { outcome: "by hand", revision: now.beforeRevision || undefined, edits: [edit] },
    });
  };
  for (const change of history.changes) {
    placed.push({ order: change.revision, moment: change });
    if (change.outcome !== "applied") continue;
    for (const edit of change.edits) {
      found(edit.key, edit, change.revision);
      last.set(edit.key, { after: edit.after, revision: change.revision });
    }
  }
  const settings = [...fleet.keys.keys()].filter(
    (key) => settingOfKey(fleet.prefix, key)?.isStaged === false,
  );
  for (const key of new Set([...settings, ...last.keys()])) {
    const now = fleet.keys.get(key);
    const facts = { beforeDigest: digestOrNull(now?.value), beforeRevision: now?.modRevision ?? 0 };
    found(key, { before: textOf(now), ...facts }, fleet.revision + 1);
  }
  return placed.sort((a, b) => a.order - b.order).map(({ moment }) => moment);
}

/** Those that touch the owner, each with only these edits. */
export function momentsOf(prefix: string, timeline: readonly Moment[], owner: Owner): readonly Moment[] {
  const touches = (edit: Edit) =>
    "group" in owner ? groupsOf(prefix, edit).includes(owner.group) : hostOf(prefix, edit) === owner.host;
  return timeline
    .map((moment) => ({ ...moment, edits: moment.edits.filter(touches) }))
    .filter(({ edits }) => edits.length > 0);
}

/** What takes the owner back to before these moments of {@link momentsOf}. A member keeps its other groups as they are now. */
export function changesBack(
  moments: readonly Moment[],
  { owner, prefix, keys }: { readonly owner: Owner; readonly prefix: string; readonly keys: Snapshot },
): readonly KeyChange[] {
  const edits = moments.flatMap((moment) => (moment.outcome === "taken back" ? [] : moment.edits));
  const earliest = new Map(edits.toReversed().map(({ key, before }) => [key, before]));
  return [...earliest].flatMap(([key, then]) => {
    const before = keys.get(key);
    const now = textOf(before);
    const isMembership = "group" in owner && hostOf(prefix, { key }) !== undefined;
    const after = isMembership ? membershipBack(owner.group, { then, now }) : then;
    return after === now ? [] : [{ key, before, after: after ?? undefined }];
  });
}

function membershipBack(group: string, values: Record<"then" | "now", string | null>): string | null {
  const [then, now] = [namesIn(values.then), namesIn(values.now)];
  if (then.includes(group) === now.includes(group)) return values.now;
  const names = then.includes(group)
    ? now.toSpliced(then.indexOf(group), 0, group)
    : now.filter((name) => name !== group);
  if (names.join() === then.join()) return values.then;
  return names.length === 0 ? null : JSON.stringify(names);
}
