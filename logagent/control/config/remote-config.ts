import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import type { VersionedFile } from "../../../base/versioned-file.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import type { MergedConfig } from "../../../conf/collect/parse-config.ts";
import { CollectConfigError } from "../../../conf/collect/parse-config.ts";
import { type HostLists, hostLists, type Snapshot } from "../../../conf/fleet/host-lists.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { ConnectionState } from "../../../store/client/types.ts";
import type { ConfigState, KeyState } from "../status/config-state.ts";
import { NO_CONFIG } from "../status/config-state.ts";
import { appliedConfig } from "./applied-config.ts";
import { type FollowedHost, HostFollower, type HostFollowerDeps, type HostRead } from "./host-follower.ts";
import { readingOf } from "./host-reading.ts";
import { lostKeys, markSeen, placeOfValue } from "./key-history.ts";
import {
  type KeptSource,
  keptSources,
  type LastGood,
  lastGoodOf,
  readLastGood,
  withFallback,
  withKept,
} from "./last-good.ts";
import { LastGoodWriter } from "./last-good-writer.ts";
import { StoreContact } from "./store-contact.ts";

export interface RemoteConfigDeps extends Pick<HostFollowerDeps, "onWish"> {
  readonly source: Pick<StoreClient, "get" | "txn" | "watch">;
  readonly host: FollowedHost;
  /** Throws CodedError "EBADCONFIG" for lists with any mistake. */
  readonly parse: (lists: HostLists, isLastGood: boolean) => MergedConfig;
  readonly lastGood: Pick<VersionedFile<LastGood>, "read" | "write">;
  /** Takes a whole list that validated; must not throw. */
  readonly apply: (entries: readonly Entry[], revision: number) => void;
  /** Told after every change of {@link RemoteConfig.state}, with {@link HostRead.yieldMs} if a read has brought it. */
  readonly onChange: (yieldMs?: number) => void;
  /** Told of each read, for who wants other keys of the host than its lists. */
  readonly onRead?: (read: HostRead) => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** How long a start waits for the store before the config on disk is used. */
export const STORE_GRACE_MS = 2_000;
const NO_KEYS: Snapshot = new Map();

/**
 * Whose config do I follow? The rule, for each key: **its value in the store that answers now; if that store never had the key, the last
 * good one.** A deleted key is an empty list. Lists that do not validate change nothing but `state`.
 */
export class RemoteConfig {
  readonly #deps: RemoteConfigDeps;
  #state: ConfigState = NO_CONFIG;
  /** The last lists that were looked at. */
  #seen: HostLists | undefined;
  #keyState: KeyState = "unknown";
  /** The keys that have their marker in the store of this stream. */
  readonly #marked = new Set<string>();
  #storeAnswered = false;
  /** The newest one. The disk is read once, and may be behind afterwards. */
  #lastGood: Promise<LastGood | undefined> | undefined;
  readonly #follower: HostFollower;
  readonly #lastGoodWriter: LastGoodWriter;
  readonly #contact: StoreContact;

