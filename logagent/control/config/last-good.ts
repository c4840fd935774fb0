import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { isUnreadable, type VersionedFile, versionedFile } from "../../../base/fs/versioned-file.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { isAboutFiles } from "../../../conf/collect/entry.ts";
import { readEntries } from "../../../conf/collect/parse-config.ts";
import type { HostLists, ListSource, Snapshot, Source } from "../../../conf/fleet/host-lists.ts";
import { settingOfKey } from "../../../conf/fleet/keys.ts";
import type { MergedList } from "../../../conf/fleet/merge-lists.ts";

const sourceSchema = z.object({
  key: z.string(),
  revision: z.int().min(0),
  value: z.string(),
  isStaged: z.boolean(),
  /** The full list, if it has journal or syslog entries. `value` omits those, so that a downgraded agent accepts it. */
  wholeValue: z.string().optional(),
});

const configSchema = z.object({
  /** The key of the agent's own list. The config is ignored under any other identity. */
  key: z.string(),
  revision: z.int().min(0),
  /** The file entries of the merged list, as JSON. An agent downgraded to a version without groups runs this. */
  value: z.string(),
  /** The keys that were merged. If absent, `value` is the host's own key and the only source. */
  sources: z.array(sourceSchema).optional(),
});

const contentSchema = configSchema.extend({
  /** During a rollout: the config that ran before it, if the agent had rejected the plain lists with this digest. */
  fallback: z.object({ refusedDigest: z.string(), config: configSchema }).optional(),
  /** The keys that have gone back to these earlier revisions, and what the config has lost, in words. */
  wentBack: z
    .object({
      keys: z.array(sourceSchema.pick({ key: true, revision: true })),
      lost: z.string(),
      exposesData: z.boolean(),
    })
    .optional(),
});

/** The revision of a last good config that came from `collect` or `collectFile`, and was never in a store. */
export const LOCAL_REVISION = 0;

/** The last collect config that was applied. */
export type LastGood = Readonly<z.output<typeof contentSchema>>;
export type SavedSource = Readonly<Omit<z.output<typeof sourceSchema>, "wholeValue">>;

/** The file that lets an agent start while the store is down. */
export function lastGoodFile(disk: Disk, path: string): VersionedFile<LastGood> {
  return versionedFile({ disk, path, version: 1, parse: (value) => contentSchema.parse(value) });
}

/** Undefined if the file is missing. Also undefined, and logged, if it is damaged or for another `key`. Throws disk errors. */
export async function readLastGood(
  file: Pick<VersionedFile<LastGood>, "read">,
  { key, log }: { readonly key: string; readonly log: Logger },
): Promise<LastGood | undefined> {
  try {
    const found = await file.read();
    if (found === undefined || found.key === key) return found;
    log.warn({ savedKey: found.key, key }, "ignoring the last good config, which belongs to another key");
  } catch (error) {
    if (isUnreadable(error)) throw error;
    log.error({ reason: errorMessage(error) }, "last good config not readable");
  }
  return undefined;
}

/** Builds the file content from validated lists. `key` is the key of the host's own list. */
export function lastGoodOf(
  { key, revision }: Pick<LastGood, "key" | "revision">,
  { lists, membership }: Pick<HostLists, "lists" | "membership">,
  merged: MergedList,
): LastGood {
  const sources = [...[membership ?? []].flat().map(savedSource), ...lists.map(savedList)];
  const [first] = sources;
  if (first === undefined) return { key, revision, value: "[]" };
  const entries = merged.entries.map(({ written }) => written).filter(isAboutFiles);
  const isOwnAlone = sources.length === 1 && first.key === key && !first.isStaged && !("wholeValue" in first);
  // Older agents reject the field `off`, even if it is false.
  if (isOwnAlone && isDeepStrictEqual(readEntries(Buffer.from(first.value)), entries))
    return { key, revision, value: first.value };
  return { key, revision, value: JSON.stringify(entries), sources };
}

/** A host that rejected the plain keys cannot return to them after a rollback, so it saves what ran before. */
export function withFallback(
  next: LastGood,
  before: { readonly lastGood: LastGood | undefined; readonly refusedDigest: string | undefined },
): LastGood {
  if (!savedSources(next).some(({ isStaged }) => isStaged)) return next;
  const { lastGood = { key: next.key, revision: 0, value: "[]" }, refusedDigest } = before;
  const fallback = lastGood.fallback ?? (refusedDigest && { refusedDigest, config: lastGood });
  return fallback ? { ...next, fallback } : next;
}

