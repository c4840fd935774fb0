import type { Host } from "../../../conf/fleet/host-lists.ts";
import {
  ALL,
  commonFolder,
  figuresKey,
  groupListKey,
  groupsFolder,
  settingOfKey,
  stagedKey,
  switchKey,
} from "../../../conf/fleet/keys.ts";
import { isReached, readSwitch } from "../../../conf/fleet/staging.ts";
import { wishedEveryMs } from "../../../conf/fleet/stats-request.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue, WatchEvent, WatchedRange } from "../../../store/client/types.ts";
import { KeyFollower, type KeyFollowerDeps, type News } from "./key-follower.ts";

/**
 * A key of a group makes all its hosts read at once, and the time of that read shows how many they are. What can wait then waits for
 * `least` to `most` times as long, so that the store serves the last host's read before the first host's status. A host that
 * needs no read cannot tell how many they are, and counts with `unaskedMs`.
 */
const YIELD = { least: 2, most: 4, readMsMax: 750, unaskedMs: 500 } as const;

/** An agent under one identity. */
export interface FollowedHost extends Host {
  /** False: its `store.key` has no place for groups, and it follows its own list alone. */
  readonly hasFleet: boolean;
}

/** The keys of a host, as of one revision. */
export interface HostRead {
  readonly revision: number;
  readonly keys: ReadonlyMap<string, KeyValue>;
  /** Keys whose deletion the stream has just told of. */
  readonly deleted: ReadonlySet<string>;
  /** The first read of its stream: the store may be another one than before. */
  readonly isFirst: boolean;
  /** How long to put off what follows from this read and is not urgent. 0: no other host reads for the same reason. */
  readonly yieldMs: number;
  /** Whether a key was asked for, so that its absence means something. */
  covers(key: string): boolean;
}

export interface HostFollowerDeps extends Pick<KeyFollowerDeps, "onFailure" | "clock" | "random"> {
  readonly store: Pick<StoreClient, "txn" | "watch">;
  readonly host: FollowedHost;
  readonly onRead: (read: HostRead, signal: AbortSignal) => Promise<void>;
  /** Told how often a console asks for the status. Undefined: none does. */
  readonly onWish?: ((everyMs: number | undefined) => void) | undefined;
}

/**
 * Follows a host's own keys and those of its groups, on one stream. An event only says that something has changed. All keys are then
 * read in one transaction, because the events of one revision come range by range: a path that moves from one group to another would
 * be in neither for a moment. The read is left out where the store says that the stream has told all.
 */
export class HostFollower {
  readonly #deps: HostFollowerDeps;
  readonly #follower: KeyFollower;
  #groups: readonly string[];
  #isDenied = false;
  /** The next stream asks for the own list alone. The one after it tries all keys again. */
  #isOwnNext = false;
  #isOwnOnly = false;
  /** A read sets these two, and an event may raise them. Events of different ranges come in any order. */
  #hasStaged = false;
  #isReached = false;
  /** Of the last read. */
  #keys: ReadonlyMap<string, KeyValue> = new Map();
  #revision = 0;

