import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import type { AgentStatus } from "../../conf/diagnostics/agent-status.ts";
import { type Condition, problem } from "../../conf/diagnostics/problems.ts";
import { replayRequestsPrefix } from "../../conf/fleet/keys.ts";
import { untilAlignedMs } from "../../store/client/align.ts";
import { LeaseKeeper } from "../../store/client/lease-keeper.ts";
import type { ConnectionState, KeyValue } from "../../store/client/types.ts";
import type { Sender } from "../inputs/task.ts";
import { dataPath } from "../state/data-files.ts";
import { KeyFollower } from "./config/key-follower.ts";
import { RemoteConfig } from "./config/remote-config.ts";
import { hostOf } from "./control-deps.ts";
import type { RestoreDetector } from "./identity/restore-detector.ts";
import { QueryResponder } from "./queries/responder.ts";
import { configDeps, type ReplayRunner, type SessionDeps } from "./session-deps.ts";
import type { KeyState } from "./status/config-state.ts";
import { PreviousLease } from "./status/previous-lease.ts";
import { StatusWriter } from "./status/status-writer.ts";

/** The default TTL. `store.leaseSeconds` or the store may override it. */
const LEASE_SECONDS = 30;

/** Timeout for the last epoch, and for revoking the lease. A lease that is not revoked expires on its own. */
const REVOKE_MS = 2_000;
/** Maximum interval between reads. Behind a proxy, a restored backup that contains our lease is otherwise invisible. */
const RESYNC_MS = 300_000;
/** Without a proxy only every nth resync is done, because new streams are a third of a fleet's load on the store. */
const DIRECT_RESYNC_EVERY = 12;

interface SessionHooks {
  /** The {@link KeyState} of the host's own keys has changed, or {@link Session.entriesAwaitingIds}. */
  readonly onChange: () => void;
  /** The store may have been replaced, although no stream broke. */
  readonly onResync: () => void;
  /** Absent if the host's keys don't follow the fleet's layout. */
  readonly restores?: RestoreDetector | undefined;
}

/** Runs the agent under one identity: follows its config and holds its status key. A new identity gets a new session. */
export class Session {
  readonly ip: string;
  readonly config: RemoteConfig;
  readonly status: StatusWriter;
  readonly #deps: SessionDeps;
  readonly #hooks: SessionHooks;
  readonly #lease: LeaseKeeper;
  readonly #rivals: KeyFollower;
  readonly #responder: QueryResponder | undefined;
  readonly #closing = new AbortController();
  /** Loaded with the first replay. */
  #replays: Promise<ReplayRunner> | undefined;
  #running: Promise<unknown> | undefined;
  #entries: readonly Entry[] | undefined;
  #hasRivals = false;
  #isConnected = true;

  constructor(sender: Sender, deps: SessionDeps, hooks: SessionHooks) {
    const { store, config, disk, clock, random, log } = deps;
    const statusKey = config.store.statusKey.replace("%s", sender.ip);
    this.ip = sender.ip;
    this.#deps = deps;
    this.#hooks = hooks;
    this.#responder = this.#newResponder();
    this.config = this.#newConfig(sender, hooks);
    this.#lease = this.#newLease();
    this.status = new StatusWriter({
      client: store,
      lease: this.#lease,
      previousLease: new PreviousLease({ disk, path: dataPath(config.dataDir, "lease"), log }),
      key: statusKey,
      build: () => {
        const status = deps.buildStatus();
        hooks.restores?.observe(this.#progressOf(status), this.#closing.signal);
        return status;
      },
      clock,
      random,
      log,
    });
    this.#rivals = this.#newRivals(`${statusKey}/`);
  }

  get conditions(): readonly Condition[] {
    const conditions: Condition[] = [];
    if (this.status.isKeyTaken && !this.status.hasConflict)
      conditions.push(problem("identity-awaited", { ip: this.ip }));
    if (this.#hasRivals && !this.status.isKeyTaken)
      conditions.push(problem("identity-contested", { ip: this.ip }));
    const { isDeniedGroups, wentBack } = this.config.state;
    if (isDeniedGroups) conditions.push(problem("groups-not-readable", {}));
    if (wentBack !== undefined)
      conditions.push(
        problem("config-went-back", {
          keys: wentBack.keys.map(({ key }) => key).join(", "),
          lost: wentBack.lost,
        }),
      );
    return conditions;
  }

  /** The config's entries, if the data directory was restored. The session then starts no task, and has to be replaced. */
  get entriesAwaitingIds(): readonly Entry[] | undefined {
    return this.#hooks.restores?.isRestored ? this.#entries : undefined;
  }

  get hasConflict(): boolean {
    return this.status.hasConflict;
  }

  /** No other agent claims this identity. False while the store is unreachable, because it is unknown then. */
  get isAlone(): boolean {
    return this.#isConnected && this.status.holdsKey && !this.#hasRivals;
  }

  /** Resolves after `close()`. Rejects only on a bug. */
  async run(): Promise<void> {
    const { signal } = this.#closing;
    this.#running = Promise.all([
      this.config.run(signal),
      this.status.run(signal),
      this.#rivals.run(signal),
      this.#resyncPeriodically(signal),
    ]);
    await this.#running;
  }

  connectionChanged(state: ConnectionState): void {
    this.#isConnected = state.kind === "connected";
    this.#hooks.restores?.invalidate();
    this.config.connectionChanged(state);
    if (state.kind === "connected") this.status.reconnected();
  }

