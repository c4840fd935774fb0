import { type Clock, sleepUnlessAborted } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import type { Random } from "../../base/random.ts";
import type { VersionedFile } from "../../base/versioned-file.ts";
import type { Entry } from "../../conf/collect-config.ts";
import type { CollectConfig } from "../../conf/parse-collect-config.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { ignoreRefusal } from "../../store/client/client-error.ts";
import type { ConnectionState, WatchEvent } from "../../store/client/types.ts";
import type { ConfigState, KeyState } from "../status/config-state.ts";
import { NO_CONFIG } from "../status/config-state.ts";
import { KeyFollower } from "./key-follower.ts";
import { markSeen, wasDeleted } from "./key-history.ts";
import type { LastGood } from "./last-good.ts";
import { LastGoodWriter } from "./last-good-writer.ts";
import { StoreContact } from "./store-contact.ts";

export interface RemoteConfigDeps {
  readonly source: Pick<StoreClient, "get" | "txn" | "watch">;
  /** Of the collect config, the identity filled in. */
  readonly key: string;
  /** Throws CodedError "EBADCONFIG" for a list with any mistake. */
  readonly parse: (value: Uint8Array, isLastGood: boolean) => CollectConfig;
  readonly lastGood: Pick<VersionedFile<LastGood>, "read" | "write">;
  /** Takes a whole list that validated; must not throw. */
  readonly apply: (entries: readonly Entry[], revision: number) => void;
  /** Told after every change of {@link RemoteConfig.state}. */
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/** How long a start waits for the store before the config on disk is used. */
export const STORE_GRACE_MS = 2_000;
const NO_ENTRIES: CollectConfig = { entries: [], warnings: [] };

/**
 * Whose config do I follow? The rule: **the list under my key in the store that answers now; if that store never had the key, the last
 * good list.** A deleted key is an empty list. A value that does not validate changes nothing but `state`.
 */
export class RemoteConfig {
  readonly #deps: RemoteConfigDeps;
  #state: ConfigState = NO_CONFIG;
  /** The last value that was looked at; undefined in it: no such key. */
  #seen: { readonly revision: number; readonly value: Uint8Array | undefined } | undefined;
  #storeAnswered = false;
  /** The newest one from the store. The disk may be behind. */
  #lastGood: LastGood | undefined;
  readonly #follower: KeyFollower;
  readonly #lastGoodWriter: LastGoodWriter;
  readonly #contact: StoreContact;

