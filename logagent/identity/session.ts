import { join } from "node:path";
import { sleepUnlessAborted } from "../../base/clock.ts";
import { LeaseKeeper } from "../../store/client/lease-keeper.ts";
import type { ConnectionState } from "../../store/client/types.ts";
import { readCollectConfig } from "../config/entry-checks.ts";
import { KeyFollower } from "../config/key-follower.ts";
import { lastGoodFile } from "../config/last-good.ts";
import { RemoteConfig } from "../config/remote-config.ts";
import type { Condition } from "../status/agent-view.ts";
import { PreviousLease } from "../status/previous-lease.ts";
import { StatusWriter } from "../status/status-writer.ts";
import type { Sender } from "../task/types.ts";
import type { MemberDeps } from "./member-deps.ts";
import { keysOf } from "./member-deps.ts";

/** A status key outlives a crashed agent by this long. The lease is renewed every third of it. */
const LEASE_TTL_SECONDS = 30;
/** The store has this long to take back the lease. Otherwise it runs out by itself. */
const REVOKE_MS = 2_000;

interface SessionEvents {
  /** The state of the config has changed. */
  readonly onChange: () => void;
  /** The store has lost the lease, so it may be another store. */
  readonly onLeaseLost: () => void;
}

/** The agent under one identity: it follows that identity's config, and holds its status key. A new identity gets a new session. */
export class Session {
  readonly ip: string;
  readonly config: RemoteConfig;
  readonly status: StatusWriter;
  readonly #deps: MemberDeps;
  readonly #lease: LeaseKeeper;
  readonly #rivals: KeyFollower;
  readonly #closing = new AbortController();
  #running: Promise<unknown> | undefined;
  #hasRivals = false;

  constructor(sender: Sender, deps: MemberDeps, events: SessionEvents) {
    const { store, config, disk, clock, random, log } = deps;
    const keys = keysOf(sender.ip, deps);
    this.ip = sender.ip;
    this.#deps = deps;
    this.config = this.#newConfig(sender, events);
    this.#lease = this.#newLease(events);
    this.status = new StatusWriter({
      client: store,
      lease: this.#lease,
      previousLease: new PreviousLease({ disk, path: join(config.dataDir, "status-lease.json"), log }),
      key: keys.status,
      build: deps.buildStatus,
      clock,
      random,
      log,
    });
    this.#rivals = this.#newRivals(`${keys.status}/`);
  }

  get conditions(): readonly Condition[] {
    return this.#hasRivals && !this.status.hasConflict
      ? [{ flag: "identity-shared", detail: `Another agent also goes by ${this.ip}` }]
      : [];
  }

  /** Resolves after `close()`. Rejects only for a bug. */
  async run(): Promise<void> {
    const { signal } = this.#closing;
    this.#running = Promise.all([this.config.run(signal), this.status.run(signal), this.#rivals.run(signal)]);
    await this.#running;
  }

  connectionChanged(state: ConnectionState): void {
    this.config.connectionChanged(state);
    if (state.kind === "connected") this.status.doubt();
  }

  /** Takes its keys out of the store. The tasks go on. With `hurry` aborted it does not wait for the store. */
  async close(hurry: AbortSignal): Promise<void> {
    this.#closing.abort(new Error("the session ends"));
    const limit = new AbortController();
    const timer = sleepUnlessAborted(this.#deps.clock, REVOKE_MS, limit).then(() => limit.abort());
    await this.#lease.close({ signal: AbortSignal.any([limit.signal, hurry]) });
    limit.abort();
    await Promise.allSettled([timer, this.#running]);
  }

  #newConfig(sender: Sender, { onChange }: SessionEvents): RemoteConfig {
    const { store, config, supervisor, disk, clock, random, log } = this.#deps;
    const { ip } = sender;
    return new RemoteConfig({
      source: store,
      key: keysOf(ip, this.#deps).config,
      parse: (value, isLastGood) => readCollectConfig(value, config, { ip, isLastGood }),
      lastGood: lastGoodFile(disk, join(config.dataDir, "last-good.json")),
      apply: (entries, revision) => {
        supervisor.apply(entries, sender);
        if (this.config.state.applied === undefined)
          log.info({ ip, revision, entries: entries.length }, "agent is ready");
      },
      onChange: () => {
        this.status.changed();
        onChange();
      },
      clock,
      random,
      log,
    });
  }

  #newLease({ onLeaseLost }: SessionEvents): LeaseKeeper {
    const { store, clock, random, log } = this.#deps;
    return LeaseKeeper.start({
      client: store,
      ttlSeconds: LEASE_TTL_SECONDS,
      onState: ({ kind }) => {
        this.status.changed();
        if (kind !== "lost") return;
        this.config.startOver();
        this.#rivals.startOver();
        onLeaseLost();
      },
      onTrouble: (reason) => log.debug({ reason }, "lease not renewed, trying again"),
      clock,
      random,
    });
  }

  /** An agent that finds the status key taken shows itself below it. */
  #newRivals(key: string): KeyFollower {
    const { store, clock, random, log } = this.#deps;
    const read = async (signal: AbortSignal) => {
      const { header, kvs } = await store.range(key, { prefix: true, limit: 2, signal });
      this.#hasRivals = kvs.some(({ lease }) => lease !== 0n && lease !== this.#lease.id);
      return header.revision;
    };
    const onFailure = (reason: string) => log.debug({ key, reason }, "key not read, trying again");
    return new KeyFollower({ store, range: { key, prefix: true }, read, onFailure, clock, random });
  }
}
