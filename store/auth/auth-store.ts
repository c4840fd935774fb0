import { asBuffer } from "../../base/as-buffer.ts";
import type { Backend } from "../backend/backend.ts";
import { readUint64, writeUint64 } from "../backend/encoding.ts";
import { writeAuthFormatVersion } from "../backend/format.ts";
import type { KeyRange } from "../mvcc/key-range.ts";
import { Role, User } from "../proto/gen/auth.ts";
import { RangePermissions } from "./range-permissions.ts";
import { type Access, type AuthListener, type AuthView, type Revocation, ROOT } from "./types.ts";

/** The auth revision before any change to users or roles. It isn't persisted. */
export const FIRST_AUTH_REVISION = 1;

const ENABLED_KEY = Buffer.from("authEnabled");
const REVISION_KEY = Buffer.from("authRevision");

/**
 * Stores users and roles in the buckets `auth`, `authUsers` and `authRoles` (store/backend/README.md), with an
 * in-memory copy for permission checks. The rules for changing them are in auth-changes.ts.
 */
export class AuthStore implements AuthView {
  readonly #backend: Backend;
  readonly #listeners: AuthListener[] = [];
  /** Cache by user name, cleared on every change. */
  readonly #permissions = new Map<string, RangePermissions>();
  #users = new Map<string, User>();
  #roles = new Map<string, Role>();
  #isEnabled = false;
  #revision = FIRST_AUTH_REVISION;

  constructor(backend: Backend) {
    this.#backend = backend;
    this.reload();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  get revision(): number {
    return this.#revision;
  }

  get users(): ReadonlyMap<string, User> {
    return this.#users;
  }

  get roles(): ReadonlyMap<string, Role> {
    return this.#roles;
  }

  hasRole({ username, role }: { readonly username: string; readonly role: string }): boolean {
    return this.#users.get(username)?.roles.includes(role) ?? false;
  }

  allows(username: string, access: Access, range: KeyRange): boolean {
    const user = this.#users.get(username);
    if (user === undefined) return false;
    if (user.roles.includes(ROOT)) return true;
    let permissions = this.#permissions.get(username);
    if (permissions === undefined) {
      permissions = new RangePermissions(
        user.roles.flatMap((role) => this.#roles.get(role)?.keyPermission ?? []),
      );
      this.#permissions.set(username, permissions);
    }
    return permissions.covers(access, range);
  }

  listen(listener: AuthListener): void {
    this.#listeners.push(listener);
  }

  /** Reloads from the backend after a snapshot install, which may include any auth change. */
  reload(): void {
    const before = this.#users;
    const revision = this.#backend.get("auth", REVISION_KEY);
    this.#isEnabled = this.#backend.get("auth", ENABLED_KEY)?.[0] === 1;
    this.#revision = revision === undefined ? FIRST_AUTH_REVISION : readUint64(asBuffer(revision), 0);
    // A snapshot imported from etcd lacks the format version.
    if (this.#revision > FIRST_AUTH_REVISION) writeAuthFormatVersion(this.#backend);
    this.#users = this.#read("authUsers", User);
    this.#roles = this.#read("authRoles", Role);
    this.#permissions.clear();
    const changed = [...before].filter(
      ([name, { password }]) => !this.#users.get(name)?.password.equals(password),
    );
    this.notifyRevocation({ signedOut: new Set(changed.map(([name]) => name)), revokesAllTokens: true });
  }

  setEnabled(isEnabled: boolean): void {
    this.#isEnabled = isEnabled;
    this.#backend.put("auth", ENABLED_KEY, Buffer.from([isEnabled ? 1 : 0]));
  }

  putUser(user: User): void {
    this.#users.set(user.name.toString(), this.#write("authUsers", User, user));
  }

  putRole(role: Role): void {
    this.#roles.set(role.name.toString(), this.#write("authRoles", Role, role));
  }

  deleteUser(name: string): void {
    this.#users.delete(name);
    this.#backend.delete("authUsers", Buffer.from(name));
  }

  deleteRole(name: string): void {
    this.#roles.delete(name);
    this.#backend.delete("authRoles", Buffer.from(name));
  }

  /** Completes a change. Key requests proposed at an older auth revision now fail. */
  nextRevision(): void {
    this.#revision += 1;
    this.#permissions.clear();
    const record = Buffer.alloc(8);
    writeUint64(record, 0, this.#revision);
    this.#backend.put("auth", REVISION_KEY, record);
    writeAuthFormatVersion(this.#backend);
  }

  notifyLogin(login: { readonly username: string; readonly digest: string }): void {
    for (const listener of this.#listeners) listener.onLogin?.(login);
  }

  notifyRevocation({ signedOut = new Set(), revokesAllTokens = false }: Partial<Revocation> = {}): void {
    for (const listener of this.#listeners) listener.onRevocation?.({ signedOut, revokesAllTokens });
  }

  #read<Record>(bucket: RecordBucket, type: RecordType<Record>): Map<string, Record> {
    const pairs = this.#backend.range(bucket, new Uint8Array(0), undefined, 0);
    return new Map(
      Array.from(pairs, ({ key, value }) => [asBuffer(key).toString(), type.decode(ownCopy(value))]),
    );
  }

  /** Returns a copy of the record that is safe to retain. */
  #write<Record extends { readonly name: Buffer }>(
    bucket: RecordBucket,
    type: RecordType<Record>,
    record: Record,
  ): Record {
    const bytes = ownCopy(type.encode(record).finish());
    this.#backend.put(bucket, record.name, bytes);
    return type.decode(bytes);
  }
}

type RecordBucket = "authUsers" | "authRoles";

interface RecordType<Record> {
  encode(record: Record): { finish(): Buffer };
  decode(bytes: Uint8Array): Record;
}

/** Decoded records are long-lived views of their bytes, so they must not pin a slab or a log entry. */
function ownCopy(bytes: Uint8Array): Buffer {
  return asBuffer(new Uint8Array(bytes));
}
