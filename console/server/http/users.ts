import { hash } from "node:crypto";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import type { StoreClientOptions } from "../../../store/client/client.ts";
import { ApiError, isUnexpected } from "./api-error.ts";
import { Sessions } from "./sessions.ts";
import { CHECK_EVERY_MS, LINGER_MS, StoreUser } from "./store-user.ts";

/** Each user has a connection to the store. */
const USERS_MAX = 256;
/** Each fleet watch keeps all of the fleet's keys in memory. */
export const FLEETS_MAX = 16;

export interface UsersOptions {
  readonly store: StoreClientOptions;
  readonly prefix: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** The credentials that the console presents to the store on a user's behalf. */
export interface Identity {
  readonly name: string | undefined;
  readonly credentials: StoreClientOptions["credentials"];
}

/** The active users and their sessions. */
export class Users implements Disposable {
  readonly sessions: Sessions<StoreUser>;
  readonly #options: UsersOptions;
  /** By the SHA-256 of the identity. */
  readonly #users = new Map<string, StoreUser>();

  constructor(options: UsersOptions) {
    this.#options = options;
    this.sessions = new Sessions(options.clock);
  }

  get isAnyHeld(): boolean {
    return this.#users.values().some((user) => user.isHeld);
  }

  /** Returns the shared user for an identity, without checking it against the store. Throws ApiError. */
  of(identity: Identity): StoreUser {
    const key = hash("sha256", JSON.stringify(identity));
    const known = this.#users.get(key);
    if (known !== undefined && !known.signal.aborted) return known;
    this.#sweep();
    if (this.#users.size >= USERS_MAX)
      throw new ApiError("busy", `The console has reached its limit of ${USERS_MAX} users.`);
    const {
      store: { credentials: _own, ...store },
      prefix,
      clock,
    } = this.#options;
    const { name, credentials } = identity;
    const user = new StoreUser({
      name,
      prefix,
      clock,
      store: { ...store, ...(credentials && { credentials }) },
    });
    this.#users.set(key, user);
    return user;
  }

  /** Throws ApiError or ClientError. */
  async fleetOf(user: StoreUser): Promise<LiveKeys> {
    // A user who may read only some hosts must not evict another user's fleet watch.
    if (!user.watchesFleet) await user.checkFleetPermission();
    const isFull = () =>
      !user.watchesFleet && [...this.#users.values()].filter((one) => one.watchesFleet).length >= FLEETS_MAX;
    for (const other of this.#users.values()) if (isFull()) other.forgetIdleFleet(0);
    if (isFull())
      throw new ApiError(
        "busy",
        `The console has reached its limit of ${FLEETS_MAX} active users. Retry later, or start another console.`,
      );
    return user.fleet();
  }

  /** Checks active users against the store and drops idle ones, until the signal aborts. */
  async monitor(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const report = (error: unknown) => {
      if (isUnexpected(error)) log.error({ err: error }, "cannot verify a user's credentials");
    };
    while (!signal.aborted) {
      this.#sweep();
      for (const user of this.#users.values()) if (user.isHeld) user.check().catch(report);
      await sleepUnlessAborted(clock, CHECK_EVERY_MS, { signal });
    }
  }

  [Symbol.dispose](): void {
    for (const user of this.#users.values()) user[Symbol.dispose]();
    this.#users.clear();
  }

  #sweep(): void {
    this.sessions.sweep();
    for (const [key, user] of this.#users) {
      user.forgetIdleFleet(LINGER_MS);
      if (!user.isHeld && !user.watchesFleet && this.sessions.of(user).length === 0) user[Symbol.dispose]();
      if (user.signal.aborted) this.#users.delete(key);
    }
  }
}