  constructor(deps: RemoteConfigDeps) {
    this.#deps = deps;
    const { lastGood: file, clock, log: logger, onChange } = deps;
    this.#contact = new StoreContact({ clock, log: logger, onChange });
    const onFailure = () => this.#change({ ...this.#state, saveFailure: this.#lastGoodWriter.failure });
    this.#lastGoodWriter = new LastGoodWriter({ file, onFailure, clock, logger });
    this.#follower = new KeyFollower({
      store: deps.source,
      range: { key: deps.key },
      read: (signal) => this.#read(signal),
      onEvent: (event, signal) => this.#onEvent(event, signal),
      onFailure: (reason) => this.#contact.failed(reason),
      clock,
      random: deps.random,
    });
  }

  get keyState(): KeyState {
    if (this.#state.storeIsOlder) return "lost";
    if (this.#seen === undefined) return "unknown";
    return this.#seen.value === undefined ? "none" : "present";
  }

  /** Something suggests that the store is another one. */
  startOver(): void {
    this.#follower.startOver();
  }

  get state(): ConfigState {
    const storeAway = this.#contact.away;
    return storeAway === undefined ? this.#state : { ...this.#state, storeAway };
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

  async #read(signal: AbortSignal): Promise<number> {
    const { source, key, log } = this.#deps;
    const { header, kv } = await source.get(key, { signal });
    if (!this.#storeAnswered || this.#follower.isFailing)
      log.info({ key, revision: header.revision }, "store answered");
    const isLost = kv === undefined && (await this.#isLostByStore(signal));
    this.#storeAnswered = true;
    this.#contact.answered();
    if (isLost) await this.#keepLastGood(header.revision);
    else await this.#take(kv?.value, kv?.modRevision ?? header.revision);
    if (kv !== undefined) await markSeen(source, key, { signal }).catch(ignoreRefusal);
    return header.revision;
  }

  async #onEvent({ type, kv }: WatchEvent, signal: AbortSignal): Promise<void> {
    const isNewKey = type === "put" && this.#seen?.value === undefined;
    await this.#take(type === "put" ? kv.value : undefined, kv.modRevision);
    if (isNewKey) await markSeen(this.#deps.source, this.#deps.key, { signal }).catch(ignoreRefusal);
  }

  /** `value` undefined: there is no such key at that revision. */
  async #take(value: Uint8Array | undefined, revision: number): Promise<void> {
    if (this.#isSeen(value, revision)) return;

    this.#seen = { value, revision };
    let config: CollectConfig;
    try {
      config = value === undefined ? NO_ENTRIES : this.#deps.parse(value, false);
    } catch (error) {
      await this.#refuse(revision, errorMessage(error));
      return;
    }
    this.#apply(config, revision, "store");
    this.#lastGood = {
      key: this.#deps.key,
      revision,
      value: value === undefined ? "[]" : Buffer.from(value).toString("utf8"),
    };
    this.#lastGoodWriter.save(this.#lastGood);
  }

  /** A get after a broken watch mostly finds what is known; the revision of an absent key is the store's, and moves. */
  #isSeen(value: Uint8Array | undefined, revision: number): boolean {
    if (this.#seen === undefined) return false;
    if (value === undefined || this.#seen.value === undefined) return value === this.#seen.value;
    return this.#seen.revision === revision && Buffer.compare(this.#seen.value, value) === 0;
  }

  /** For an absent key. In doubt the tasks go on: lines that nobody wants do less harm than lines that are missing. */
  async #isLostByStore(signal: AbortSignal): Promise<boolean> {
    const lastGood = this.#lastGood ?? (await this.#readLastGood());
    if (lastGood === undefined || /^\s*\[\s*\]\s*$/.test(lastGood.value)) return false;
    return !(await wasDeleted(this.#deps.source, lastGood, { signal }));
  }

  async #keepLastGood(storeRevision: number): Promise<void> {
    this.#seen = undefined;
    if (this.#state.storeIsOlder) return;
    this.#deps.log.error(
      { storeRevision },
      "store has no config and is older than the applied one, the applied one stays",
    );
    this.#change({ ...this.#state, failed: undefined, storeIsOlder: true });
    await this.#applyLastGood();
  }

  async #refuse(revision: number, reason: string): Promise<void> {
    this.#deps.log.error({ revision, reason }, "config refused, the running one stays");
    this.#change({ ...this.#state, storeIsOlder: false, failed: { revision, reason } });
    await this.#applyLastGood();
  }

  #apply({ entries, warnings }: CollectConfig, revision: number, origin: "store" | "disk"): void {
    const paths = entries.map((entry) => entry.path);
    const slips = warnings.length > 0 && { warnings };
    const applied = { revision, entries: entries.length, origin, ...slips, paths };
    this.#deps.apply(entries, revision);
    const isTrusted = origin === "store" ? { failed: undefined, storeIsOlder: false } : {};
    this.#change({ ...this.#state, ...isTrusted, applied });
    this.#deps.log.info({ revision, entries: entries.length, origin }, "config applied");
    if (warnings.length > 0) this.#deps.log.warn({ revision, warnings }, "config applied, with slips in it");
  }

  #change(state: ConfigState): void {
    this.#state = state;
    this.#deps.onChange();
  }

  async #fallBackWhenStoreIsAway(signal: AbortSignal): Promise<void> {
    await sleepUnlessAborted(this.#deps.clock, STORE_GRACE_MS, { signal });
    if (!signal.aborted && !this.#storeAnswered) await this.#applyLastGood();
  }

  /** Does nothing when something is applied already. */
  async #applyLastGood(): Promise<void> {
    if (this.#state.applied !== undefined) return;
    const lastGood = await this.#readLastGood();
    if (this.#state.applied !== undefined) return;
    if (lastGood === undefined) {
      this.#deps.log.warn({ key: this.#deps.key }, "no last good config, waiting for one");
      return;
    }
    try {
      const config = this.#deps.parse(Buffer.from(lastGood.value), true);
      this.#deps.log.warn({ revision: lastGood.revision }, "last good config used");
      this.#apply(config, lastGood.revision, "disk");
    } catch (error) {
      this.#deps.log.error({ reason: errorMessage(error) }, "last good config refused");
    }
  }

  async #readLastGood(): Promise<LastGood | undefined> {
    const { lastGood, key, log } = this.#deps;
    try {
      const found = await lastGood.read();
      if (found === undefined || found.key === key) return found;
      log.warn({ savedKey: found.key, key }, "last good config is of another key, not used");
    } catch (error) {
      log.error({ reason: errorMessage(error) }, "last good config not readable");
    }
    return undefined;
  }
}
