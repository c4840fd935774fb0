import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import type { VersionedFile } from "../../../base/fs/versioned-file.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { CollectConfigError, type MergedConfig, readEntries } from "../../../conf/collect/parse-config.ts";
import { storedDigests } from "../../../conf/fleet/entry-digests.ts";
import {
  type Host,
  type HostLists,
  hostLists,
  type Snapshot,
  type Source,
} from "../../../conf/fleet/host-lists.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { ConnectionState } from "../../../store/client/types.ts";
import { type AppliedConfig, type ConfigState, type KeyState, NO_CONFIG } from "../status/config-state.ts";
import { type FollowedHost, HostFollower, type HostFollowerDeps, type HostRead } from "./host-follower.ts";
import { lostKeys, markSeen, valueKey } from "./key-history.ts";
import {
  type LastGood,
  LastGoodWriter,
  LOCAL_REVISION,
  lastGoodOf,
  readLastGood,
  type SavedSource,
  savedSources,
  withFallback,
  withSaved,
} from "./last-good.ts";
import { StoreAvailability } from "./store-availability.ts";
import { usableLists } from "./usable-lists.ts";
import { type Past, type WentBack, wentBack } from "./went-back.ts";

export interface RemoteConfigDeps extends Pick<HostFollowerDeps, "onStatusRequest" | "onEpochs"> {
  readonly source: Pick<StoreClient, "get" | "txn" | "watch">;
  readonly host: FollowedHost;
  /** Throws CodedError "EBADCONFIG" if any list is invalid. */
  readonly parse: (lists: HostLists, isLastGood: boolean) => MergedConfig;
  readonly lastGood: Pick<VersionedFile<LastGood>, "read" | "write">;
  /** Receives the complete, validated list. Must not throw. */
  readonly apply: (entries: readonly Entry[], revision: number) => void;
  /** Called after every change of {@link RemoteConfig.state}, with {@link HostRead.deferMs} if a read caused it. */
  readonly onChange: (deferMs?: number) => void;
  /** Called with each read, for consumers of the host's other keys. */
  readonly onRead?: (read: HostRead) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** How long startup waits for the store before it uses the last good config. */
export const STORE_GRACE_MS = 2_000;
/** After a restore, a config that would expose data waits this long, so that a controller or a script can replace it first. */
export const WENT_BACK_GRACE_MS = 30_000;
const NO_KEYS: Snapshot = new Map();

/**
 * Follows the collect config in the store. Each key takes its value from the store, or from the last good config if
 * that store never had the key. A deleted key is an empty list. An invalid list keeps its last good value.
 */
export class RemoteConfig {
  readonly #deps: RemoteConfigDeps;
  #state: ConfigState = NO_CONFIG;
  /** The lists that were validated last, successfully or not. */
  #seen: HostLists | undefined;
  #keyState: KeyState = "unknown";
  /** Keys whose marker has been handled on the current stream. */
  readonly #marked = new Set<string>();
  /** The keys that the store had lost at the last read. */
  #missed: readonly string[] = [];
  /** The last read came over a direct connection that has not broken since, so a resync reads the same store. */
  #isSameStore = false;
  #wentBack: WentBack | undefined;
  /** See WENT_BACK_GRACE_MS. Undefined unless the config has just gone back. */
  #grace: { isOver: boolean } | undefined;
  readonly #closing = new AbortController();
  #hasStoreResponded = false;
  /** Why the last good config is unreadable. */
  #readFailure: string | undefined;
  /** Cached. The file is read once, and may lag behind afterwards. */
  #lastGood: Promise<LastGood | undefined> | undefined;
  readonly #follower: HostFollower;
  readonly #lastGoodWriter: LastGoodWriter;
  readonly #availability: StoreAvailability;

