import { hash, randomBytes } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { Clock } from "../../../base/async/clock.ts";
import { Refusal } from "./refusal.ts";

/** A page that is open keeps its session from being idle. */
export const SESSION_IDLE_MS = 12 * 3_600_000;
const SESSION_MS_MAX = 7 * 24 * 3_600_000;
/** One more login ends the user's oldest session. */
const SESSIONS_OF_USER_MAX = 32;

/** A browser that has logged in. */
export interface Session<User> {
  readonly user: User;
  readonly ended: AbortController;
  readonly startMs: number;
  seenMs: number;
  /** Requests that are under way. */
  requests: number;
}

/** They are in memory only, so a restart ends them. */
export class Sessions<User extends { readonly signal: AbortSignal }> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** By the hash of their cookie, the oldest first. */
  readonly #sessions = new Map<string, Session<User>>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Returns the value of the cookie. */
  begin(user: User): string {
    const own = this.of(user);
    if (own[0] !== undefined && own.length >= SESSIONS_OF_USER_MAX) endSession(own[0]);
    const [id, nowMs] = [newSecret(), this.#clock.monotonicMs()];
    const session = { user, ended: new AbortController(), startMs: nowMs, seenMs: nowMs, requests: 0 };
    this.#sessions.set(hash("sha256", id), session);
    return id;
  }

  find(headers: IncomingHttpHeaders): Session<User> | undefined {
    const start = `${cookieName(headers)}=`;
    // A console at a shorter path of the same host has a cookie of the same name.
    return (headers.cookie ?? "")
      .split(/;\s*/)
      .filter((cookie) => cookie.startsWith(start))
      .map((cookie) => this.#sessions.get(hash("sha256", cookie.slice(start.length))))
      .find((session) => session !== undefined && this.#isValid(session));
  }

  of(user: User): Session<User>[] {
    return [...this.#sessions.values()].filter((session) => session.user === user && this.#isValid(session));
  }

  /** Ends and forgets those whose time is over. */
  sweep(): void {
    for (const [key, session] of this.#sessions) {
      if (this.#isValid(session)) continue;
      endSession(session);
      this.#sessions.delete(key);
    }
  }

  #isValid({ user, ended, startMs, seenMs, requests }: Session<User>): boolean {
    const nowMs = this.#clock.monotonicMs();
    const isOver = nowMs - startMs >= SESSION_MS_MAX || (requests === 0 && nowMs - seenMs >= SESSION_IDLE_MS);
    return !isOver && !ended.signal.aborted && !user.signal.aborted;
  }
}

export function endSession({ ended }: Session<unknown>): void {
  ended.abort(new Refusal("login", "The login has ended."));
}

export function newSecret(): string {
  return randomBytes(32).toString("base64url");
}

/** The cookie has no Path. So the browser takes the folder of the login's address, wherever a proxy has put that. */
export function sessionCookie(
  headers: IncomingHttpHeaders,
  { id, hasTls }: { readonly id: string | undefined; readonly hasTls: boolean },
): string {
  const marks = ["HttpOnly", "SameSite=Strict", ...(hasTls ? ["Secure"] : []), ...(id ? [] : ["Max-Age=0"])];
  return [`${cookieName(headers)}=${id ?? ""}`, ...marks].join("; ");
}

/** Browsers keep cookies by host and not by port. Two consoles on one host must not log each other's people out. */
function cookieName({ host = "" }: IncomingHttpHeaders): string {
  return `logagent-console${/:\d+$/.exec(host)?.[0].replace(":", "-") ?? ""}`;
}
