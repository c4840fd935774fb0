// A key's revision goes back only if the store was restored from a backup, or replaced.

import { isDeepStrictEqual } from "node:util";
import { someOf } from "../../../base/text/format.ts";
import type { HostLists, Source } from "../../../conf/fleet/host-lists.ts";
import { isSection } from "../../../conf/schema/coerce.ts";
import { entriesOf } from "./claimed-paths.ts";
import { type LastGood, savedLists, savedSources } from "./last-good.ts";

/** The fields that keep text on the host. */
const PROTECTING = [
  "redact",
  "dropFields",
  "keepFields",
  "include",
  "exclude",
  "includeWhen",
  "excludeWhen",
  "excludePaths",
  "kubernetes",
];

export type WentBack = NonNullable<LastGood["wentBack"]>;

export interface Past {
  readonly lastGood: LastGood | undefined;
  /** The last result. */
  readonly known: WentBack | undefined;
  /** The keys that someone has written into a store that had lost them. */
  readonly refilled: readonly string[];
  readonly prefix: string;
}

/** What the host has lost to older values of its keys. It lasts until each of those keys is written again. */
export function wentBack(
  wanted: HostLists,
  { lastGood, known, refilled, prefix }: Past,
): WentBack | undefined {
  if (lastGood === undefined) return undefined;
  const sources = [wanted.membership ?? [], wanted.lists].flat();
  // A rollback returns from a staged value to an older plain one.
  const saved = savedSources(lastGood).filter(({ isStaged }) => !isStaged);
  const isWrittenSince = ({ key, revision }: Source) =>
    refilled.includes(key) || known?.keys.some((one) => one.key === key && revision > one.revision);
  const older = sources
    .filter((source) => !isWrittenSince(source))
    .filter(({ key, revision, value }) =>
      saved.some(
        (one) => one.key === key && revision < one.revision && !Buffer.from(one.value).equals(value),
      ),
    );
  if (older.length === 0) {
    const keys = lastGood.wentBack?.keys.filter(({ key, revision }) =>
      sources.some((one) => one.key === key && one.revision === revision),
    );
    return lastGood.wentBack && keys?.length ? { ...lastGood.wentBack, keys } : undefined;
  }
  const entries = new Map(entriesOf(wanted.lists).map(({ path, written }) => [path, written]));
  const losses = entriesOf(savedLists(lastGood, prefix)).flatMap(({ path, written }) => {
    const fields = lostFields(written, entries.get(path));
    const rules = fields.filter((name) => PROTECTING.includes(name));
    const ofEntry = `the entry ${path}${rules.length > 0 ? ` with its ${rules.join(" and ")}` : ""}`;
    const text = entries.has(path) ? `${fields.join(" and ")} of ${path}` : ofEntry;
    return fields.length === 0 ? [] : { text, protects: rules.length > 0 };
  });
  losses.sort((a, b) => Number(b.protects) - Number(a.protects));
  return {
    keys: older.map(({ key, revision }) => ({ key, revision })),
    lost: someOf(losses.map(({ text }) => text)),
    exposesData: losses.some(({ protects }) => protects),
  };
}

/** Only names, because a redaction pattern may contain its secret. */
function lostFields(before: unknown, now: unknown): readonly string[] {
  if (!isSection(before)) return [];
  return Object.keys(before).filter((name) => !isSection(now) || !isDeepStrictEqual(before[name], now[name]));
}
