import { backoffMs, doubledMs } from "../../../base/async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { LogRateLimiter } from "../../../base/log/rate-limiter.ts";
import type { Random } from "../../../base/random.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import type { IssuedLogin } from "../../../conf/fleet/login.ts";
import type { LoginSource } from "../../../store/client/auth-token.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { isRefusedUser } from "../../../store/client/failure.ts";
import { requestLogin } from "./request-login.ts";
import { loginFile, readSavedLogin } from "./saved-login.ts";

const RETRY = { baseMs: 1_000, maxMs: 30_000 } as const;
/** If the store rejects a new login too, more of them are unlikely to help, and each one costs the store writes. */
const REJECTED_AGAIN = { baseMs: 2_000, maxMs: 600_000 } as const;
/** The shortest time between two probes of the store. */
const PROBE_PAUSE_MS = 1_000;
const SAVE_RETRY_MS = 60_000;
const SAVE_LOG_EVERY_MS = 3_600_000;

interface StoreLoginDeps {
  readonly config: Pick<AgentConfig, "ip" | "store" | "dataDir">;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

/**
 * The agent's login under `store.login`. It asks the controller only if it has no login, or if the store rejects a read
 * of the agent's own status key. Other refusals only prompt that read, because etcd also denies a watch whose token has
 * expired (etcd-io/etcd#12385).
 */
export class StoreLogin implements LoginSource {
  readonly #deps: StoreLoginDeps;
  readonly #loop: Wakeable;
  readonly #saveLog: LogRateLimiter;
  #login: IssuedLogin | undefined;
  #saved: IssuedLogin | undefined;
  /** The login is new, or the store has refused a request since it last accepted the login. */
  #isSuspect = false;
  #failure: string | undefined;

  private constructor(deps: StoreLoginDeps) {
    this.#deps = deps;
    this.#loop = new Wakeable(deps.clock);
    this.#saveLog = new LogRateLimiter({ clock: deps.clock, intervalMs: SAVE_LOG_EVERY_MS });
  }

  static async open(deps: StoreLoginDeps): Promise<StoreLogin> {
    const login = new StoreLogin(deps);
    await login.#load();
    return login;
  }

  current(): IssuedLogin | undefined {
    return this.#login;
  }

  onRefused(): void {
    this.#isSuspect = true;
    this.#loop.wake();
  }

  get conditions(): readonly Condition[] {
    return this.#failure === undefined ? [] : [problem("store-login-failed", { reason: this.#failure })];
  }

  /** Runs until the signal is aborted. `store` is the client that uses this login. */
  async run(store: Pick<StoreClient, "get">, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#deps;
    const sleep = (ms: number) => sleepUnlessAborted(clock, ms, { signal });
    /** The logins received since the store last accepted one. */
    let received = 0;
    let askAtMs = 0;
    for (let failures = 0; !signal.aborted;) {
      if (this.#login === undefined) await this.#load();
      await this.#save();
      if (this.#login !== undefined && !this.#isSuspect) {
        await this.#loop.pause(SAVE_RETRY_MS, signal);
        continue;
      }
      const verdict = this.#login === undefined ? "missing" : await this.#probe(store, signal);
      if (verdict === "accepted") {
        [received, askAtMs, failures, this.#failure] = [0, 0, 0, undefined];
        await sleep(PROBE_PAUSE_MS);
        continue;
      }
      if (verdict === "rejected" && clock.monotonicMs() < askAtMs)
        this.#fail("the store rejects the new login; the controller may use another store or key prefix");
      else if (verdict !== "unknown" && (await this.#renew(signal))) {
        askAtMs = clock.monotonicMs() + doubledMs(received++, REJECTED_AGAIN);
        continue;
      }
      await sleep(backoffMs(failures++, RETRY, random));
    }
  }

  async #probe(
    store: Pick<StoreClient, "get">,
    signal: AbortSignal,
  ): Promise<"accepted" | "rejected" | "unknown"> {
    const { ip, store: options } = this.#deps.config;
    try {
      await store.get(options.statusKey.replace("%s", ip), { signal });
      this.#isSuspect = false;
      return "accepted";
    } catch (error) {
      return error instanceof ClientError && isRefusedUser(error.detail) ? "rejected" : "unknown";
    }
  }

  /** Returns whether the controller issued a login. */
  async #renew(signal: AbortSignal): Promise<boolean> {
    const { config, log } = this.#deps;
    try {
      this.#login = await requestLogin(config, { signal });
    } catch (error) {
      if (!signal.aborted) this.#fail(`${config.store.login.url}: ${errorMessage(error)}`);
      return false;
    }
    log.info({ user: this.#login.user }, "received a store login");
    [this.#isSuspect, this.#failure] = [true, undefined];
    await this.#save();
    return true;
  }

  async #load(): Promise<void> {
    const { disk, config, log } = this.#deps;
    this.#saved = await readSavedLogin({ disk, dataDir: config.dataDir }, config.ip, (reason) => {
      if (this.#saveLog.admit("read") !== undefined)
        log.warn({ reason }, "cannot read the saved store login");
    });
    this.#login = this.#saved;
    if (this.#login !== undefined) this.#failure = undefined;
  }

  async #save(): Promise<void> {
    const { disk, config, log } = this.#deps;
    const login = this.#login;
    if (login === undefined || login === this.#saved) return;
    try {
      await loginFile({ disk, dataDir: config.dataDir }).write({ agentId: config.ip, ...login });
      this.#saved = login;
    } catch (error) {
      if (this.#saveLog.admit("save") !== undefined)
        log.warn(
          { reason: errorMessage(error) },
          "cannot save the store login; a restart will need the controller",
        );
    }
  }

  #fail(reason: string): void {
    if (reason !== this.#failure) this.#deps.log.warn({ reason }, "cannot log in to the store, retrying");
    this.#failure = reason;
  }
}
