import type { Host } from "../../../conf/fleet/host-lists.ts";
import {
  ALL,
  commonFolder,
  epochsKey,
  groupListKey,
  groupsFolder,
  settingOfKey,
  stagedKey,
  statsRequestKey,
  switchKey,
} from "../../../conf/fleet/keys.ts";
import { isReached, readSwitch } from "../../../conf/fleet/staging.ts";
import { requestedStatsIntervalMs } from "../../../conf/fleet/stats-request.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue, WatchEvent, WatchedRange } from "../../../store/client/types.ts";
import { KeyFollower, type KeyFollowerDeps, type ReadTrigger } from "./key-follower.ts";

/**
 * A change to a group key makes all its hosts read at once, so the read latency indicates how many they are. Non-urgent
 * work is delayed by `minFactor` to `maxFactor` times that latency, so that the store serves all reads before the first
 * status write. A host that skips the read assumes `assumedReadMs`.
 */
const DEFER = { minFactor: 2, maxFactor: 4, readMsMax: 750, assumedReadMs: 500 } as const;

export interface FollowedHost extends Host {
  /** False if `store.key` does not fit the fleet key layout. The host then follows only its own list. */
  readonly hasFleet: boolean;
  /** The login comes from `store.login`. A denial then means that it is being replaced, not that groups are forbidden. */
  readonly hasIssuedLogin?: boolean;
}

/** A host's keys at one revision. */
export interface HostRead {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, KeyValue>;
  /** Keys whose deletion the watch has just reported. */
  readonly deleted: ReadonlySet<string>;
  /** The first read on this watch stream. The store may have been replaced since the previous one. */
  readonly isFirst: boolean;
  /** How long to delay non-urgent follow-up work. 0 if no other host reads for the same reason. */
  readonly deferMs: number;
  /** Whether the read included this key, so that its absence is meaningful. */
  covers(key: string): boolean;
}

export interface HostFollowerDeps extends Pick<KeyFollowerDeps, "onFailure" | "clock" | "random"> {
  readonly store: Pick<StoreClient, "txn" | "watch">;
  readonly host: FollowedHost;
  readonly onRead: (read: HostRead, signal: AbortSignal) => Promise<void>;
  /** Called with the status interval that a console requests, or undefined if none does. */
  readonly onStatusRequest?: ((everyMs: number | undefined) => void) | undefined;
  /** Gets each new value of the host's epochs. They change once a minute, so they cause no read. */
  readonly onEpochs?: ((kv: KeyValue) => void) | undefined;
}

/**
 * Follows a host's own keys and its groups' keys on one watch stream. An event only triggers a read of all keys in one
 * transaction. The events of a revision arrive range by range, so applying them directly would briefly drop a path that
 * moves between groups. The read is skipped if the store marks the events as complete.
 */
export class HostFollower {
  readonly #deps: HostFollowerDeps;
  readonly #follower: KeyFollower;
  #groups: readonly string[];
  #isDenied = false;
  /** The next stream watches only the host's own list. The one after it tries all keys again. */
  #isOwnNext = false;
  #isOwnOnly = false;
  /** A read sets these two flags, and an event may raise them. Events of different ranges arrive in any order. */
  #hasStaged = false;
  #isReached = false;
  /** From the last read. */
  #keys: ReadonlyMap<string, KeyValue> = new Map();
  #revision = 0;

