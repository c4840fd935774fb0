import type { Clock } from "../../../base/async/clock.ts";
import { SharedPromise } from "../../../base/async/shared-promise.ts";
import { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { NOT_ENABLED } from "../../../store/client/auth-token.ts";
import { StoreClient, type StoreClientOptions } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import { ApiError, isStoreUnavailable } from "./api-error.ts";

/** How long the fleet watch stays open after the user's last page closes. */
export const LINGER_MS = 5 * 60_000;
/** How often an active user's login and permissions are checked again. */
export const CHECK_EVERY_MS = 2_000;

export interface StoreUserOptions {
  readonly name: string | undefined;
  readonly store: StoreClientOptions;
  readonly prefix: string;
  readonly clock: Clock;
}

/** The state shared by one user's pages: a store client with that user's credentials, and its fleet watch. */
export class StoreUser implements Disposable {
  readonly name: string | undefined;
  readonly client: StoreClient;
  /** Why the store is unavailable, if it is. */
  storeOutage: string | undefined;
  readonly #options: StoreUserOptions;
  readonly #ended = new AbortController();
  readonly #fleet: SharedPromise<LiveKeys>;
  readonly #checking = new SharedPromise(() => this.#check());
  #permissionsChanged = new AbortController();
  #permissions: { readonly text: string; readonly readMs: number } | undefined;
  #disconnected: PromiseWithResolvers<void> | undefined;
  #holders = 0;
  /** When the fleet was last used. Undefined if it isn't being watched. */
  #usedMs: number | undefined;

  constructor(options: StoreUserOptions) {
    const { name, store, prefix } = options;
    this.#options = options;
    this.name = name;
    this.client = StoreClient.create({
      ...store,
      onConnectionState: (state) => {
        this.storeOutage = state.kind === "connected" ? undefined : `${state.endpoint}: ${state.reason}`;
        if (this.storeOutage !== undefined) this.#disconnected?.resolve();
      },
    });
    this.#fleet = new SharedPromise(() =>
      LiveKeys.open({ client: this.client, prefix, signal: this.signal }),
    );
  }

  /** Aborted when the store rejects the credentials or the console drops the user. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Aborted when the user's permissions change. etcd doesn't cancel a watch that loses access, so streams must restart. */
  get permissionsChanged(): AbortSignal {
    return this.#permissionsChanged.signal;
  }

  get isHeld(): boolean {
    return this.#holders > 0;
  }

  get watchesFleet(): boolean {
    return this.#usedMs !== undefined;
  }

  hold(): Disposable {
    this.#holders += 1;
    const hold = new DisposableStack();
    hold.defer(() => {
      this.#holders -= 1;
      if (this.watchesFleet) this.#usedMs = this.#options.clock.monotonicMs();
    });
    return hold;
  }

  /** Reopens the fleet if its watch has ended. A user who may not read it doesn't count as watching it. */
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

  /** Rejects with the store's error if the user may not read the fleet. Transfers no keys. */
  async checkFleetPermission(): Promise<void> {
    await this.#count(`${this.#options.prefix}/`, { prefix: true });
  }

  /** Stops watching the fleet if the user has been idle for `idleMs`. */
  forgetIdleFleet(idleMs: number): void {
    if (!this.isHeld && this.#options.clock.monotonicMs() - (this.#usedMs ?? 0) >= idleMs)
      this.#forgetFleet();
  }

  /** Checks the login against the store, and disposes of the user if it is rejected. Rejects with ClientError. */
  check(): Promise<void> {
    return this.#checking.get();
  }

  /** Like `check()`, but if the store is unavailable, the last result holds so that pages can show cached data. */
  async isStillValid(): Promise<boolean> {
    try {
      if (this.storeOutage === undefined) await Promise.race([this.check(), this.#disconnected?.promise]);
    } catch (error) {
      if (!this.signal.aborted && !isStoreUnavailable(error)) throw error;
    }
    return !this.signal.aborted;
  }

  [Symbol.dispose](): void {
    this.#ended.abort(new ApiError("login", "Your session has ended."));
    this.#forgetFleet();
    this.client.close();
  }

  async #check(): Promise<void> {
    const { store, prefix, clock } = this.#options;
    this.#disconnected = Promise.withResolvers();
    try {
      await this.#mayRead(prefix, { prefix: false });
      const isAuthenticated = this.name !== undefined || store.credentials !== undefined;
      const ageMs = clock.monotonicMs() - (this.#permissions?.readMs ?? Number.NEGATIVE_INFINITY);
      if (isAuthenticated && ageMs >= CHECK_EVERY_MS) await this.#comparePermissions();
    } catch (error) {
      if (isLoginRefused(error)) this[Symbol.dispose]();
      throw error;
    } finally {
      void this.#checking.take();
    }
  }

  async #comparePermissions(): Promise<void> {
    const readMs = this.#options.clock.monotonicMs();
    const reading = this.name === undefined ? this.#probePermissions() : this.#readPermissions(this.name);
    const [text, isOver] = await Promise.all([reading, this.#isAuthDisabled()]);
    if (isOver) return this[Symbol.dispose]();
    if (this.#permissions !== undefined && text !== this.#permissions.text) {
      if (!(await this.#mayRead(`${this.#options.prefix}/`, { prefix: true }))) this.#forgetFleet();
      this.#permissionsChanged.abort(
        new ApiError("denied", "Your permissions have changed. Retry the request."),
      );
      this.#permissionsChanged = new AbortController();
    }
    this.#permissions = { text, readMs };
  }

  /** With auth disabled, the store accepts any token. Over the console's certificate, that would grant full access. */
  async #isAuthDisabled(): Promise<boolean> {
    const { credentials } = this.#options.store;
    if (credentials === undefined || "token" in credentials || !credentials.needsUsers) return false;
    // Older etcd versions lack AuthStatus, or allow it only for root while auth is enabled.
    return (await this.client.auth.status(this).catch(() => undefined))?.enabled === false;
  }

  /** In every etcd version, users may read their own roles. */
  async #readPermissions(name: string): Promise<string> {
    const { auth } = this.client;
    try {
      const { names } = await auth.userGet(name, this);
      const roles = await Promise.all(
        names.map((role) => (role === "root" ? undefined : auth.roleGet(role, this))),
      );
      return JSON.stringify([names, roles.map((role) => role?.permissions)]);
    } catch (error) {
      if (!(error instanceof ClientError) || isStoreUnavailable(error) || isLoginRefused(error)) throw error;
      // A certificate's common name need not be a user.
      return error.detail;
    }
  }

  /** A token has no user name to look up, so this uses the auth revision, if readable, and read access to the fleet. */
  async #probePermissions(): Promise<string> {
    const mayReadFleet = await this.#mayRead(`${this.#options.prefix}/`, { prefix: true });
    const status = await this.client.auth.status(this).catch((error: unknown) => {
      if (isStoreUnavailable(error) || isLoginRefused(error)) throw error;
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
    // The caller that opened the fleet has already received this error.
    this.#fleet.take()?.then(
      (live) => live[Symbol.asyncDispose](),
      () => undefined,
    );
  }
}

/** Whether the store rejected the credentials, or requires some. */
export function isLoginRefused(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  // A user without a password gets a different error message.
  return (
    error.code === "Unauthenticated" ||
    error.detail === NOT_ENABLED ||
    error.detail.includes("authentication failed")
  );
}
