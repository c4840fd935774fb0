import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { StoreError } from "../proto/errors.ts";
import type { Permission, Role, User } from "../proto/gen/auth.ts";
import type { InternalRaftRequest } from "../proto/gen/internal.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "../proto/gen/rpc.ts";
import type { AuthStore } from "./auth-store.ts";
import { ROOT } from "./types.ts";

/** Names are backend keys, which LMDB limits to 1978 bytes. */
export const NAME_BYTES_MAX = 1024;

export type AuthRequest = Extract<NonNullable<InternalRaftRequest["request"]>, { $case: `auth${string}` }>;

/** Applies an auth request from the Raft log. If it throws StoreError, nothing has changed. */
export function applyAuthRequest(auth: AuthStore, request: AuthRequest): void {
  handlers(auth)[request.$case](request.value as never);
}

/** Bytewise order, as in etcd. */
export function compareNames(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

type Handlers = { readonly [Request in AuthRequest as Request["$case"]]: (value: Request["value"]) => void };

function handlers(auth: AuthStore): Handlers {
  return {
    authEnable: () => enable(auth),
    authDisable: () => disable(auth),
    authenticate: ({ name, simpleToken }) => logIn(auth, { username: name, digest: simpleToken }),
    authUserAdd: (value) => addUser(auth, value),
    authUserDelete: ({ name }) => deleteUser(auth, name),
    authUserChangePassword: (value) => changePassword(auth, value),
    authUserGrantRole: (value) => grantRole(auth, value),
    authUserRevokeRole: (value) => revokeRole(auth, value),
    authRoleAdd: ({ name }) => addRole(auth, name),
    authRoleDelete: ({ role }) => deleteRole(auth, role),
    authRoleGrantPermission: (value) => grantPermission(auth, value),
    authRoleRevokePermission: (value) => revokePermission(auth, value),
  };
}

/** As in etcd, this doesn't increment the auth revision. */
function enable(auth: AuthStore): void {
  if (auth.isEnabled) return;
  if (!auth.users.has(ROOT)) throw new StoreError("RootUserNotExist");
  if (!auth.hasRole({ username: ROOT, role: ROOT })) throw new StoreError("RootRoleNotExist");
  auth.setEnabled(true);
  auth.notifyRevocation();
}

function disable(auth: AuthStore): void {
  if (!auth.isEnabled) return;
  auth.setEnabled(false);
  auth.nextRevision();
  auth.notifyRevocation({ revokesAllTokens: true });
}

function logIn(auth: AuthStore, login: { readonly username: string; readonly digest: string }): void {
  if (!auth.isEnabled) throw new StoreError("AuthNotEnabled");
  if (!auth.users.has(login.username)) throw new StoreError("AuthFailed");
  auth.notifyLogin(login);
}

function addUser(auth: AuthStore, { name, hashedPassword, options }: AuthUserAddRequest): void {
  if (name === "") throw new StoreError("UserEmpty");
  if (auth.users.has(name)) throw new StoreError("UserAlreadyExist");
  const noPassword = options?.noPassword ?? false;
  const password = noPassword ? EMPTY_BYTES : decodeHash(hashedPassword);
  auth.putUser({ name: nameBytes(name), password, roles: [], options: { noPassword } });
  auth.nextRevision();
}

function deleteUser(auth: AuthStore, name: string): void {
  if (auth.isEnabled && name === ROOT) throw new StoreError("InvalidAuthMgmt");
  userOf(auth, name);
  auth.deleteUser(name);
  auth.nextRevision();
  auth.notifyRevocation({ signedOut: new Set([name]) });
}

function changePassword(auth: AuthStore, { name, hashedPassword }: AuthUserChangePasswordRequest): void {
  const user = userOf(auth, name);
  auth.putUser({ ...user, password: user.options?.noPassword ? EMPTY_BYTES : decodeHash(hashedPassword) });
  auth.nextRevision();
  auth.notifyRevocation({ signedOut: new Set([name]) });
}

/** The root role can be granted without being created first. */
function grantRole(auth: AuthStore, { user: name, role }: AuthUserGrantRoleRequest): void {
  const user = userOf(auth, name);
  if (role !== ROOT) roleOf(auth, role);
  if (user.roles.includes(role)) return;
  auth.putUser({ ...user, roles: [...user.roles, role].sort(compareNames) });
  auth.nextRevision();
}

function revokeRole(auth: AuthStore, { name, role }: AuthUserRevokeRoleRequest): void {
  if (auth.isEnabled && name === ROOT && role === ROOT) throw new StoreError("InvalidAuthMgmt");
  const user = userOf(auth, name);
  if (!user.roles.includes(role)) throw new StoreError("RoleNotGranted");
  auth.putUser(withoutRole(user, role));
  auth.nextRevision();
  auth.notifyRevocation();
}

function addRole(auth: AuthStore, name: string): void {
  if (name === "") throw new StoreError("RoleEmpty");
  if (auth.roles.has(name)) throw new StoreError("RoleAlreadyExist");
  auth.putRole({ name: nameBytes(name), keyPermission: [] });
  auth.nextRevision();
}

function deleteRole(auth: AuthStore, name: string): void {
  if (auth.isEnabled && name === ROOT) throw new StoreError("InvalidAuthMgmt");
  roleOf(auth, name);
  auth.deleteRole(name);
  for (const user of [...auth.users.values()])
    if (user.roles.includes(name)) auth.putUser(withoutRole(user, name));
  auth.nextRevision();
  auth.notifyRevocation();
}

/** Replaces the role's existing permission for the same range, if any. */
function grantPermission(auth: AuthStore, { name, perm }: AuthRoleGrantPermissionRequest): void {
  if (perm === undefined) throw new StoreError("PermissionNotGiven");
  if (!isRange(perm)) throw new StoreError("InvalidAuthMgmt");
  const role = roleOf(auth, name);
  const isKnown = role.keyPermission.some((held) => isSameRange(held, perm));
  const keyPermission = isKnown
    ? role.keyPermission.map((held) => (isSameRange(held, perm) ? perm : held))
    : [...role.keyPermission, perm].sort((a, b) => Buffer.compare(a.key, b.key));
  auth.putRole({ ...role, keyPermission });
  auth.nextRevision();
  if (isKnown) auth.notifyRevocation();
}

function revokePermission(auth: AuthStore, request: AuthRoleRevokePermissionRequest): void {
  const role = roleOf(auth, request.role);
  const keyPermission = role.keyPermission.filter((held) => !isSameRange(held, request));
  if (keyPermission.length === role.keyPermission.length) throw new StoreError("PermissionNotGranted");
  auth.putRole({ ...role, keyPermission });
  auth.nextRevision();
  auth.notifyRevocation();
}

function userOf(auth: AuthStore, name: string): User {
  const user = auth.users.get(name);
  if (user === undefined) throw new StoreError("UserNotFound");
  return user;
}

function roleOf(auth: AuthStore, name: string): Role {
  const role = auth.roles.get(name);
  if (role === undefined) throw new StoreError("RoleNotFound");
  return role;
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((held) => held !== role) };
}

function nameBytes(name: string): Buffer {
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) throw new StoreError("NameTooLong");
  return Buffer.from(name);
}

/** etcd also returns NoPasswordUser for invalid base64. */
function decodeHash(base64: string): Buffer {
  const hash = Buffer.from(base64, "base64");
  if (hash.toString("base64") !== base64) throw new StoreError("NoPasswordUser");
  return hash;
}

type Range = Pick<Permission, "key" | "rangeEnd">;

function isRange({ key, rangeEnd }: Range): boolean {
  const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return key.length > 0 && (rangeEnd.length === 0 || isOpen || Buffer.compare(key, rangeEnd) < 0);
}

function isSameRange(a: Range, b: Range): boolean {
  return a.key.equals(b.key) && a.rangeEnd.equals(b.rangeEnd);
}
