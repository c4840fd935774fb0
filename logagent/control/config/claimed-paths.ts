// A rejected list may redact or exclude files that a later list also matches. Until it is valid, no later entry gains those files.
// The exclusions are written into the later lists, so the last good config has them too, even after a downgrade.

import { unlessSystemError } from "../../../base/errors.ts";
import { compileGlob, escapeGlob } from "../../../base/patterns/glob.ts";
import { isAboutFiles, pathOf } from "../../../conf/collect/entry.ts";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import type { ListSource } from "../../../conf/fleet/host-lists.ts";
import { mergeLists, type PlacedEntry } from "../../../conf/fleet/merge-lists.ts";
import { isSection } from "../../../conf/schema/coerce.ts";

const EVERYTHING = "/**";

/** The path of an entry, even of one that is invalid or disabled. */
interface Claim {
  readonly group: string | undefined;
  readonly path: string;
}

interface Guard {
  /** Of the lists that are not in use. */
  readonly claims: readonly Claim[];
  /** The entries of the last good config. */
  readonly running: readonly PlacedEntry[];
  /** The host's groups, in order of precedence. */
  readonly order: readonly string[];
}

/** A list or an entry whose path can't be read may be about any file. */
export function claimsOf(lists: readonly ListSource[]): readonly Claim[] {
  return lists.flatMap(({ group, value }) =>
    (unlessSystemError(() => readEntries(value)) ?? [{}]).map((written) => ({
      group,
      path: patternOf(written),
    })),
  );
}

/** The merged entries as they are written. A list that is not JSON has none. */
export function entriesOf(lists: readonly Pick<ListSource, "group" | "value">[]): readonly PlacedEntry[] {
  return mergeLists(
    lists.map(({ group, value }) => ({ group, entries: unlessSystemError(() => readEntries(value)) ?? [] })),
  ).entries;
}

/** `lists` must be valid. An entry keeps the files that it already ships. */
export function withoutClaimedFiles(lists: readonly ListSource[], guard: Guard): ListSource[] {
  const entries = entriesOf(lists);
  const gains = gainsSince(guard.running, entries);
  return lists.map((list) => {
    const claimed = claimedBefore(list.group, guard);
    const written = readEntries(list.value);
    const guarded = [...written];
    for (const entry of entries.filter(({ group }) => group === list.group)) {
      const { path = "", number } = entry;
      const gained = gains.get(entry);
      if (!isAboutFiles(entry.written)) {
        if (gained === undefined && (claimed.includes(path) || claimed.includes(EVERYTHING)))
          guarded[number - 1] = [];
        continue;
      }
      const isClaimed = (pattern: string) => claimed.some((one) => mayOverlap(one, pattern));
      const patterns = gained?.filter(isClaimed) ?? claimed.map(withoutVariables);
      const added = patterns.filter((pattern) => mayOverlap(pattern, path));
      const excludePaths = [...new Set([...exclusionsOf(entry), ...added])];
      if (added.length > 0 && isSection(entry.written))
        guarded[number - 1] = { ...entry.written, excludePaths };
    }
    const isSame = guarded.every((entry, index) => entry === written[index]);
    return isSame ? list : { ...list, value: Buffer.from(JSON.stringify(guarded.flat())) };
  });
}

/** The running entries that `lists` replace by one which could not take over their logs. */
export function withoutSuccessor(lists: readonly ListSource[], guard: Guard): readonly PlacedEntry[] {
  const entries = entriesOf(lists);
  const blocked = missingFrom(guard.running, entries).filter(({ group, path = "" }) =>
    claimedBefore(group, guard).some((one) => one === EVERYTHING || mayOverlap(one, path)),
  );
  return missingFrom(entries, guard.running).filter(({ path = "" }) =>
    blocked.some((next) => mayOverlap(next.path ?? "", path)),
  );
}

/** The `entries` whose group and path are not among `others`. */
export function missingFrom(
  others: readonly (Claim | PlacedEntry)[],
  entries: readonly PlacedEntry[],
): readonly PlacedEntry[] {
  const names = new Set(others.map(({ group, path }) => `${group} ${path}`));
  return entries.filter(({ group, path }) => !names.has(`${group} ${path}`));
}

function claimedBefore(group: string | undefined, { claims, order }: Guard): readonly string[] {
  const groups = [undefined, ...order];
  const later = new Set(groups.includes(group) ? groups.slice(groups.indexOf(group) + 1) : []);
  return claims.filter((claim) => !later.has(claim.group)).map(({ path }) => path);
}

/** For each entry that is already running: the patterns of the files that may be new to it. */
function gainsSince(
  running: readonly PlacedEntry[],
  entries: readonly PlacedEntry[],
): Map<PlacedEntry, readonly string[]> {
  const byName = new Map(entries.map((entry, place) => [`${entry.group} ${entry.path}`, { entry, place }]));
  const gains = new Map<PlacedEntry, readonly string[]>();
  /** What the entries so far no longer ship. */
  const released: string[] = [];
  const kept: { readonly path: string; readonly place: number }[] = [];
  let lastPlace = 0;
  for (const old of running) {
    const { group, path = "" } = old;
    const now = byName.get(`${group} ${path}`);
    if (now === undefined) {
      released.push(path);
      continue;
    }
    const { entry, place } = now;
    const overtaken = place < lastPlace ? kept.filter((one) => one.place > place).map((one) => one.path) : [];
    gains.set(entry, [...exclusionsOf(old).difference(exclusionsOf(entry)), ...released, ...overtaken]);
    released.push(...exclusionsOf(entry).difference(exclusionsOf(old)));
    kept.push({ path, place });
    lastPlace = Math.max(lastPlace, place);
  }
  return gains;
}

function exclusionsOf({ written }: PlacedEntry): Set<string> {
  return new Set(isSection(written) && Array.isArray(written.excludePaths) ? written.excludePaths : []);
}

function patternOf(written: unknown): string {
  const path = pathOf(written) ?? EVERYTHING;
  if (!isAboutFiles(written)) return path;
  return unlessSystemError(() => compileGlob(withoutVariables(path))) === undefined ? EVERYTHING : path;
}

/** A variable may be what makes its list invalid, so this widens the pattern to the directory before the variable. */
function withoutVariables(pattern: string): string {
  if (!pattern.includes("${")) return pattern;
  const head = literalHead(pattern);
  return `${escapeGlob(head.slice(0, Math.max(0, head.lastIndexOf("/"))))}/**`;
}

/** False only if no file matches both patterns. */
function mayOverlap(a: string, b: string): boolean {
  return literalHead(a).startsWith(literalHead(b)) || literalHead(b).startsWith(literalHead(a));
}

function literalHead(pattern: string): string {
  return pattern.replace(/[\\*?[{$].*/s, "").replace(/\/(?:\.?\/)+/g, "/");
}