  constructor(deps: RemoteConfigDeps) {
    this.#deps = deps;
    const { lastGood: file, clock, log: logger, onChange } = deps;
    this.#availability = new StoreAvailability({ clock, log: logger, onChange });
    const onFailure = () => this.#change({ ...this.#state, saveFailure: this.#lastGoodWriter.failure });
    this.#lastGoodWriter = new LastGoodWriter({ file, onFailure, clock, logger });
    this.#follower = new HostFollower({
      store: deps.source,
      host: deps.host,
      onRead: (read, signal) => this.#onRead(read, signal),
      onEpochs: deps.onEpochs,
      onStatusRequest: deps.onStatusRequest,
      onFailure: (error) => {
        this.#isSameStore = false;
        this.#availability.failed(errorMessage(error));
      },
      clock,
      random: deps.random,
    });
  }

  get keyState(): KeyState {
    return this.#keyState;
  }

  get isCurrent(): boolean {
    return this.#follower.isCurrent;
  }

  /** Call this when the store may have been replaced. */
  resync(): void {
    this.#follower.resync();
  }

  get state(): ConfigState {
    const storeAway = this.#availability.outage;
    const { isDeniedGroups } = this.#follower;
    const { hasFleet, groups } = this.#deps.host;
    const ofGroups = isDeniedGroups ? { isDeniedGroups } : hasFleet && { groups };
    return {
      ...this.#state,
      ...ofGroups,
      ...(storeAway && { storeAway }),
      ...(this.#wentBack && { wentBack: this.#wentBack }),
    };
  }

  /** Needed because a watch does not report a lost connection. */
  connectionChanged(state: ConnectionState): void {
    const { log } = this.#deps;
    const { endpoint } = state;
    this.#isSameStore = false;
    if (state.kind === "connected") {
      log.info({ endpoint }, "connected to the store");
      // A store that accepts connections but fails the reads still counts as unavailable.
      if (!this.#follower.isFailing) this.#availability.succeeded();
    } else {
      // Debug level, because the client cycles through the members for as long as the outage lasts.
      log.debug({ endpoint, reason: state.reason }, "connection to the store lost");
      this.#availability.failed(`${endpoint}: ${state.reason}`);
    }
  }

  /** Runs until the signal is aborted, then flushes the last good config. */
  async run(signal: AbortSignal): Promise<void> {
    const fallback = this.#fallBackAfterGrace(signal);
    await this.#follower.run(signal);
    this.#closing.abort("closed");
    this.#availability.close();
    await fallback;
    await this.#lastGoodWriter.close();
  }

  async #onRead(read: HostRead, signal: AbortSignal): Promise<void> {
    const { source, host, log, onRead } = this.#deps;
    const all = await this.#savedSources();
    const saved = all.filter(({ revision }) => revision !== LOCAL_REVISION);
    const lost = await lostKeys(source, { host, saved, read }, { signal });
    const { lists, stored, missed, isAllLost, keyState } = resolveLists(host, { read, saved, lost });
    if (!this.#follower.follows(lists.groups)) return;
    // Only the last good config tells whether the store has lost this host's keys. The follower retries.
    if (stored.length === 0 && this.#readFailure !== undefined)
      throw new CodedError("EUNREADABLE", `Cannot read the last good config: ${this.#readFailure}`);
    if (!this.#hasStoreResponded || this.#follower.isFailing)
      log.info({ key: host.keys.list, revision: read.revision }, "config read from the store");
    this.#hasStoreResponded = true;
    this.#availability.succeeded();

    this.#keyState = keyState;
    // A lost key that appears while the agent watches was written just now, whatever its revision.
    const refilled = read.isFirst && !this.#isSameStore ? [] : this.#missed;
    this.#isSameStore = this.#follower.isCurrent;
    this.#noteWentBack(lists, { lastGood: await this.#readLastGood(), refilled });
    this.#noteMissed(missed, read.revision);
    // An agent that joins a store runs its local config until the store has any config for it.
    const isJoining = stored.length === 0 && all.some(isLocalWithEntries);
    if (isAllLost || isJoining || this.#grace?.isOver === false) await this.#keepLastGood();
    else
      await this.#validateAndApply(lists, {
        revision: lists.revision || read.revision,
        deferMs: read.deferMs,
      });
    onRead?.(read);

    if (read.isFirst) this.#marked.clear();
    for (const one of stored.filter((found) => !this.#marked.has(valueKey(found)))) {
      await markSeen(source, one, { signal }).catch(ignoreRefusal);
      this.#marked.add(valueKey(one));
    }
  }

  async #validateAndApply(
    lists: HostLists,
    { revision, deferMs }: Pick<HostRead, "revision" | "deferMs">,
  ): Promise<void> {
    // A read after a broken watch usually finds no change.
    if (lists.digest === this.#seen?.digest && isDeepStrictEqual(revisionsOf(lists), revisionsOf(this.#seen)))
      return;
    this.#seen = lists;
    const before = { lastGood: await this.#readLastGood(), refusedDigest: this.#state.failed?.digest };
    let config: MergedConfig;
    try {
      config = this.#deps.parse(lists, false);
    } catch (error) {
      const reason = errorMessage(error);
      this.#deps.log.error({ revision, reason }, "config rejected, keeping its last good value");
      this.#change({
        ...this.#state,
        failed: { revision, reason, digest: lists.digest, mistakesDigest: mistakesDigest(error) },
      });
      return await this.#applyUsable(lists, before);
    }
    const lastGood = lastGoodOf({ key: this.#deps.host.keys.list, revision }, lists, config.merged);
    this.#state = { ...this.#state, failed: undefined };
    this.#apply(config, { lists, revision, origin: "store" }, deferMs);
    this.#save(withFallback(lastGood, before), deferMs);
  }

  /** Applies the valid ones among rejected lists. */
  async #applyUsable(wanted: HostLists, before: Parameters<typeof withFallback>[1]): Promise<void> {
    const { host, parse } = this.#deps;
    const fallback = before.lastGood?.fallback;
    if (fallback?.refusedDigest === wanted.digest) return this.#rollBack(fallback.config);
    const saved = before.lastGood === undefined ? [] : savedSources(before.lastGood);
    // A joining agent keeps its local config until the store's is valid as a whole.
    const usable = saved.some(isLocalWithEntries) ? undefined : usableLists({ host, wanted, saved, parse });
    if (usable === undefined) return await this.#applyLastGood();
    const { lists, config, revision } = usable;
    this.#apply(config, { lists, revision, origin: "store" });
    const lastGood = lastGoodOf({ key: host.keys.list, revision: lists.revision }, lists, config.merged);
    this.#save(withFallback(lastGood, before), 0);
  }

  #noteWentBack(lists: HostLists, { lastGood, refilled }: Pick<Past, "lastGood" | "refilled">): void {
    const { host, clock, log, onChange } = this.#deps;
    const found = wentBack(lists, { lastGood, refilled, known: this.#wentBack, prefix: host.keys.prefix });
    if (!isDeepStrictEqual(found, this.#wentBack)) {
      this.#wentBack = found;
      if (found !== undefined) log.error(found, "collect config went back to an earlier revision");
      onChange(0);
    }
    if (found?.exposesData !== true || found.lost === lastGood?.wentBack?.lost) this.#grace = undefined;
    else if (this.#grace === undefined) {
      const grace = { isOver: false };
      this.#grace = grace;
      void sleepUnlessAborted(clock, WENT_BACK_GRACE_MS, this.#closing).then(() => {
        grace.isOver = true;
        if (this.#grace === grace) this.resync();
      });
    }
  }

  /** A rollout replaced lists that this host rejects, and has been rolled back. */
  #rollBack(before: LastGood): void {
    this.#save(before, 0);
    this.#applySaved(before);
  }

  #save({ wentBack: _, ...config }: LastGood, deferMs: number): void {
    const lastGood = { ...config, ...(this.#wentBack && { wentBack: this.#wentBack }) };
    this.#lastGood = Promise.resolve(lastGood);
    this.#lastGoodWriter.save(lastGood, deferMs);
  }

  #noteMissed(missed: readonly string[], storeRevision: number): void {
    this.#missed = missed;
    const storeIsOlder = missed.length > 0;
    if (storeIsOlder === this.#state.storeIsOlder) return;
    if (storeIsOlder) {
      const facts = { storeRevision, keys: missed };
      this.#deps.log.error(
        facts,
        "store has no config and is older than the running config, keeping the running config",
      );
    }
    this.#change({ ...this.#state, storeIsOlder });
  }

  /** For a store that has none of the keys, or whose keys have just gone back. */
  async #keepLastGood(): Promise<void> {
    this.#seen = undefined;
    if (this.#state.failed !== undefined) this.#change({ ...this.#state, failed: undefined });
    await this.#applyLastGood();
  }

  #apply(config: MergedConfig, from: Parameters<typeof appliedConfig>[1], deferMs = 0): void {
    const { entries, warnings } = config;
    const { revision, origin } = from;
    const { apply, log } = this.#deps;
    apply(entries, revision);
    this.#change({ ...this.#state, applied: appliedConfig(config, from) }, deferMs);
    log.info({ revision, entries: entries.length, origin }, "config applied");
    if (warnings.length > 0) log.warn({ revision, warnings }, "config applied, with warnings");
  }

  #change(state: ConfigState, deferMs = 0): void {
    this.#state = state;
    this.#deps.onChange(deferMs);
  }

  async #fallBackAfterGrace(signal: AbortSignal): Promise<void> {
    await sleepUnlessAborted(this.#deps.clock, STORE_GRACE_MS, { signal });
    if (!signal.aborted && !this.#hasStoreResponded) await this.#applyLastGood();
    while (!signal.aborted && this.#state.applied === undefined && this.#readFailure !== undefined) {
      await sleepUnlessAborted(this.#deps.clock, STORE_GRACE_MS, { signal });
      if (!signal.aborted && (await this.#readLastGood()) !== undefined) return await this.#applyLastGood();
    }
  }

  /** Does nothing if a config is already applied. */
  async #applyLastGood(): Promise<void> {
    const { host, log } = this.#deps;
    const lastGood = await this.#readLastGood();
    if (this.#state.applied !== undefined) return;
    if (lastGood === undefined) log.warn({ key: host.keys.list }, "no last good config, waiting for one");
    else this.#applySaved(lastGood);
  }

  #applySaved(lastGood: LastGood): void {
    const { host, parse, log } = this.#deps;
    try {
      const { revision } = lastGood;
      const lists = hostLists(host, withSaved(NO_KEYS, savedSources(lastGood)));
      const config = parse(lists, true);
      log.warn({ revision }, "using the last good config");
      this.#apply(config, { lists, revision, origin: "disk" });
    } catch (error) {
      log.error({ reason: errorMessage(error) }, "last good config rejected");
    }
  }

  async #savedSources(): Promise<readonly SavedSource[]> {
    const lastGood = await this.#readLastGood();
    return lastGood === undefined ? [] : savedSources(lastGood);
  }

  async #readLastGood(): Promise<LastGood | undefined> {
    const { lastGood: file, host, log } = this.#deps;
    this.#lastGood ??= readLastGood(file, { key: host.keys.list, log });
    const reading = this.#lastGood;
    try {
      const lastGood = await reading;
      this.#readFailure = undefined;
      return lastGood;
    } catch (error) {
      const reason = errorMessage(error);
      if (reason !== this.#readFailure) log.error({ reason }, "last good config not readable, retrying");
      this.#readFailure = reason;
      if (this.#lastGood === reading) this.#lastGood = undefined;
      return undefined;
    }
  }
}

function isLocalWithEntries({ revision, value }: SavedSource): boolean {
  return revision === LOCAL_REVISION && readEntries(Buffer.from(value)).length > 0;
}

/** Equal values at new revisions are applied again, because scripts wait for the revision of their put. */
function revisionsOf({ revision, lists }: HostLists): readonly number[] {
  return [revision, ...lists.map((list) => list.revision)];
}

function mistakesDigest(error: unknown): string {
  const keys =
    error instanceof CollectConfigError ? error.issues.map(({ key }) => key) : [errorMessage(error)];
  return hash("sha256", JSON.stringify(keys.sort())).slice(0, 16);
}

/** A host's lists, resolved from one read of the store. */
interface ResolvedLists {
  readonly lists: HostLists;
  /** The values that came from the store. */
  readonly stored: readonly Source[];
  /** The keys in use that the store has lost. */
  readonly missed: readonly string[];
  /** The store has lost all keys of the last good config, and has no others for this host. */
  readonly isAllLost: boolean;
  readonly keyState: KeyState;
}

/** The last good config fills in for keys that the store has `lost`, and for those that the read did not cover. */
function resolveLists(
  host: Host,
  { read, saved, lost }: { readonly read: HostRead } & Record<"saved" | "lost", readonly SavedSource[]>,
): ResolvedLists {
  const fallbacks = [...lost, ...saved.filter(({ key }) => !read.covers(key))];
  const lists = hostLists(host, withSaved(read.keys, fallbacks));
  const sources = [lists.membership ?? [], lists.lists].flat();
  const stored = sources.filter(({ key }) => !fallbacks.some((one) => one.key === key));
  const missed = lost.map(({ key }) => key).filter((key) => sources.some((one) => one.key === key));
  const isOwn = (key: string) => key === host.keys.list || key === host.keys.groups;
  const ofMissing = missed.some(isOwn) ? "lost" : "none";
  return {
    lists,
    stored,
    missed,
    isAllLost: missed.length > 0 && missed.length === saved.length && stored.length === 0,
    keyState: stored.some(({ key }) => isOwn(key)) ? "present" : ofMissing,
  };
}

/** Summarizes the running config for the status and the metrics. */
export function appliedConfig(
  { entries, warnings, merged }: MergedConfig,
  from: { readonly lists: HostLists } & Pick<AppliedConfig, "revision" | "origin">,
): AppliedConfig {
  const { lists, digest, groups } = from.lists;
  const { conflicts } = merged;
  const sources = lists.map(({ group, revision, isStaged }) => ({
    ...(group !== undefined && { group }),
    revision,
    ...(isStaged && { staged: isStaged }),
  }));
  const isOwnAlone = lists.every(
    (list) => list.group === undefined && !list.isStaged && list.revision === from.revision,
  );
  return {
    revision: from.revision,
    entries: entries.length,
    origin: from.origin,
    ...(warnings.length > 0 && { warnings }),
    paths: entries.map(({ path }) => path),
    entryDigests: storedDigests(merged),
    digest,
    groups,
    ...(!isOwnAlone && { sources }),
    ...(conflicts.length > 0 && { conflicts }),
  };
}
