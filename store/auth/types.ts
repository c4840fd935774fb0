import type { KeyRange } from "../mvcc/key-range.ts";
import type { Role, User } from "../proto/gen/auth.ts";

/** The name of the superuser role, and of the user that must exist before auth can be enabled. */
export const ROOT = "root";

/** The identity behind a request, as recorded in its log entry (internal.proto RequestHeader). */
export interface Caller {
  readonly username: string;
  /** The auth revision that the login is valid for. 0 denies all key access. */
  readonly authRevision: number;
}

export const ANONYMOUS: Caller = { username: "", authRevision: 0 };

/** The identity of a member's own proposals. It can revoke leases, compact and raise alarms, but not access keys. */
export const INTERNAL_CALLER: Caller = { username: ROOT, authRevision: 0 };

export type Access = "read" | "write";

/** A read-only view of the applied users and roles. */
export interface AuthView {
  readonly isEnabled: boolean;
  /** Starts at 1, and increments with each change to users or roles. */
  readonly revision: number;
  /** Don't modify the records. */
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
  hasRole(who: { readonly username: string; readonly role: string }): boolean;
  /** Whether the user's roles together cover the whole range. */
  allows(username: string, access: Access, range: KeyRange): boolean;
  /** Listeners run synchronously during apply, before the next entry takes effect. They must not throw. */
  listen(listener: AuthListener): void;
}

export interface AuthListener {
  /** A member has verified a password and issued a token with this digest. */
  onLogin?(login: { readonly username: string; readonly digest: string }): void;
  /** Called when any user may have lost a permission. */
  onRevocation?(revocation: Revocation): void;
}

export interface Revocation {
  /** Users that were deleted or whose password changed. */
  readonly signedOut: ReadonlySet<string>;
  /** Whether all existing simple tokens are now invalid. */
  readonly revokesAllTokens: boolean;
}

/** Issues and resolves auth tokens (etcd TokenProvider). */
export interface Tokens {
  /** Issues a token for an authenticated user. Throws StoreError. */
  issue(username: string, options: { readonly signal: AbortSignal }): Promise<string>;
  /** Does the async work that `callerOf` depends on. Returns undefined if there is none. */
  prepare(token: string, options: { readonly signal: AbortSignal }): Promise<void> | undefined;
  /** Returns undefined for an unknown or expired token. */
  callerOf(token: string): Caller | undefined;
}