  constructor(deps: RemoteConfigDeps) {
    this.#deps = deps;
    const { lastGood: file, clock, log: logger, onChange } = deps;
    this.#contact = new StoreContact({ clock, log: logger, onChange });
    const onFailure = () => this.#change({ ...this.#state, saveFailure: this.#lastGoodWriter.failure });
    this.#lastGoodWriter = new LastGoodWriter({ file, onFailure, clock, logger });
    this.#follower = new HostFollower({
      store: deps.source,
      host: deps.host,
      onRead: (read, signal) => this.#onRead(read, signal),
      onWish: deps.onWish,
      onFailure: (error) => this.#contact.failed(errorMessage(error)),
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

  /** Something suggests that the store is another one. */
  startOver(): void {
    this.#follower.startOver();
  }

  get state(): ConfigState {
    const storeAway = this.#contact.away;
    const { isDeniedGroups } = this.#follower;
    const { hasFleet, groups } = this.#deps.host;
    const ofGroups = isDeniedGroups ? { isDeniedGroups } : hasFleet && { groups };
    return { ...this.#state, ...ofGroups, ...(storeAway && { storeAway }) };
  }

  /** What becomes of the connection to the store: a watch that has lost it says nothing. */
  connectionChanged(state: ConnectionState): void {
    const { log } = this.#deps;
    const { endpoint } = state;
    if (state.kind === "connected") {
      log.info({ endpoint }, "connected to the store");
      // A store that is reached, and does not let the config be read, is no better than none.
      if (!this.#follower.isFailing) this.#contact.answered();
    } else {
      // While all members are away it goes from one to the next, for as long as that takes.
      log.debug({ endpoint, reason: state.reason }, "connection to the store lost");
      this.#contact.failed(`${endpoint}: ${state.reason}`);
    }
  }

  /** Works until the signal is aborted, then resolves (the last good config is on disk by then, if the disk takes it). */
  async run(signal: AbortSignal): Promise<void> {
    const fallback = this.#fallBackWhenStoreIsAway(signal);
    await this.#follower.run(signal);
    this.#contact.close();
    await fallback;
    await this.#lastGoodWriter.close();
  }

  async #onRead(read: HostRead, signal: AbortSignal): Promise<void> {
    const { source, host, log, onRead } = this.#deps;
    const kept = await this.#kept();
    const lost = await lostKeys(source, { host, kept, read }, { signal });
    const { lists, stored, missed, isAllLost, keyState } = readingOf(host, { read, kept, lost });
    if (!this.#follower.follows(lists.groups)) return;
    if (!this.#storeAnswered || this.#follower.isFailing)
      log.info({ key: host.keys.list, revision: read.revision }, "store answered");
    this.#storeAnswered = true;
    this.#contact.answered();

    this.#keyState = keyState;
    this.#noteMissed(missed, read.revision);
    if (isAllLost) await this.#keepLastGood();
    else await this.#take(lists, { revision: lists.revision || read.revision, yieldMs: read.yieldMs });
    onRead?.(read);

    if (read.isFirst) this.#marked.clear();
    for (const one of stored.filter((found) => !this.#marked.has(placeOfValue(found)))) {
      await markSeen(source, one, { signal }).catch(ignoreRefusal);
      this.#marked.add(placeOfValue(one));
    }
  }

  async #take(
    lists: HostLists,
    { revision, yieldMs }: Pick<HostRead, "revision" | "yieldMs">,
  ): Promise<void> {
    // A read after a broken watch mostly finds what is known.
    if (lists.digest === this.#seen?.digest && isDeepStrictEqual(placesOf(lists), placesOf(this.#seen)))
      return;
    this.#seen = lists;
    let config: MergedConfig;
    try {
      config = this.#deps.parse(lists, false);
    } catch (error) {
      const reason = errorMessage(error);
      this.#deps.log.error({ revision, reason }, "config refused, the running one stays");
      this.#change({
        ...this.#state,
        failed: { revision, reason, digest: lists.digest, mistakesDigest: mistakesDigest(error) },
      });
      const fallback = (await this.#readLastGood())?.fallback;
      if (fallback?.refusedDigest === lists.digest) this.#goBack(fallback.config);
      else await this.#applyLastGood();
      return;
    }
    const lastGood = lastGoodOf({ key: this.#deps.host.keys.list, revision }, lists, config.merged);
    const before = { lastGood: await this.#readLastGood(), refusedDigest: this.#state.failed?.digest };
    this.#apply(config, { lists, revision, origin: "store" }, yieldMs);
    this.#save(withFallback(lastGood, before), yieldMs);
  }

  /** A rollout had mended what this host refuses, and is taken back. */
  #goBack(before: LastGood): void {
    this.#save(before, 0);
    this.#runKept(before);
  }

  #save(lastGood: LastGood, yieldMs: number): void {
    this.#lastGood = Promise.resolve(lastGood);
    this.#lastGoodWriter.save(lastGood, yieldMs);
  }

  #noteMissed(missed: readonly string[], storeRevision: number): void {
    const storeIsOlder = missed.length > 0;
    if (storeIsOlder === this.#state.storeIsOlder) return;
    if (storeIsOlder) {
      const facts = { storeRevision, keys: missed };
      this.#deps.log.error(
        facts,
        "store has no config and is older than the applied one, the applied one stays",
      );
    }
    this.#change({ ...this.#state, storeIsOlder });
  }

  /** The store has none of the keys. */
  async #keepLastGood(): Promise<void> {
    this.#seen = undefined;
    if (this.#state.failed !== undefined) this.#change({ ...this.#state, failed: undefined });
    await this.#applyLastGood();
  }

  #apply(config: MergedConfig, from: Parameters<typeof appliedConfig>[1], yieldMs = 0): void {
    const { entries, warnings } = config;
    const { revision, origin } = from;
    const { apply, log } = this.#deps;
    apply(entries, revision);
    const isTrusted = origin === "store" && { failed: undefined };
    this.#change({ ...this.#state, ...isTrusted, applied: appliedConfig(config, from) }, yieldMs);
    log.info({ revision, entries: entries.length, origin }, "config applied");
    if (warnings.length > 0) log.warn({ revision, warnings }, "config applied, with slips in it");
  }

  #change(state: ConfigState, yieldMs = 0): void {
    this.#state = state;
    this.#deps.onChange(yieldMs);
  }

  async #fallBackWhenStoreIsAway(signal: AbortSignal): Promise<void> {
    await sleepUnlessAborted(this.#deps.clock, STORE_GRACE_MS, { signal });
    if (!signal.aborted && !this.#storeAnswered) await this.#applyLastGood();
  }

  /** Does nothing when something is applied already. */
  async #applyLastGood(): Promise<void> {
    const { host, log } = this.#deps;
    const lastGood = await this.#readLastGood();
    if (this.#state.applied !== undefined) return;
    if (lastGood === undefined) log.warn({ key: host.keys.list }, "no last good config, waiting for one");
    else this.#runKept(lastGood);
  }

  #runKept(lastGood: LastGood): void {
    const { host, parse, log } = this.#deps;
    try {
      const { revision } = lastGood;
      const lists = hostLists(host, withKept(NO_KEYS, keptSources(lastGood)));
      const config = parse(lists, true);
      log.warn({ revision }, "last good config used");
      this.#apply(config, { lists, revision, origin: "disk" });
    } catch (error) {
      log.error({ reason: errorMessage(error) }, "last good config refused");
    }
  }

  async #kept(): Promise<readonly KeptSource[]> {
    const lastGood = await this.#readLastGood();
    return lastGood === undefined ? [] : keptSources(lastGood);
  }

  #readLastGood(): Promise<LastGood | undefined> {
    const { lastGood: file, host, log } = this.#deps;
    this.#lastGood ??= readLastGood(file, { key: host.keys.list, log });
    return this.#lastGood;
  }
}

/** The same values under new revisions are applied again, because scripts wait for the revision of their put. */
function placesOf({ revision, lists }: HostLists): readonly number[] {
  return [revision, ...lists.map((list) => list.revision)];
}

function mistakesDigest(error: unknown): string {
  const keys =
    error instanceof CollectConfigError ? error.mistakes.map(({ key }) => key) : [errorMessage(error)];
  return hash("sha256", JSON.stringify(keys.sort())).slice(0, 16);
}
