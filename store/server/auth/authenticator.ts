import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { NAME_BYTES_MAX } from "../../auth/auth-changes.ts";
import { LoginThrottle } from "../../auth/login-throttle.ts";
import type { Passwords } from "../../auth/passwords.ts";
import type { Tokens } from "../../auth/types.ts";
import { StoreError } from "../../proto/errors.ts";
import type { User } from "../../proto/gen/auth.ts";
import type { AuthenticateRequest } from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallContext } from "../rpc/service.ts";

/** Failed logins are logged at most once per interval, with a count of the suppressed ones. */
const REFUSAL_LOG_INTERVAL_MS = 1_000;

export interface AuthenticatorOptions {
  readonly replica: Replica;
  readonly passwords: Passwords;
  readonly tokens: Tokens;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborted when the member shuts down. */
  readonly signal: AbortSignal;
}

/** Verifies a user name and password, and issues a token. */
export class Authenticator {
  readonly #options: AuthenticatorOptions;
  readonly #throttle: LoginThrottle;
  #loggedMs = Number.NEGATIVE_INFINITY;
  #refusals = 0;

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
    this.#throttle = new LoginThrottle(options);
  }

  /** Throws StoreError. */
  async logIn({ name, password }: AuthenticateRequest, context: CallContext): Promise<string> {
    const { replica, passwords, tokens } = this.#options;
    const { auth } = replica.state;
    await replica.readIndex(context);
    if (!auth.isEnabled) throw new StoreError("AuthNotEnabled");
    const user = auth.users.get(name);
    const check = async () =>
      user !== undefined && !user.options?.noPassword && passwords.matches(password, user.password, context);
    const source = `${context.peer.replace(/:\d+$/, "")} ${name.slice(0, NAME_BYTES_MAX)}`;
    if (!(await this.#throttle.try(source, check, context))) {
      this.#logRefusal(user, context);
      throw new StoreError(user?.options?.noPassword ? "NoPasswordUser" : "AuthFailed");
    }
    const token = await tokens.issue(name, context);
    // Don't return the token if the password changed during verification.
    if (user === undefined || !auth.users.get(name)?.password.equals(user.password))
      throw new StoreError("AuthFailed");
    return token;
  }

  /** Omits an unknown user name, which may be a password typed into the wrong field. */
  #logRefusal(user: User | undefined, { peer }: CallContext): void {
    const { clock, logger } = this.#options;
    this.#refusals += 1;
    if (clock.monotonicMs() - this.#loggedMs < REFUSAL_LOG_INTERVAL_MS) return;
    logger.warn({ user: user?.name.toString(), peer, refusals: this.#refusals }, "authentication failed");
    this.#loggedMs = clock.monotonicMs();
    this.#refusals = 0;
  }
}