  constructor(deps: HostFollowerDeps) {
    this.#deps = deps;
    this.#groups = [...new Set([...deps.host.groups, ALL])];
    this.#follower = new KeyFollower({
      store: deps.store,
      ranges: () => this.#nextRanges(),
      read: (signal, news) => this.#read(signal, news),
      matters: (event) => this.#matters(event),
      onFailure: (error) => this.#failed(error),
      clock: deps.clock,
      random: deps.random,
    });
  }

  get isFailing(): boolean {
    return this.#follower.isFailing;
  }

  /** The store lets the agent read its own list, and not the keys of groups. */
  get isDeniedGroups(): boolean {
    return this.#isDenied;
  }

  /** A new stream would show nothing that this one does not tell. */
  get isCurrent(): boolean {
    return this.#follower.isDirect && !this.#isDenied;
  }

  startOver(): void {
    this.#follower.startOver();
  }

  /** False: these are other groups than were read. Another read follows, with their keys. */
  follows(groups: readonly string[]): boolean {
    if (this.#isOwnOnly) return true;
    if (groups.length === this.#groups.length && groups.every((name) => this.#groups.includes(name)))
      return true;
    this.#groups = groups;
    this.startOver();
    return false;
  }

  /** Resolves when the signal is aborted. */
  run(signal: AbortSignal): Promise<void> {
    return this.#follower.run(signal);
  }

  /** Each range of a setting takes in its staged key. */
  #nextRanges(): readonly [WatchedRange, ...WatchedRange[]] {
    const { keys, hasFleet } = this.#deps.host;
    this.#isOwnOnly = !hasFleet || this.#isOwnNext;
    this.#isOwnNext = false;
    if (this.#isOwnOnly) return [{ key: keys.list }];
    const groups = this.#groups.flatMap((group) => (group === ALL ? [] : groupListKey(keys.prefix, group)));
    const others = [keys.groups, keys.questions, ...groups, commonFolder(keys.prefix)].map((key) => ({
      key,
      prefix: true,
    }));
    return [{ key: keys.list, prefix: true }, ...others];
  }

  /** A rollout is nothing to a host until it has a staged key and the switch reaches it. So a step of 1 % makes 1 % of the hosts read. */
  #matters({ type, kv }: WatchEvent): boolean {
    const { host } = this.#deps;
    const key = kv.key.toString("utf8");
    if (key === figuresKey(host.keys.prefix)) {
      // The event says it all, so a page that opens makes no host read.
      if (kv.modRevision > this.#revision)
        this.#deps.onWish?.(type === "put" ? wishedEveryMs(kv) : undefined);
      return false;
    }
    if (key === switchKey(host.keys.prefix)) this.#isReached ||= type === "put" && reaches(kv, host);
    else if (type === "put" && isStagedKey(key, host)) this.#hasStaged = true;
    else return true;
    return this.#hasStaged && this.#isReached;
  }

  async #read(signal: AbortSignal, { ranges, events, complete }: News): Promise<number> {
    const { host, onRead } = this.#deps;
    const { revision, keys, readMs } =
      complete === undefined
        ? await this.#ask(ranges, signal)
        : {
            revision: complete.revision,
            keys: withEvents(this.#keys, complete.events),
            readMs: YIELD.unaskedMs,
          };
    [this.#keys, this.#revision] = [keys, revision];
    this.#deps.onWish?.(wishedEveryMs(keys.get(figuresKey(host.keys.prefix))));
    this.#hasStaged = [...keys.keys()].some((key) => isStagedKey(key, host));
    this.#isReached = reaches(keys.get(switchKey(host.keys.prefix)), host);
    this.#isDenied = this.#isOwnOnly && host.hasFleet;
    const common = commonFolder(host.keys.prefix);
    const covers = (key: string) =>
      ranges.some((range) => range.key === (key.startsWith(common) ? common : key));
    const read = { revision, keys, deleted: deletedKeys(events, revision), covers };
    await onRead({ ...read, yieldMs: this.#yieldMs(events, readMs), isFirst: events.length === 0 }, signal);
    return revision;
  }

  async #ask(ranges: readonly WatchedRange[], signal: AbortSignal) {
    const { store, clock } = this.#deps;
    const success = ranges.map((range) => ({ kind: "range" as const, ...range }));
    const askedAtMs = clock.monotonicMs();
    const { header, responses } = await store.txn({ success }, { signal });
    const kvs = responses.flatMap((response) => (response.kind === "range" ? response.kvs : []));
    const keys = new Map(kvs.map((kv) => [kv.key.toString("utf8"), kv]));
    return { revision: header.revision, keys, readMs: clock.monotonicMs() - askedAtMs };
  }

  #yieldMs(events: readonly WatchEvent[], readMs: number): number {
    const { host, random } = this.#deps;
    const shared = groupsFolder(host.keys.prefix);
    if (!events.some(({ kv }) => kv.key.toString("utf8").startsWith(shared))) return 0;
    return Math.min(readMs, YIELD.readMsMax) * (YIELD.least + (YIELD.most - YIELD.least) * random.next());
  }

  /** An agent whose login is older than groups may read its own key and nothing else. It goes on with that. */
  #failed(error: unknown): void {
    if (!isDenied(error) || this.#isOwnOnly) {
      this.#deps.onFailure(error);
      return;
    }
    this.#isOwnNext = true;
    this.startOver();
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

/** A deletion that lies ahead of the read was told by another store than the one that has answered. */
function deletedKeys(events: readonly WatchEvent[], readRevision: number): ReadonlySet<string> {
  const deletions = events.filter(({ type, kv }) => type === "delete" && kv.modRevision <= readRevision);
  return new Set(deletions.map(({ kv }) => kv.key.toString("utf8")));
}