export function savedSources({ key, revision, value, sources }: LastGood): readonly SavedSource[] {
  if (sources === undefined) return [{ key, revision, value, isStaged: false }];
  return sources.map(({ wholeValue, ...source }) => ({ ...source, value: wholeValue ?? source.value }));
}

/** The saved lists, in merge order. */
export function savedLists(
  lastGood: LastGood,
  prefix: string,
): readonly Pick<ListSource, "group" | "value">[] {
  return savedSources(lastGood).flatMap(({ key, value }) => {
    const setting = key === lastGood.key ? undefined : settingOfKey(prefix, key);
    if (setting?.kind === "host groups") return [];
    return { group: setting?.kind === "group list" ? setting.group : undefined, value: Buffer.from(value) };
  });
}

/** The store's keys, with saved values filling in for missing ones. */
export function withSaved(snapshot: Snapshot, saved: readonly SavedSource[]): Snapshot {
  const values = new Map(
    saved.map(({ key, revision, value }) => [key, { value: Buffer.from(value), modRevision: revision }]),
  );
  return { get: (key) => snapshot.get(key) ?? values.get(key) };
}

function savedSource({ key, revision, value, isStaged }: Source): SavedSource {
  return { key, revision, value: Buffer.from(value).toString("utf8"), isStaged };
}

function savedList(list: ListSource): z.output<typeof sourceSchema> {
  const saved = savedSource(list);
  const entries = readEntries(list.value);
  if (entries.every(isAboutFiles)) return saved;
  return { ...saved, value: JSON.stringify(entries.filter(isAboutFiles)), wholeValue: saved.value };
}

/** Interval between retries of a failed write. A newer config does not shorten it. */
export const LAST_GOOD_RETRY_MS = 5_000;

export interface LastGoodWriterOptions {
  readonly file: Pick<VersionedFile<LastGood>, "write">;
  /** Called after every change of {@link LastGoodWriter.failure}. */
  readonly onFailure: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Persists the last good config, one write at a time. Configs saved during a write are coalesced to the newest. */
export class LastGoodWriter {
  readonly #options: LastGoodWriterOptions;
  readonly #closing = new AbortController();
  #newest: LastGood | undefined;
  #writing: Promise<void> | undefined;
  #failure: string | undefined;

  constructor(options: LastGoodWriterOptions) {
    this.#options = options;
  }

  /** The error message of the last write, if it failed. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Writes after `delayMs` or at `close()`, and retries until it succeeds or a newer config is saved. */
  save(content: LastGood, delayMs = 0): void {
    this.#newest = content;
    this.#writing ??= this.#writeAll(delayMs);
  }

  /** Resolves when the newest config is on disk, or one final attempt has failed. Idempotent; never rejects. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#writing;
  }

  async #writeAll(delayMs: number): Promise<void> {
    const { clock } = this.#options;
    if (delayMs > 0) await sleepUnlessAborted(clock, delayMs, this.#closing);
    while (this.#newest !== undefined) {
      const content = this.#newest;
      const isLast = this.#closing.signal.aborted;
      if (await this.#write(content)) {
        if (this.#newest === content) this.#newest = undefined;
      } else {
        if (isLast) break;
        await sleepUnlessAborted(clock, LAST_GOOD_RETRY_MS, this.#closing);
      }
    }
    this.#writing = undefined;
  }

  /** Returns false on failure. */
  async #write(content: LastGood): Promise<boolean> {
    const { file, logger } = this.#options;
    const { revision } = content;
    const isRetry = this.#failure !== undefined;
    try {
      await file.write(content);
    } catch (error) {
      const reason = errorMessage(error);
      if (!isRetry) {
        const what =
          "cannot save the last good config; a restart while the store is unreachable would use an older config";
        logger.error({ revision, reason }, what);
      }
      this.#fail(reason);
      return false;
    }
    if (isRetry) logger.info({ revision }, "last good config saved after an earlier failure");
    this.#fail(undefined);
    return true;
  }

  #fail(failure: string | undefined): void {
    if (failure === this.#failure) return;
    this.#failure = failure;
    this.#options.onFailure();
  }
}
