import type { Clock } from "../../../base/async/clock.ts";
import { SharedPromise } from "../../../base/async/shared-promise.ts";
import { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { NOT_ENABLED } from "../../../store/client/auth-token.ts";
import { StoreClient, type StoreClientOptions } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import { isStoreAway, Refusal } from "./refusal.ts";

/** The fleet is followed for so long after the user's last page has gone. */
export const LINGER_MS = 5 * 60_000;
/** How old the knowledge of a user's rights may be, while that user is served. */
export const CHECK_EVERY_MS = 2_000;

export interface StoreUserOptions {
  readonly name: string | undefined;
  readonly store: StoreClientOptions;
  readonly prefix: string;
  readonly clock: Clock;
}

/** What all pages of one user share: a client with that user's login, and the fleet as the client sees it. */
export class StoreUser implements Disposable {
  readonly name: string | undefined;
  readonly client: StoreClient;
  /** Why the store does not answer. */
  storeAway: string | undefined;
  readonly #options: StoreUserOptions;
  readonly #ended = new AbortController();
  readonly #fleet: SharedPromise<LiveKeys>;
  readonly #checking = new SharedPromise(() => this.#check());
  #rightsChanged = new AbortController();
  #rights: { readonly text: string; readonly readMs: number } | undefined;
  #wentAway: PromiseWithResolvers<void> | undefined;
  #holders = 0;
  /** When the last holder has gone. Undefined: the fleet is not followed. */
  #usedMs: number | undefined;

  constructor(options: StoreUserOptions) {
    const { name, store, prefix } = options;
    this.#options = options;
    this.name = name;
    this.client = StoreClient.create({
      ...store,
      onConnectionState: (state) => {
        this.storeAway = state.kind === "connected" ? undefined : `${state.endpoint}: ${state.reason}`;
        if (this.storeAway !== undefined) this.#wentAway?.resolve();
      },
    });
    this.#fleet = new SharedPromise(() =>
      LiveKeys.open({ client: this.client, prefix, signal: this.signal }),
    );
  }

  /** Aborted when the store refuses the login, or the console has no more use for it. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Aborted at the next change of the user's rights. etcd lets a watch go on whose right is lost, so pages must start anew. */
  get rightsChanged(): AbortSignal {
    return this.#rightsChanged.signal;
  }

  get isHeld(): boolean {
    return this.#holders > 0;
  }

  get followsFleet(): boolean {
    return this.#usedMs !== undefined;
  }

  hold(): Disposable {
    this.#holders += 1;
    const hold = new DisposableStack();
    hold.defer(() => {
      this.#holders -= 1;
      if (this.followsFleet) this.#usedMs = this.#options.clock.monotonicMs();
    });
    return hold;
  }

  /** Reads the fleet anew if its watch has ended. Who may not read it does not count as following it. */
  async fleet(): Promise<LiveKeys> {
    this.#usedMs = this.#options.clock.monotonicMs();
    try {
      const opening = this.#fleet.get();
      const live = await opening;
      if (!live.hasEnded) return live;
      this.#fleet.forget(opening);
      return await this.#fleet.get();
    } catch (error) {
      if (isDenied(error)) this.#forgetFleet();
      throw error;
    }
  }

  /** Rejects with the store's refusal if the user may not read the fleet. It reads no key. */
  async checkFleetRight(): Promise<void> {
    await this.#count(`${this.#options.prefix}/`, { prefix: true });
  }

  /** Stops following the fleet, if nobody has held the user for so long. */
  forgetIdleFleet(idleMs: number): void {
    if (!this.isHeld && this.#options.clock.monotonicMs() - (this.#usedMs ?? 0) >= idleMs)
      this.#forgetFleet();
  }

  /** Asks the store whether the login still counts. A user who is refused ends. Rejects with ClientError. */
  check(): Promise<void> {
    return this.#checking.get();
  }

  /** The same, but it does not wait for a store that is away. Then the store's last word holds, and a page shows what was known. */
  async stillCounts(): Promise<boolean> {
    try {
      if (this.storeAway === undefined) await Promise.race([this.check(), this.#wentAway?.promise]);
    } catch (error) {
      if (!this.signal.aborted && !isStoreAway(error)) throw error;
    }
    return !this.signal.aborted;
  }

  [Symbol.dispose](): void {
    this.#ended.abort(new Refusal("login", "The login has ended."));
    this.#forgetFleet();
    this.client.close();
  }

  async #check(): Promise<void> {
    const { store, prefix, clock } = this.#options;
    this.#wentAway = Promise.withResolvers();
    try {
      await this.#mayRead(prefix, { prefix: false });
      const isSomebody = this.name !== undefined || store.credentials !== undefined;
      const ageMs = clock.monotonicMs() - (this.#rights?.readMs ?? Number.NEGATIVE_INFINITY);
      if (isSomebody && ageMs >= CHECK_EVERY_MS) await this.#compareRights();
    } catch (error) {
      if (isLoginRefused(error)) this[Symbol.dispose]();
      throw error;
    } finally {
      void this.#checking.take();
    }
  }

  async #compareRights(): Promise<void> {
    const readMs = this.#options.clock.monotonicMs();
    const reading = this.name === undefined ? this.#probeRights() : this.#readRights(this.name);
    const [text, isOver] = await Promise.all([reading, this.#areUsersGone()]);
    if (isOver) return this[Symbol.dispose]();
    if (this.#rights !== undefined && text !== this.#rights.text) {
      if (!(await this.#mayRead(`${this.#options.prefix}/`, { prefix: true }))) this.#forgetFleet();
      this.#rightsChanged.abort(new Refusal("denied", "The rights of this login have changed. Try again."));
      this.#rightsChanged = new AbortController();
    }
    this.#rights = { text, readMs };
  }

  /** A store that has turned its users off takes any token. Behind the console's certificate that would give a login all rights. */
  async #areUsersGone(): Promise<boolean> {
    const { credentials } = this.#options.store;
    if (credentials === undefined || "token" in credentials || !credentials.needsUsers) return false;
    // An older etcd does not answer this, or only to root while it has users.
    return (await this.client.auth.status(this).catch(() => undefined))?.enabled === false;
  }

  /** Each user may read its own roles, in each version of etcd. */
  async #readRights(name: string): Promise<string> {
    const { auth } = this.client;
    try {
      const { names } = await auth.userGet(name, this);
      const roles = await Promise.all(
        names.map((role) => (role === "root" ? undefined : auth.roleGet(role, this))),
      );
      return JSON.stringify([names, roles.map((role) => role?.permissions)]);
    } catch (error) {
      if (!(error instanceof ClientError) || isStoreAway(error) || isLoginRefused(error)) throw error;
      // The name of a certificate need not be a user.
      return error.detail;
    }
  }

  /** A token has no name to ask by. So each change of users or roles counts, and where the store does not tell those, the right to the fleet. */
  async #probeRights(): Promise<string> {
    const mayReadFleet = await this.#mayRead(`${this.#options.prefix}/`, { prefix: true });
    const status = await this.client.auth.status(this).catch((error: unknown) => {
      if (isStoreAway(error) || isLoginRefused(error)) throw error;
    });
    return `${mayReadFleet} ${status?.authRevision}`;
  }

  async #mayRead(key: string, { prefix }: { readonly prefix: boolean }): Promise<boolean> {
    try {
      await this.#count(key, { prefix });
      return true;
    } catch (error) {
      if (isDenied(error)) return false;
      throw error;
    }
  }

  #count(key: string, { prefix }: { readonly prefix: boolean }): Promise<unknown> {
    return this.client.range(key, { prefix, countOnly: true, serializable: true, signal: this.signal });
  }

  #forgetFleet(): void {
    this.#usedMs = undefined;
    // Whoever has asked for a fleet that could not be read has the error.
    this.#fleet.take()?.then(
      (live) => live[Symbol.asyncDispose](),
      () => undefined,
    );
  }
}

/** The store does not take this name and password, or wants one. */
export function isLoginRefused(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  // A user without a password is refused in other words.
  return (
    error.code === "Unauthenticated" ||
    error.detail === NOT_ENABLED ||
    error.detail.includes("authentication failed")
  );
}
