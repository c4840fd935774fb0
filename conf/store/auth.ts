import { parseGoDuration } from "../schema/go-parse.ts";
import { goInteger, goText } from "./flag-types.ts";

const DEFAULT_TOKEN_TTL_SECONDS = 300;
const DEFAULT_BCRYPT_COST = 10;
/** The range that bcrypt supports. */
const BCRYPT_COST = { min: 4, max: 31 };
const UINT32_MAX = 2 ** 32 - 1;
const SIGN_METHOD = /^(?:(?:HS|RS|PS|ES)(?:256|384|512)|EdDSA)$/;
const JWT_OPTIONS = ["sign-method", "priv-key", "pub-key", "ttl"];

/** The parsed value of `--auth-token`. */
export type TokenKind =
  | { readonly kind: "simple" }
  | {
      readonly kind: "jwt";
      readonly method: string;
      readonly privateKeyFile: string | undefined;
      readonly publicKeyFile: string | undefined;
      readonly ttlMs: number;
      /** Like etcd, the store warns about these and starts anyway. */
      readonly unknownOptions: readonly string[];
    };

/** Part of the schema in flags.ts. */
export const AUTH_FLAGS = {
  "auth-token": goText
    .superRefine((text, context) => {
      const parsed = parseTokenKind(text);
      if ("expected" in parsed) context.addIssue({ code: "custom", message: parsed.expected });
    })
    .default("simple")
    .describe(
      'type of authentication token: "simple", or JWT options such as "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m"; use the same on all members; sign-method is EdDSA, or HS, RS, PS or ES with 256, 384 or 512; a JWT of root can administer the store until it expires, even after a password change',
    ),
  "auth-token-ttl": goInteger(0, UINT32_MAX)
    .default(DEFAULT_TOKEN_TTL_SECONDS)
    .describe("time in seconds after which an unused simple token expires; 0 selects the default"),
  "bcrypt-cost": goInteger(0, UINT32_MAX)
    .default(DEFAULT_BCRYPT_COST)
    .describe("bcrypt cost for new passwords, from 4 to 31; each increment doubles the time to authenticate"),
};

export interface AuthSettings {
  readonly token: TokenKind;
  readonly simpleTokenTtlMs: number;
  readonly bcryptCost: number;
}

export const DEFAULT_AUTH_SETTINGS: AuthSettings = {
  token: { kind: "simple" },
  simpleTokenTtlMs: DEFAULT_TOKEN_TTL_SECONDS * 1_000,
  bcryptCost: DEFAULT_BCRYPT_COST,
};

/** Expects validated flags. As in etcd, a bcrypt cost that is out of range falls back to the default. */
export function authSettings(flags: {
  readonly "auth-token": string;
  readonly "auth-token-ttl": number;
  readonly "bcrypt-cost": number;
}): AuthSettings {
  const token = parseTokenKind(flags["auth-token"]);
  if ("expected" in token) throw new Error(`Cannot use --auth-token: expected ${token.expected}`);
  const cost = flags["bcrypt-cost"];
  return {
    token,
    simpleTokenTtlMs: (flags["auth-token-ttl"] || DEFAULT_TOKEN_TTL_SECONDS) * 1_000,
    bcryptCost: cost >= BCRYPT_COST.min && cost <= BCRYPT_COST.max ? cost : DEFAULT_BCRYPT_COST,
  };
}

function parseTokenKind(text: string): TokenKind | { readonly expected: string } {
  const [kind, ...rest] = text.split(",");
  const options = new Map<string, string>();
  for (const option of rest) {
    const [name = "", value, more] = option.split("=");
    if (value === undefined || more !== undefined || options.has(name))
      return { expected: `unique options in the form name=value, not "${option}"` };
    options.set(name, value);
  }
  if (kind === "simple" || kind === "") return { kind: "simple" };
  return kind === "jwt" ? parseJwt(options) : { expected: "simple, or jwt with its options" };
}

function parseJwt(options: ReadonlyMap<string, string>): TokenKind | { readonly expected: string } {
  const method = options.get("sign-method") ?? "";
  if (!SIGN_METHOD.test(method))
    return {
      expected: "a sign-method: EdDSA, or one of HS, RS, PS and ES with 256, 384 or 512, such as RS256",
    };
  const privateKeyFile = options.get("priv-key") || undefined;
  const publicKeyFile = options.get("pub-key") || undefined;
  if (privateKeyFile === undefined && (publicKeyFile === undefined || method.startsWith("HS")))
    return { expected: "priv-key=FILE, the key that signs the tokens" };
  const ttlMs = parseGoDuration(options.get("ttl") || `${DEFAULT_TOKEN_TTL_SECONDS}s`);
  if (ttlMs === undefined || ttlMs <= 0) return { expected: 'a positive ttl, such as "5m"' };
  const unknownOptions = [...options.keys()].filter((name) => !JWT_OPTIONS.includes(name));
  return { kind: "jwt", method, privateKeyFile, publicKeyFile, ttlMs, unknownOptions };
}
