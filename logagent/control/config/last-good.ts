import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type VersionedFile, versionedFile } from "../../../base/versioned-file.ts";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import { isAboutFiles } from "../../../conf/collect/raw-entry.ts";
import type { HostLists, ListSource, Snapshot, Source } from "../../../conf/fleet/host-lists.ts";
import { settingOfKey } from "../../../conf/fleet/keys.ts";
import type { MergedList } from "../../../conf/fleet/merge-lists.ts";

const sourceSchema = z.object({
  key: z.string(),
  revision: z.int().min(0),
  value: z.string(),
  isStaged: z.boolean(),
  /** Of a list with entries for the journal or syslog. `value` lacks them, so that an older agent ships the files after a downgrade. */
  wholeValue: z.string().optional(),
});

const configSchema = z.object({
  /** The key of the agent's own list: another identity must not run it. */
  key: z.string(),
  revision: z.int().min(0),
  /** The entries for files of the list that ran, JSON text. An agent that knows no groups runs this one after a downgrade. */
  value: z.string(),
  /** The keys that it was made of. Absent: the own key alone, as `value` has it. */
  sources: z.array(sourceSchema).optional(),
});

const contentSchema = configSchema.extend({
  /** While it runs the values of a rollout: what ran before them, because the agent refused the lists of this digest. */
  fallback: z.object({ refusedDigest: z.string(), config: configSchema }).optional(),
});

/** The last collect config that was applied. */
export type LastGood = Readonly<z.output<typeof contentSchema>>;
/** The value of one key, as the agent remembers it. */
export type KeptSource = Readonly<Omit<z.output<typeof sourceSchema>, "wholeValue">>;

/** The file that lets an agent start while the store is down. */
export function lastGoodFile(disk: Disk, path: string): VersionedFile<LastGood> {
  return versionedFile({ disk, path, version: 1, parse: (value) => contentSchema.parse(value) });
}

/** Undefined: there is none, or none that can be read, or it is of another key than `key`. The log then says so. */
export async function readLastGood(
  file: Pick<VersionedFile<LastGood>, "read">,
  { key, log }: { readonly key: string; readonly log: Logger },
): Promise<LastGood | undefined> {
  try {
    const found = await file.read();
    if (found === undefined || found.key === key) return found;
    log.warn({ savedKey: found.key, key }, "last good config is of another key, not used");
  } catch (error) {
    log.error({ reason: errorMessage(error) }, "last good config not readable");
  }
  return undefined;
}

/** What is kept of lists that validated. `key` is that of the own list. */
export function lastGoodOf(
  { key, revision }: Pick<LastGood, "key" | "revision">,
  { lists, membership }: Pick<HostLists, "lists" | "membership">,
  merged: MergedList,
): LastGood {
  const sources = [...[membership ?? []].flat().map(keptSource), ...lists.map(keptList)];
  const [first] = sources;
  if (first === undefined) return { key, revision, value: "[]" };
  const entries = merged.entries.map(({ written }) => written).filter(isAboutFiles);
  const isOwnAlone = sources.length === 1 && first.key === key && !first.isStaged && !("wholeValue" in first);
  // An older agent refuses the field `off`, also where it is false.
  if (isOwnAlone && isDeepStrictEqual(readEntries(Buffer.from(first.value)), entries))
    return { key, revision, value: first.value };
  return { key, revision, value: JSON.stringify(entries), sources };
}

/** A host that refuses the plain keys cannot return to them when a rollout is taken back. So it keeps what ran before. */
export function withFallback(
  next: LastGood,
  before: { readonly lastGood: LastGood | undefined; readonly refusedDigest: string | undefined },
): LastGood {
  if (!keptSources(next).some(({ isStaged }) => isStaged)) return next;
  const { lastGood = { key: next.key, revision: 0, value: "[]" }, refusedDigest } = before;
  const fallback = lastGood.fallback ?? (refusedDigest && { refusedDigest, config: lastGood });
  return fallback ? { ...next, fallback } : next;
}

export function keptSources({ key, revision, value, sources }: LastGood): readonly KeptSource[] {
  if (sources === undefined) return [{ key, revision, value, isStaged: false }];
  return sources.map(({ wholeValue, ...source }) => ({ ...source, value: wholeValue ?? source.value }));
}

/** The lists that ran, in the order in which they count. */
export function keptLists(
  lastGood: LastGood,
  prefix: string,
): readonly Pick<ListSource, "group" | "value">[] {
  return keptSources(lastGood).flatMap(({ key, value }) => {
    const setting = key === lastGood.key ? undefined : settingOfKey(prefix, key);
    if (setting?.kind === "host groups") return [];
    return { group: setting?.kind === "group list" ? setting.group : undefined, value: Buffer.from(value) };
  });
}

/** The keys of the store, with what the agent has kept in place of some that it lacks. */
export function withKept(snapshot: Snapshot, kept: readonly KeptSource[]): Snapshot {
  const values = new Map(
    kept.map(({ key, revision, value }) => [key, { value: Buffer.from(value), modRevision: revision }]),
  );
  return { get: (key) => snapshot.get(key) ?? values.get(key) };
}

function keptSource({ key, revision, value, isStaged }: Source): KeptSource {
  return { key, revision, value: Buffer.from(value).toString("utf8"), isStaged };
}

function keptList(list: ListSource): z.output<typeof sourceSchema> {
  const kept = keptSource(list);
  const entries = readEntries(list.value);
  if (entries.every(isAboutFiles)) return kept;
  return { ...kept, value: JSON.stringify(entries.filter(isAboutFiles)), wholeValue: kept.value };
}
