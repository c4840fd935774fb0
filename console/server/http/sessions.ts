import { hash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import type { Clock } from "../../../base/async/clock.ts";
import { ApiError } from "./api-error.ts";
import { newSecret } from "./secrets.ts";

/** A session with an open page is never idle. */
export const SESSION_IDLE_MS = 12 * 3_600_000;
const SESSION_MS_MAX = 7 * 24 * 3_600_000;
/** A further login ends the user's oldest session. */
const SESSIONS_OF_USER_MAX = 32;

/** A logged-in browser. */
export interface Session<User> {
  readonly user: User;
  readonly ended: AbortController;
  readonly startMs: number;
  seenMs: number;
  requests: number;
}

/** Sessions are kept in memory only, so a restart ends them. */
export class Sessions<User extends { readonly signal: AbortSignal }> {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** By the SHA-256 of the cookie, oldest first. */
  readonly #sessions = new Map<string, Session<User>>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /** Returns the cookie's value. */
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
    // There may be several: a console mounted at a parent path of the same host uses the same cookie name.
    return (headers.cookie ?? "")
      .split(/;\s*/)
      .filter((cookie) => cookie.startsWith(start))
      .map((cookie) => this.#sessions.get(hash("sha256", cookie.slice(start.length))))
      .find((session) => session !== undefined && this.#isValid(session));
  }

  of(user: User): Session<User>[] {
    return [...this.#sessions.values()].filter((session) => session.user === user && this.#isValid(session));
  }

  /** Ends and removes expired sessions. */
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
  ended.abort(new ApiError("login", "Your session has ended."));
}

/** Sets no Path, so the browser scopes the cookie to the login URL's directory, wherever a proxy mounts it. */
export function sessionCookie(
  headers: IncomingHttpHeaders,
  { id, hasTls }: { readonly id: string | undefined; readonly hasTls: boolean },
): string {
  const marks = ["HttpOnly", "SameSite=Strict", ...(hasTls ? ["Secure"] : []), ...(id ? [] : ["Max-Age=0"])];
  return [`${cookieName(headers)}=${id ?? ""}`, ...marks].join("; ");
}

/** Cookies are scoped by host, not by port. The port in the name keeps two consoles on one host apart. */
function cookieName({ host = "" }: IncomingHttpHeaders): string {
  return `logagent-console${/:\d+$/.exec(host)?.[0].replace(":", "-") ?? ""}`;
}
