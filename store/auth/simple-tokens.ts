import { hash } from "node:crypto";
import type { Clock } from "../../base/async/clock.ts";
import type { Random } from "../../base/random.ts";
import type { AuthView, Caller, Revocation, Tokens } from "./types.ts";

/** Tokens per member. The least recently used one is evicted first. */
const SIMPLE_TOKENS_MAX = 200_000;
/** A 128-bit secret, and a log index by which the login is applied. */
const TOKEN = /^([0-9a-f]{32})\.(\d{1,15})$/;

/** The Raft operations that simple tokens need. */
export interface TokenLog {
  appliedIndex(): number;
  /** Resolves when this member has applied the login. */
  propose(
    login: { readonly username: string; readonly digest: string },
    options: { readonly signal: AbortSignal },
  ): Promise<unknown>;
  /** Resolves when this member has applied everything that is committed now. */
  catchUp(options: { readonly signal: AbortSignal }): Promise<void>;
}

export interface SimpleTokensOptions {
  readonly auth: AuthView;
  readonly log: TokenLog;
  /** A token expires after this long without use on this member. */
  readonly ttlMs: number;
  readonly clock: Pick<Clock, "monotonicMs">;
  readonly random: Random;
}

/**
 * Random tokens held in each member's memory. Logins are replicated through Raft, so a token is valid on all members.
 * The log contains only a digest, so a member's disk reveals no tokens.
 */
export class SimpleTokens implements Tokens {
  readonly #options: SimpleTokensOptions;
  /** By digest, in approximate expiry order. */
  readonly #sessions = new Map<string, { readonly username: string; expiresAtMs: number; movedMs: number }>();

  constructor(options: SimpleTokensOptions) {
    this.#options = options;
    options.auth.listen({
      onLogin: (login) => this.#add(login),
      onRevocation: (revocation) => this.#revoke(revocation),
    });
  }

  async issue(username: string, options: { readonly signal: AbortSignal }): Promise<string> {
    const { log, random } = this.#options;
    const secret = ((random.uint64() << 64n) | random.uint64()).toString(16).padStart(32, "0");
    await log.propose({ username, digest: digestOf(secret) }, options);
    return `${secret}.${log.appliedIndex()}`;
  }

  /** Catches up once instead of waiting for the token's index, which may never come if it is from another cluster. */
  prepare(token: string, options: { readonly signal: AbortSignal }): Promise<void> | undefined {
    const { log } = this.#options;
    return Number(TOKEN.exec(token)?.[2]) > log.appliedIndex() ? log.catchUp(options) : undefined;
  }

  callerOf(token: string): Caller | undefined {
    const { auth, clock, ttlMs } = this.#options;
    const secret = TOKEN.exec(token)?.[1];
    if (secret === undefined) return undefined;
    const digest = digestOf(secret);
    const session = this.#sessions.get(digest);
    const nowMs = clock.monotonicMs();
    if (session === undefined || session.expiresAtMs <= nowMs) return undefined;
    session.expiresAtMs = nowMs + ttlMs;
    // Reorder only occasionally, because doing it on every call would cost as much as the digest.
    if (nowMs - session.movedMs > ttlMs / 10) {
      session.movedMs = nowMs;
      this.#sessions.delete(digest);
      this.#sessions.set(digest, session);
    }
    return { username: session.username, authRevision: auth.revision };
  }

  #add({ username, digest }: { readonly username: string; readonly digest: string }): void {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [oldest, { expiresAtMs }] of this.#sessions) {
      if (expiresAtMs > nowMs && this.#sessions.size < SIMPLE_TOKENS_MAX) break;
      this.#sessions.delete(oldest);
    }
    this.#sessions.set(digest, { username, expiresAtMs: nowMs + this.#options.ttlMs, movedMs: nowMs });
  }

  #revoke({ signedOut, revokesAllTokens }: Revocation): void {
    if (revokesAllTokens) this.#sessions.clear();
    if (signedOut.size === 0) return;
    for (const [digest, { username }] of this.#sessions)
      if (signedOut.has(username)) this.#sessions.delete(digest);
  }
}

function digestOf(secret: string): string {
  return hash("sha256", secret, "base64");
}