  constructor(deps: HostFollowerDeps) {
    this.#deps = deps;
    this.#groups = [...new Set([...deps.host.groups, ALL])];
    this.#follower = new KeyFollower({
      store: deps.store,
      ranges: () => this.#nextRanges(),
      read: (signal, trigger) => this.#read(signal, trigger),
      matters: (event) => this.#matters(event),
      onFailure: (error) => this.#failed(error),
      clock: deps.clock,
      random: deps.random,
    });
  }

  get isFailing(): boolean {
    return this.#follower.isFailing;
  }

  /** The agent has permission to read its own list, but not the group keys. */
  get isDeniedGroups(): boolean {
    return this.#isDenied;
  }

  /** Reopening the stream would reveal nothing new. */
  get isCurrent(): boolean {
    return this.#follower.isDirect && !this.#isDenied;
  }

  resync(): void {
    this.#follower.resync();
  }

  /** Returns false if these are not the groups that were read, and starts another read with their keys. */
  follows(groups: readonly string[]): boolean {
    if (this.#isOwnOnly) return true;
    if (groups.length === this.#groups.length && groups.every((name) => this.#groups.includes(name)))
      return true;
    this.#groups = groups;
    this.resync();
    return false;
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#follower.run(signal);
  }

  /** The ranges are prefixes, so each includes the staged key of its setting. */
  #nextRanges(): readonly [WatchedRange, ...WatchedRange[]] {
    const { keys, hasFleet } = this.#deps.host;
    this.#isOwnOnly = !hasFleet || this.#isOwnNext;
    this.#isOwnNext = false;
    if (this.#isOwnOnly) return [{ key: keys.list }];
    const groups = this.#groups.flatMap((group) => (group === ALL ? [] : groupListKey(keys.prefix, group)));
    const others = [keys.groups, keys.queries, ...groups, commonFolder(keys.prefix)].map((key) => ({
      key,
      prefix: true,
    }));
    return [{ key: keys.list, prefix: true }, ...others];
  }

  /** A host ignores a rollout until it has a staged key and the switch covers it. So a 1% step makes only 1% read. */
  #matters({ type, kv }: WatchEvent): boolean {
    const { host } = this.#deps;
    const key = kv.key.toString("utf8");
    if (key === epochsKey(host.keys)) {
      this.#deps.onEpochs?.(kv);
      return false;
    }
    if (key === statsRequestKey(host.keys.prefix)) {
      // The event has the whole value, so opening a console page causes no reads.
      if (kv.modRevision > this.#revision)
        this.#deps.onStatusRequest?.(type === "put" ? requestedStatsIntervalMs(kv) : undefined);
      return false;
    }
    if (key === switchKey(host.keys.prefix)) this.#isReached ||= type === "put" && reaches(kv, host);
    else if (type === "put" && isStagedKey(key, host)) this.#hasStaged = true;
    else return true;
    return this.#hasStaged && this.#isReached;
  }

  async #read(signal: AbortSignal, { ranges, events, complete }: ReadTrigger): Promise<number> {
    const { host, onRead } = this.#deps;
    const { revision, keys, readMs } =
      complete === undefined
        ? await this.#readRanges(ranges, signal)
        : {
            revision: complete.revision,
            keys: withEvents(this.#keys, complete.events),
            readMs: DEFER.assumedReadMs,
          };
    [this.#keys, this.#revision] = [keys, revision];
    this.#deps.onStatusRequest?.(requestedStatsIntervalMs(keys.get(statsRequestKey(host.keys.prefix))));
    this.#hasStaged = [...keys.keys()].some((key) => isStagedKey(key, host));
    this.#isReached = reaches(keys.get(switchKey(host.keys.prefix)), host);
    this.#isDenied = this.#isOwnOnly && host.hasFleet;
    const common = commonFolder(host.keys.prefix);
    const covers = (key: string) =>
      ranges.some((range) => range.key === (key.startsWith(common) ? common : key));
    const read = { revision, keys, deleted: deletedKeys(events, revision), covers };
    await onRead({ ...read, deferMs: this.#deferMs(events, readMs), isFirst: events.length === 0 }, signal);
    return revision;
  }

  async #readRanges(ranges: readonly WatchedRange[], signal: AbortSignal) {
    const { store, clock } = this.#deps;
    const success = ranges.map((range) => ({ kind: "range" as const, ...range }));
    const startedAtMs = clock.monotonicMs();
    const { header, responses } = await store.txn({ success }, { signal });
    const kvs = responses.flatMap((response) => (response.kind === "range" ? response.kvs : []));
    const keys = new Map(kvs.map((kv) => [kv.key.toString("utf8"), kv]));
    return { revision: header.revision, keys, readMs: clock.monotonicMs() - startedAtMs };
  }

  #deferMs(events: readonly WatchEvent[], readMs: number): number {
    const { host, random } = this.#deps;
    const shared = groupsFolder(host.keys.prefix);
    if (!events.some(({ kv }) => kv.key.toString("utf8").startsWith(shared))) return 0;
    return (
      Math.min(readMs, DEFER.readMsMax) *
      (DEFER.minFactor + (DEFER.maxFactor - DEFER.minFactor) * random.next())
    );
  }

  /** A role created before groups existed may read only the host's own key. Fall back to that. */
  #failed(error: unknown): void {
    if (!isDenied(error) || this.#isOwnOnly || this.#deps.host.hasIssuedLogin) {
      this.#deps.onFailure(error);
      return;
    }
    this.#isOwnNext = true;
    this.resync();
  }
}

function withEvents(
  before: ReadonlyMap<string, KeyValue>,
  events: readonly WatchEvent[],
): Map<string, KeyValue> {
  const keys = new Map(before);
  for (const { type, kv } of events) {
    if (type === "put") keys.set(kv.key.toString("utf8"), kv);
    else keys.delete(kv.key.toString("utf8"));
  }
  return keys;
}

function reaches(switchKv: KeyValue | undefined, host: Host): boolean {
  const rollout = switchKv && readSwitch(switchKv.value);
  return rollout !== undefined && isReached(host, rollout);
}

function isStagedKey(key: string, { keys }: Host): boolean {
  return key === stagedKey(keys.list) || settingOfKey(keys.prefix, key)?.isStaged === true;
}

/** A deletion with a later revision than the read came from a different store, and is ignored. */
function deletedKeys(events: readonly WatchEvent[], readRevision: number): ReadonlySet<string> {
  const deletions = events.filter(({ type, kv }) => type === "delete" && kv.modRevision <= readRevision);
  return new Set(deletions.map(({ kv }) => kv.key.toString("utf8")));
}
