/** Computes the changes that restore a group or a host to an earlier revision. */
import { CodedError } from "../../../../base/errors.ts";
import { someOf } from "../../../../base/text/format.ts";
import { printable } from "../../../../base/text/printable.ts";
import { parseGroupNames } from "../../../../conf/fleet/group-names.ts";
import { settingOfKey } from "../../../../conf/fleet/keys.ts";
import { CommandFailed } from "../../../errors.ts";
import type { FleetKeys } from "../../fleet-keys.ts";
import { checkConfig } from "../../lists/check-config.ts";
import { orProblem } from "../../lists/entries.ts";
import { hostOf, type KeyChange, namesIn, textOf } from "../storage/edits.ts";
import { ROLLED_BACK } from "../storage/schema.ts";
import { type ManualEdit, type Owner, ownerName, type TimelineItem } from "./timeline.ts";

export interface UndoPlan {
  /** "revision 12", or "before revision 15". */
  readonly goal: string;
  readonly changes: readonly KeyChange[];
}

export interface UndoRequest {
  readonly owner: Owner;
  /** A revision in the owner's history. If undefined, undoes the last change. */
  readonly to: number | undefined;
}

/** `items` is the owner's timeline. Members keep their other current groups. Throws CodedError "ENOREVISION". */
export function planUndo(
  items: readonly TimelineItem[],
  { owner, to }: UndoRequest,
  fleet: FleetKeys,
): UndoPlan {
  const done = items.filter(({ outcome }) => outcome !== ROLLED_BACK);
  const last = done.at(-1);
  if (last === undefined) {
    const advice = "To revert a plain put, read the old value with logctl get --rev, and put it back";
    throw new CodedError(
      "ENOREVISION",
      `the history has no applied change to ${ownerName(owner)}. ${advice}`,
    );
  }
  const at = to === undefined ? done.length - 2 : done.findLastIndex(({ revision }) => revision === to);
  if (to !== undefined && at === -1) {
    const known = someOf(done.flatMap(({ revision }) => revision?.toString() ?? []).toReversed());
    const problem = `revision ${to} is not an applied change to ${ownerName(owner)}`;
    throw new CodedError("ENOREVISION", `${problem}, expected one of ${known}`);
  }
  const undone = done.slice(at + 1).flatMap(({ edits }): readonly ManualEdit[] => edits);
  const unknown = undone.filter(({ isBeforeUnknown }) => isBeforeUnknown).map(({ key }) => key);
  if (unknown.length > 0) {
    const next = "logctl get KEY --rev N shows it until the store is compacted";
    throw new CodedError(
      "ENOREVISION",
      `the history does not have the value of ${someOf(unknown)} from before it was changed manually. ${next}`,
    );
  }
  const earliest = new Map(undone.toReversed().map(({ key, before }) => [key, before]));
  const changes = [...earliest].flatMap(([key, old]) => {
    const before = fleet.keys.get(key);
    const now = textOf(before);
    const isMembership = "group" in owner && hostOf(fleet.prefix, { key }) !== undefined;
    const after = isMembership ? restoredMembership(owner.group, { old, now }) : old;
    return after === now ? [] : [{ key, before, after: after ?? undefined }];
  });
  const lastName = last.revision === undefined ? "the manual deletion" : `revision ${last.revision}`;
  return { goal: to === undefined ? `before ${lastName}` : `revision ${to}`, changes };
}

/** The history can contain invalid values that were put with `--force`. Throws CommandFailed. */
export function refuseUnusable(prefix: string, changes: readonly KeyChange[]): void {
  for (const { key, after } of changes) {
    if (after === undefined) continue;
    const check = settingOfKey(prefix, key)?.kind === "host groups" ? parseGroupNames : checkConfig;
    const checked = orProblem(() => check(Buffer.from(after)));
    if (!("problem" in checked)) continue;
    const next = "Choose another revision with --to, or use --force to restore it anyway";
    throw new CommandFailed(
      printable(
        `nothing was changed, because the old value of ${key} is invalid: ${checked.problem}. ${next}`,
      ),
    );
  }
}

function restoredMembership(group: string, values: Record<"old" | "now", string | null>): string | null {
  const [old, now] = [namesIn(values.old), namesIn(values.now)];
  if (old.includes(group) === now.includes(group)) return values.now;
  const names = old.includes(group)
    ? now.toSpliced(old.indexOf(group), 0, group)
    : now.filter((name) => name !== group);
  if (names.join() === old.join()) return values.old;
  return names.length === 0 ? null : JSON.stringify(names);
}
