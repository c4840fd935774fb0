import type { KeyRange } from "../mvcc/key-range.ts";
import type { Role, User } from "../proto/gen/auth.ts";

/** The user who must exist before logins are required, and the role that may do everything. */
export const ROOT = "root";

/** Who asks. It goes into the header of a log entry (internal.proto RequestHeader). */
export interface Caller {
  readonly username: string;
  /** The revision of users and roles that the login stands for. With 0, no key may be touched. */
  readonly authRevision: number;
}

export const NOBODY: Caller = { username: "", authRevision: 0 };

/** A member that acts by itself. It may end leases, compact and raise alarms, and it may not read or write keys. */
export const THE_MEMBER: Caller = { username: ROOT, authRevision: 0 };

export type Access = "read" | "write";

/** Users and roles as they are applied now. */
export interface AuthView {
  readonly isEnabled: boolean;
  /** It grows with each change of users and roles, from 1. */
  readonly revision: number;
  /** The records must not be changed. */
  readonly users: ReadonlyMap<string, User>;
  readonly roles: ReadonlyMap<string, Role>;
  hasRole(who: { readonly username: string; readonly role: string }): boolean;
  /** True if the roles of the user together cover the whole range. */
  allows(username: string, access: Access, range: KeyRange): boolean;
  /** The listener is told inside of apply, so before the next entry takes effect. It must not throw. */
  listen(listener: AuthListener): void;
}

export interface AuthListener {
  /** A member has checked a password, and has made a token with this digest. */
  onLogin?(login: { readonly username: string; readonly digest: string }): void;
  /** Somebody may have lost a right. */
  onLoss?(loss: Loss): void;
}

export interface Loss {
  /** These users are gone, or have another password. */
  readonly signedOut: ReadonlySet<string>;
  /** No simple token of before counts any more. */
  readonly endsAllTokens: boolean;
}

/** What makes and knows the tokens of one member. */
export interface Tokens {
  /** Makes a token for a user whose password was right. Throws StoreError. */
  issue(username: string, options: { readonly signal: AbortSignal }): Promise<string>;
  /** Does what `callerOf` would have to wait for. Undefined: there is nothing to wait for. */
  prepare(token: string, options: { readonly signal: AbortSignal }): Promise<void> | undefined;
  /** Undefined for a token that is unknown or has expired. */
  callerOf(token: string): Caller | undefined;
}
