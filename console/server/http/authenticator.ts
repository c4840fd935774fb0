import { hash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { z } from "zod";
import type { Abortable } from "../../../base/async/abort.ts";
import { NOT_ENABLED } from "../../../store/client/auth-token.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import { ApiError, isStoreUnavailable } from "./api-error.ts";
import { LoginThrottle } from "./login-throttle.ts";
import { type Requester, requesterOf } from "./requester.ts";
import { hasHash, newSecret } from "./secrets.ts";
import { endSession, type Session, sessionCookie } from "./sessions.ts";
import { CHECK_EVERY_MS, isLoginRefused, type StoreUser } from "./store-user.ts";
import type { Identity, Users, UsersOptions } from "./users.ts";

export interface AuthOptions extends UsersOptions {
  /** The common name of the console's client certificate for the store, if it has one. */
  readonly certificateName?: string | undefined;
  /** Use that certificate only to connect, and never lend its permissions to a visitor. */
  readonly loginsOnly?: boolean | undefined;
  /** Require the secret for local requests too while auth is disabled, since a local proxy may be undetectable. */
  readonly requireSecret?: boolean | undefined;
}

/** The authenticated user of a request, held until this is disposed of. */
export interface Principal extends Disposable {
  readonly user: StoreUser;
  readonly session: Session<StoreUser> | undefined;
}

const loginSchema = z.union([
  z.strictObject({ user: z.string().min(1).max(1_024), password: z.string().min(1) }),
  z.strictObject({ secret: z.string() }),
]);

const ANONYMOUS: Identity = { name: undefined, credentials: undefined };

const MESSAGES = {
  login: "Log in with your store credentials.",
  wrong: "Incorrect user name or password.",
  secret:
    "Open the console with its secret link. logctl console prints the link, and logstore writes it to the file " +
    "console-link in its data directory. The link changes on every restart.",
  ownRefused: "The store rejected the credentials that logctl console was started with.",
  plain:
    "Logging in requires TLS. Open the console over HTTPS, or at 127.0.0.1 on the machine where it runs.",
  notLocal:
    "Authentication is disabled in the store, so the console accepts only direct connections to 127.0.0.1 or localhost. " +
    "Use an SSH tunnel, or add users and run logctl auth enable.",
  noUsers:
    "The store requires client certificates but has authentication disabled, so the console cannot identify you. " +
    "Add users and run logctl auth enable, or run logctl console with your own certificate.",
  nobodyToLogIn: "Cannot log in: authentication is disabled in the store.",
};

/** Authenticates requests, and handles login and logout. */
export class Authenticator {
  /** Grants the console's own credentials, or access to a store with auth disabled. Undefined without a secret link. */
  readonly secret: string | undefined;
  readonly #options: AuthOptions;
  readonly #users: Users;
  readonly #throttle: LoginThrottle;
  /** Caches that auth is enabled. Otherwise every anonymous request would open a new connection to the store. */
  #authEnabledUntilMs = Number.NEGATIVE_INFINITY;

  constructor(users: Users, options: AuthOptions) {
    const hasOwn = options.store.credentials !== undefined || options.certificateName !== undefined;
    const hasLink = hasOwn ? !options.loginsOnly : options.requireSecret;
    this.secret = hasLink ? newSecret() : undefined;
    this.#options = options;
    this.#users = users;
    this.#throttle = new LoginThrottle(options.clock);
  }

  /** Throws ApiError or ClientError. */
  async authenticate(request: IncomingMessage): Promise<Principal> {
    const requester = requesterOf(request);
    const session = requester.isPrivate ? this.#users.sessions.find(request.headers) : undefined;
    if (session === undefined && this.#options.clock.monotonicMs() < this.#authEnabledUntilMs)
      throw loginRequired(requester);
    const user = session?.user ?? this.#users.of(ANONYMOUS);
    using held = new DisposableStack();
    held.use(user.hold());
    if (session === undefined) await this.#authenticateAnonymous(user, requester);
    else {
      session.requests += 1;
      held.defer(() => {
        session.requests -= 1;
        session.seenMs = this.#options.clock.monotonicMs();
      });
      // The store may have disabled auth. The session has then ended, and the request counts as anonymous.
      if (!(await user.isStillValid())) return await this.authenticate(request);
    }
    return Object.assign(held.move(), { user, session });
  }

  /** Returns the Set-Cookie value. Throws ApiError or ClientError. */
  async logIn(request: IncomingMessage, body: unknown, { signal }: Abortable): Promise<string> {
    const { address, hasTls, isPrivate } = requesterOf(request);
    if (!isPrivate) throw new ApiError("refused", MESSAGES.plain);
    const login = loginSchema.safeParse(body).data;
    if (login === undefined) throw new ApiError("invalid", "Enter a user name and a password.");
    const attempt = { address, name: "user" in login ? login.user : "", signal };
    const identity = await this.#throttle.try(attempt, async () =>
      "user" in login ? this.#byPassword(login, { signal }) : this.#bySecret(login.secret),
    );
    if (identity === undefined) {
      // Don't log the name: it may be a password typed into the wrong field.
      this.#options.log.warn({ address }, "login failed");
      throw "user" in login ? new ApiError("login", MESSAGES.wrong) : new ApiError("secret", MESSAGES.secret);
    }
    const user = this.#users.of(identity);
    using _held = user.hold();
    if (!(await user.isStillValid())) {
      if (identity === ANONYMOUS) throw new ApiError("login", MESSAGES.login);
      throw new ApiError("refused", "user" in login ? MESSAGES.wrong : MESSAGES.ownRefused);
    }
    this.#options.log.info({ address, user: user.name }, "logged in");
    return sessionCookie(request.headers, { id: this.#users.sessions.begin(user), hasTls });
  }

  /** Returns a Set-Cookie value that clears the session cookie. */
  logOut(request: IncomingMessage): string {
    const session = this.#users.sessions.find(request.headers);
    if (session !== undefined) endSession(session);
    return sessionCookie(request.headers, { id: undefined, hasTls: requesterOf(request).hasTls });
  }

  async #authenticateAnonymous(anonymous: StoreUser, requester: Requester): Promise<void> {
    const { store, certificateName, clock } = this.#options;
    if (store.credentials !== undefined) throw new ApiError("secret", MESSAGES.secret);
    const hasCertificate = certificateName !== undefined;
    // No need to confirm that auth is disabled: this console has no credentials to lend, so the store decides.
    const isTrusted = requester.isLocal && !hasCertificate && this.secret === undefined;
    if (isTrusted && (await anonymous.isStillValid())) return;
    if (await isAuthEnabled(anonymous, hasCertificate)) {
      this.#authEnabledUntilMs = clock.monotonicMs() + CHECK_EVERY_MS;
      throw loginRequired(requester);
    }
    if (this.secret !== undefined) throw new ApiError("secret", MESSAGES.secret);
    throw new ApiError("refused", hasCertificate ? MESSAGES.noUsers : MESSAGES.notLocal);
  }

  /** Uses a new client, because one that already has a token wouldn't send the password. */
  async #byPassword(
    login: { readonly user: string; readonly password: string },
    { signal }: Abortable,
  ): Promise<Identity | undefined> {
    const { store, prefix } = this.#options;
    const credentials = { ...login, needsUsers: true };
    using client = StoreClient.create({ ...store, credentials });
    try {
      await client.get(prefix, { serializable: true, signal });
    } catch (error) {
      if (error instanceof ClientError && error.detail === NOT_ENABLED)
        throw new ApiError("refused", MESSAGES.nobodyToLogIn);
      if (isLoginRefused(error)) return undefined;
      if (!isDenied(error)) throw error;
    }
    return { name: login.user, credentials };
  }

  #bySecret(shown: string): Identity | undefined {
    if (this.secret === undefined || !hasHash(shown, { hex: hash("sha256", this.secret) })) return undefined;
    const {
      store: { credentials },
      certificateName,
    } = this.#options;
    if (credentials === undefined)
      return certificateName === undefined ? ANONYMOUS : { name: certificateName, credentials };
    return { name: "user" in credentials ? credentials.user : undefined, credentials };
  }
}

function loginRequired({ isPrivate }: Requester): ApiError {
  return isPrivate ? new ApiError("login", MESSAGES.login) : new ApiError("refused", MESSAGES.plain);
}

/** Whether auth is enabled. Rejects if the store is unavailable. */
async function isAuthEnabled(anonymous: StoreUser, hasCertificate: boolean): Promise<boolean> {
  try {
    await anonymous.check();
    // A client certificate passes that check either way, so ask for the auth status.
    return hasCertificate && (await anonymous.client.auth.status(anonymous)).enabled;
  } catch (error) {
    if (isStoreUnavailable(error) && !anonymous.signal.aborted) throw error;
    // The store requires a login, or is an older etcd without AuthStatus. A login attempt will show which.
    return true;
  }
}
