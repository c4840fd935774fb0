import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Random } from "../../../base/random.ts";
import { type AuthSettings, authSettings, DEFAULT_AUTH_SETTINGS } from "../../../conf/store/auth.ts";
import type { StoreFlags } from "../../../conf/store/flags.ts";
import { type JwtKeys, JwtTokens, readJwtKeys } from "../../auth/jwt-tokens.ts";
import { SimpleTokens, type TokenLog } from "../../auth/simple-tokens.ts";
import type { Tokens } from "../../auth/types.ts";
import { InternalAuthenticateRequest } from "../../proto/gen/internal.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Proposals } from "../rpc/proposals.ts";

/** The auth flags, with the JWT keys loaded. */
export interface AuthSetup extends Pick<AuthSettings, "simpleTokenTtlMs" | "bcryptCost"> {
  /** Undefined for simple tokens. */
  readonly jwt?: { readonly keys: JwtKeys; readonly ttlMs: number };
}

export const DEFAULT_AUTH_SETUP: AuthSetup = DEFAULT_AUTH_SETTINGS;

/** Throws CodedError EAUTHTOKEN. */
export async function readAuthSetup(flags: StoreFlags, logger: Logger): Promise<AuthSetup> {
  const { token, ...setup } = authSettings(flags);
  if (setup.bcryptCost !== flags["bcrypt-cost"])
    logger.warn({ given: flags["bcrypt-cost"], used: setup.bcryptCost }, "--bcrypt-cost is out of range");
  if (token.kind === "simple") return setup;
  if (token.unknownOptions.length > 0)
    logger.warn({ names: token.unknownOptions }, "ignored unknown options in --auth-token");
  return { ...setup, jwt: { keys: await readJwtKeys(token), ttlMs: token.ttlMs } };
}

/** Creates the configured token provider: JWT or simple. */
export function createTokenProvider(
  { jwt, simpleTokenTtlMs }: AuthSetup,
  member: {
    readonly replica: Replica;
    readonly proposals: () => Proposals;
    readonly clock: Clock;
    readonly random: Random;
  },
): Tokens {
  const { replica, proposals, clock, random } = member;
  const { auth } = replica.state;
  const log: TokenLog = {
    appliedIndex: () => replica.state.appliedIndex,
    catchUp: (options) => replica.readIndex(options),
    propose: ({ username: name, digest: simpleToken }, { signal }) =>
      proposals().propose(
        "authenticate",
        InternalAuthenticateRequest.encode({ name, simpleToken }).finish(),
        {
          signal,
        },
      ),
  };
  if (jwt !== undefined) return new JwtTokens({ ...jwt, auth, clock, catchUp: log.catchUp });
  return new SimpleTokens({ auth, log, ttlMs: simpleTokenTtlMs, clock, random });
}
