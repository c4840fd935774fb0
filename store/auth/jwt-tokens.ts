import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from "node:crypto";
import { readFile } from "node:fs/promises";
import { ByteSemaphore } from "../../base/async/byte-semaphore.ts";
import type { Clock } from "../../base/async/clock.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { StoreError } from "../proto/errors.ts";
import type { AuthView, Caller, Tokens } from "./types.ts";

/** The size of the cache of verified tokens. The oldest is evicted first. */
const VERIFIED_TOKENS_MAX = 50_000;

/** Unauthenticated clients can trigger verification, and it shares the thread pool with the WAL. */
const CONCURRENT_VERIFICATIONS_MAX = 1;

export interface JwtTokensOptions {
  readonly auth: AuthView;
  readonly keys: JwtKeys;
  readonly ttlMs: number;
  readonly clock: Pick<Clock, "wallMs">;
  /** Resolves when this member has applied everything that is committed now. */
  readonly catchUp: (options: { readonly signal: AbortSignal }) => Promise<void>;
}

interface Verified {
  readonly caller: Caller;
  readonly expiresAtMs: number;
}

/**
 * JWTs with etcd's claims: `username`, `revision` and `exp`. They need no log entry and survive restarts. Signing and
 * verification run off the main thread, and `jose` is loaded lazily.
 */
export class JwtTokens implements Tokens {
  readonly #options: JwtTokensOptions;
  /** In insertion order. */
  readonly #verified = new Map<string, Verified>();
  readonly #threads = new ByteSemaphore(CONCURRENT_VERIFICATIONS_MAX);

  constructor(options: JwtTokensOptions) {
    this.#options = options;
  }

  async issue(username: string): Promise<string> {
    const { auth, keys, clock, ttlMs } = this.#options;
    if (keys.signing === undefined) throw new StoreError("VerifyOnly");
    const claims = { exp: Math.floor((clock.wallMs() + ttlMs) / 1_000), revision: auth.revision, username };
    const { SignJWT } = await import("jose");
    return new SignJWT(claims).setProtectedHeader({ alg: keys.method, typ: "JWT" }).sign(keys.signing);
  }

  prepare(token: string, options: { readonly signal: AbortSignal }): Promise<void> | undefined {
    return this.#verified.has(token) ? undefined : this.#verifyAndCache(token, options);
  }

  callerOf(token: string): Caller | undefined {
    const verified = this.#verified.get(token);
    return verified !== undefined && this.#options.clock.wallMs() < verified.expiresAtMs
      ? verified.caller
      : undefined;
  }

  async #verifyAndCache(token: string, options: { readonly signal: AbortSignal }): Promise<void> {
    const { auth, clock, catchUp } = this.#options;
    await this.#threads.acquire(1, options);
    const verified = await this.#verify(token).finally(() => this.#threads.release(1));
    if (verified === undefined) return;
    if (verified.caller.authRevision > auth.revision) await catchUp(options);
    for (const [oldest, { expiresAtMs }] of this.#verified) {
      if (expiresAtMs > clock.wallMs() && this.#verified.size < VERIFIED_TOKENS_MAX) break;
      this.#verified.delete(oldest);
    }
    this.#verified.set(token, verified);
  }

  async #verify(token: string): Promise<Verified | undefined> {
    const { keys, clock } = this.#options;
    const { jwtVerify, errors } = await import("jose");
    try {
      const checks = { algorithms: [keys.method], currentDate: new Date(clock.wallMs()) };
      const { username, revision, exp } = (await jwtVerify(token, keys.verifying, checks)).payload;
      if (typeof username !== "string" || !isRevision(revision)) return undefined;
      return {
        caller: { username, authRevision: revision },
        expiresAtMs: (exp ?? Number.POSITIVE_INFINITY) * 1_000,
      };
    } catch (error) {
      if (error instanceof errors.JOSEError) return undefined;
      throw error;
    }
  }
}

function isRevision(claim: unknown): claim is number {
  return typeof claim === "number" && Number.isSafeInteger(claim) && claim >= 0;
}

export interface JwtKeyFiles {
  /** The JWT `alg`, such as `RS256`. */
  readonly method: string;
  readonly privateKeyFile: string | undefined;
  readonly publicKeyFile: string | undefined;
}

export interface JwtKeys {
  readonly method: string;
  /** Undefined if this member can only verify tokens. */
  readonly signing: KeyObject | undefined;
  readonly verifying: KeyObject;
}

/** Reads the keys and validates them for the method. Throws CodedError EAUTHTOKEN. */
export async function readJwtKeys(files: JwtKeyFiles): Promise<JwtKeys> {
  try {
    const keys = await keysOf(files);
    await validateKeys(keys);
    return keys;
  } catch (error) {
    const names = [files.privateKeyFile, files.publicKeyFile]
      .filter((name) => name !== undefined)
      .join(" and ");
    const message = `Cannot use ${names} for --auth-token with ${files.method}: ${errorMessage(error)}`;
    throw new CodedError("EAUTHTOKEN", message, { cause: error });
  }
}

async function keysOf({ method, privateKeyFile, publicKeyFile }: JwtKeyFiles): Promise<JwtKeys> {
  const secret = privateKeyFile === undefined ? undefined : await readFile(privateKeyFile);
  if (method.startsWith("HS")) {
    if (secret === undefined || secret.length === 0) throw new Error("the priv-key file is empty");
    const key = createSecretKey(secret);
    return { method, signing: key, verifying: key };
  }
  const signing = secret && createPrivateKey(secret);
  const given = publicKeyFile === undefined ? undefined : createPublicKey(await readFile(publicKeyFile));
  const verifying = signing === undefined ? given : createPublicKey(signing);
  if (verifying === undefined) throw new Error("no key is configured");
  if (given?.equals(verifying) === false) throw new Error("the public key does not match the private key");
  return { method, signing, verifying };
}

/** Verifies a dummy token, so that a key of the wrong type or size fails at startup and not at the first login. */
async function validateKeys({ method, verifying }: JwtKeys): Promise<void> {
  const { compactVerify, errors } = await import("jose");
  const unsigned = `${Buffer.from(JSON.stringify({ alg: method })).toString("base64url")}.e30.AAAA`;
  await compactVerify(unsigned, verifying).catch((error: unknown) => {
    if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
  });
}