  /**
   * Revokes the lease, which deletes the status. Tasks keep running. Aborting `force` stops the wait. Only an agent that
   * `hasDrained` publishes a last epoch: a clone that closes its session would advance the original's timeline.
   */
  async close(force: AbortSignal, { hasDrained = false, expiry = 0n } = {}): Promise<void> {
    const { restores } = this.#hooks;
    this.#closing.abort(new Error("the session is closing"));
    const limit = new AbortController();
    const timer = sleepUnlessAborted(this.#deps.clock, REVOKE_MS, limit).then(() => limit.abort());
    const signal = AbortSignal.any([limit.signal, force]);
    await Promise.all([
      hasDrained && this.#isConnected
        ? restores?.flush(this.#progressOf(this.#deps.buildStatus()), signal, expiry)
        : restores?.settled(),
      this.#lease.close({ signal }),
    ]);
    limit.abort();
    await Promise.allSettled([
      timer,
      this.#running,
      this.#responder?.settled(),
      this.#replays?.then((one) => one.settled()),
    ]);
  }

  async #resyncPeriodically(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    for (let turn = 1; !signal.aborted; turn += 1) {
      const waitMs = untilAlignedMs(clock, RESYNC_MS * (1 - random.next() / 2));
      await sleepUnlessAborted(clock, waitMs, { signal });
      if (!this.config.isCurrent || turn % DIRECT_RESYNC_EVERY === 0) this.#resync();
    }
  }

  /** Changes whenever a `pos` may have been used. A line can reach the sink without an acknowledgment. */
  #progressOf({ totals }: AgentStatus): number {
    const ended = this.#deps.countsWithoutTask();
    return totals.bytesRead + totals.linesAcked + ended.bytesRead + ended.linesAcked;
  }

  #resync(): void {
    this.config.resync();
    this.#rivals.resync();
    this.#hooks.onResync();
  }

  #newConfig(sender: Sender, { onChange, restores }: SessionHooks): RemoteConfig {
    const { store, random } = this.#deps;
    let reportedState: KeyState | undefined;
    const { apply, ...deps } = configDeps(sender, this.#deps);
    return new RemoteConfig({
      ...deps,
      source: {
        get: (key, options) => store.get(key, options),
        watch: (options) => store.watch(options),
        // The config is read in a transaction. So only the last good config can start a task before the check.
        txn: async (transaction, options) => {
          await restores?.check(options.signal);
          return await store.txn(transaction, options);
        },
      },
      apply: (entries, revision) => {
        this.#entries = entries;
        if (restores?.isRestored) onChange();
        else apply(entries, revision);
      },
      onEpochs: (kv) => restores?.compare(kv),
      onStatusRequest: (everyMs) => this.status.setRequestedInterval(everyMs),
      onChange: (deferMs) => {
        this.status.changed(deferMs);
        if (this.config.keyState !== reportedState) onChange();
        reportedState = this.config.keyState;
      },
      onRead: ({ keys, covers }) => {
        const host = hostOf(this.ip, this.#deps).keys;
        if (covers(host.queries)) this.#deps.onHostKeys?.(host, keys);
        this.#responder?.update(keys);
        this.#updateReplays(keys);
      },
      random,
    });
  }

  #updateReplays(keys: ReadonlyMap<string, KeyValue>): void {
    const { replaysFor, log } = this.#deps;
    const host = hostOf(this.ip, this.#deps).keys;
    if (keys.keys().some((key) => key.startsWith(replayRequestsPrefix(host))))
      this.#replays ??= replaysFor?.(host, this.#closing.signal);
    this.#replays
      ?.then((replays) => replays.update(keys))
      .catch((err) => log.error({ err }, "cannot run replays"));
  }

  #newResponder(): QueryResponder | undefined {
    const { store, queryHandlerFor, clock, random, log } = this.#deps;
    if (queryHandlerFor === undefined) return undefined;
    const folder = hostOf(this.ip, this.#deps).keys.queries;
    return new QueryResponder({
      store,
      folder,
      handler: queryHandlerFor(this.ip),
      signal: this.#closing.signal,
      clock,
      random,
      log,
    });
  }

  #newLease(): LeaseKeeper {
    const { store, config, clock, random, log } = this.#deps;
    return LeaseKeeper.start({
      client: store,
      ttlSeconds: config.store.leaseSeconds ?? LEASE_SECONDS,
      mayBeLonger: config.store.leaseSeconds === undefined,
      isFleetLease: true,
      onState: ({ kind }) => {
        this.status.changed();
        this.#hooks.restores?.invalidate();
        // Read the keys from the store that granted the lease, so that losing the lease reveals a replaced store.
        if (kind === "held") this.#resync();
      },
      onError: (reason) => log.debug({ reason }, "cannot renew the lease, retrying"),
      clock,
      random,
    });
  }

  /** An agent that finds the status key taken writes its status under this prefix. */
  #newRivals(key: string): KeyFollower {
    const { store, clock, random, log } = this.#deps;
    const read = async (signal: AbortSignal) => {
      const { header, kvs } = await store.range(key, { prefix: true, limit: 2, signal });
      this.#hasRivals = kvs.some(({ lease }) => lease !== 0n && lease !== this.#lease.id);
      return header.revision;
    };
    const onFailure = (error: unknown) =>
      log.debug({ key, reason: errorMessage(error) }, "key not read, trying again");
    return new KeyFollower({ store, ranges: () => [{ key, prefix: true }], read, onFailure, clock, random });
  }
}
