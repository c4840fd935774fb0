import { Permission_Type } from "../proto/gen/auth.ts";
import {
  AuthDisableRequest,
  AuthDisableResponse,
  AuthEnableRequest,
  AuthEnableResponse,
  AuthRoleAddRequest,
  AuthRoleAddResponse,
  AuthRoleDeleteRequest,
  AuthRoleDeleteResponse,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionRequest,
  AuthRoleGrantPermissionResponse,
  AuthRoleListRequest,
  AuthRoleListResponse,
  AuthRoleRevokePermissionRequest,
  AuthRoleRevokePermissionResponse,
  AuthStatusRequest,
  AuthStatusResponse,
  AuthUserAddRequest,
  AuthUserAddResponse,
  AuthUserChangePasswordRequest,
  AuthUserChangePasswordResponse,
  AuthUserDeleteRequest,
  AuthUserDeleteResponse,
  AuthUserGetRequest,
  AuthUserGetResponse,
  AuthUserGrantRoleRequest,
  AuthUserGrantRoleResponse,
  AuthUserListRequest,
  AuthUserListResponse,
  AuthUserRevokeRoleRequest,
  AuthUserRevokeRoleResponse,
  type ResponseHeader,
} from "../proto/gen/rpc.ts";
import { type CallContext, type CallPlan, callUnary, once } from "./call.ts";
import { headerOf } from "./decode-results.ts";
import { type Method, method } from "./method.ts";
import type {
  AuthChangeResult,
  AuthStatusResult,
  CallOptions,
  NamesResult,
  Permission,
  RoleResult,
} from "./types.ts";

const AUTH_METHODS = {
  enable: method("/etcdserverpb.Auth/AuthEnable", AuthEnableRequest, AuthEnableResponse),
  disable: method("/etcdserverpb.Auth/AuthDisable", AuthDisableRequest, AuthDisableResponse),
  status: method("/etcdserverpb.Auth/AuthStatus", AuthStatusRequest, AuthStatusResponse),
  userAdd: method("/etcdserverpb.Auth/UserAdd", AuthUserAddRequest, AuthUserAddResponse),
  userGet: method("/etcdserverpb.Auth/UserGet", AuthUserGetRequest, AuthUserGetResponse),
  userList: method("/etcdserverpb.Auth/UserList", AuthUserListRequest, AuthUserListResponse),
  userDelete: method("/etcdserverpb.Auth/UserDelete", AuthUserDeleteRequest, AuthUserDeleteResponse),
  userChangePassword: method(
    "/etcdserverpb.Auth/UserChangePassword",
    AuthUserChangePasswordRequest,
    AuthUserChangePasswordResponse,
  ),
  userGrantRole: method(
    "/etcdserverpb.Auth/UserGrantRole",
    AuthUserGrantRoleRequest,
    AuthUserGrantRoleResponse,
  ),
  userRevokeRole: method(
    "/etcdserverpb.Auth/UserRevokeRole",
    AuthUserRevokeRoleRequest,
    AuthUserRevokeRoleResponse,
  ),
  roleAdd: method("/etcdserverpb.Auth/RoleAdd", AuthRoleAddRequest, AuthRoleAddResponse),
  roleGet: method("/etcdserverpb.Auth/RoleGet", AuthRoleGetRequest, AuthRoleGetResponse),
  roleList: method("/etcdserverpb.Auth/RoleList", AuthRoleListRequest, AuthRoleListResponse),
  roleDelete: method("/etcdserverpb.Auth/RoleDelete", AuthRoleDeleteRequest, AuthRoleDeleteResponse),
  roleGrantPermission: method(
    "/etcdserverpb.Auth/RoleGrantPermission",
    AuthRoleGrantPermissionRequest,
    AuthRoleGrantPermissionResponse,
  ),
  roleRevokePermission: method(
    "/etcdserverpb.Auth/RoleRevokePermission",
    AuthRoleRevokePermissionRequest,
    AuthRoleRevokePermissionResponse,
  ),
} as const;

/** Indexed by their enum values in auth.proto. */
const PERMISSION_TYPES = ["READ", "WRITE", "READWRITE"] as const;

interface UserAndRole {
  readonly user: string;
  readonly role: string;
}

/** The Auth service: users and roles. Changes are not retried if the response is lost. */
export class AuthCalls {
  readonly #context: CallContext;

  constructor(context: CallContext) {
    this.#context = context;
  }

  /** Fails unless the user root has the role root. */
  enable(options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(AUTH_METHODS.enable, {}, once("enable authentication", options));
  }

  disable(options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(AUTH_METHODS.disable, {}, once("disable authentication", options));
  }

  async status(options: CallOptions): Promise<AuthStatusResult> {
    const plan = read("the authentication status", options);
    const response = await callUnary(this.#context, AUTH_METHODS.status, {}, plan);
    return { ...response, header: headerOf(response) };
  }

  /** A user without a password can only log in with a client certificate. */
  userAdd(
    name: string,
    options: CallOptions & { readonly password: string | undefined },
  ): Promise<AuthChangeResult> {
    const { password } = options;
    const request = {
      name,
      password: password ?? "",
      hashedPassword: "",
      options: { noPassword: password === undefined },
    };
    return this.#change(AUTH_METHODS.userAdd, request, once(`add user ${name}`, options));
  }

  userDelete(name: string, options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(AUTH_METHODS.userDelete, { name }, once(`delete user ${name}`, options));
  }

  userChangePassword(
    name: string,
    options: CallOptions & { readonly password: string },
  ): Promise<AuthChangeResult> {
    const request = { name, password: options.password, hashedPassword: "" };
    return this.#change(
      AUTH_METHODS.userChangePassword,
      request,
      once(`change the password of user ${name}`, options),
    );
  }

  userGrantRole({ user, role }: UserAndRole, options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(
      AUTH_METHODS.userGrantRole,
      { user, role },
      once(`grant role ${role} to user ${user}`, options),
    );
  }

  userRevokeRole({ user, role }: UserAndRole, options: CallOptions): Promise<AuthChangeResult> {
    const plan = once(`revoke role ${role} from user ${user}`, options);
    return this.#change(AUTH_METHODS.userRevokeRole, { name: user, role }, plan);
  }

  /** The roles of a user. */
  async userGet(name: string, options: CallOptions): Promise<NamesResult> {
    const response = await callUnary(
      this.#context,
      AUTH_METHODS.userGet,
      { name },
      read(`user ${name}`, options),
    );
    return { header: headerOf(response), names: response.roles };
  }

  async userList(options: CallOptions): Promise<NamesResult> {
    const response = await callUnary(this.#context, AUTH_METHODS.userList, {}, read("the users", options));
    return { header: headerOf(response), names: response.users };
  }

  roleAdd(name: string, options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(AUTH_METHODS.roleAdd, { name }, once(`add role ${name}`, options));
  }

  roleDelete(role: string, options: CallOptions): Promise<AuthChangeResult> {
    return this.#change(AUTH_METHODS.roleDelete, { role }, once(`delete role ${role}`, options));
  }

  /** Replaces a permission that has the same range. */
  roleGrantPermission(
    name: string,
    { type, key, rangeEnd }: Permission,
    options: CallOptions,
  ): Promise<AuthChangeResult> {
    const request = { name, perm: { permType: Permission_Type[type], key, rangeEnd } };
    return this.#change(
      AUTH_METHODS.roleGrantPermission,
      request,
      once(`grant a permission to role ${name}`, options),
    );
  }

  roleRevokePermission(
    role: string,
    { key, rangeEnd }: Omit<Permission, "type">,
    options: CallOptions,
  ): Promise<AuthChangeResult> {
    const plan = once(`revoke a permission from role ${role}`, options);
    return this.#change(AUTH_METHODS.roleRevokePermission, { role, key, rangeEnd }, plan);
  }

  async roleGet(role: string, options: CallOptions): Promise<RoleResult> {
    const response = await callUnary(
      this.#context,
      AUTH_METHODS.roleGet,
      { role },
      read(`role ${role}`, options),
    );
    const permissions = response.perm.map(({ permType, key, rangeEnd }) => ({
      type: PERMISSION_TYPES[permType],
      key,
      rangeEnd,
    }));
    return { header: headerOf(response), permissions };
  }

  async roleList(options: CallOptions): Promise<NamesResult> {
    const response = await callUnary(this.#context, AUTH_METHODS.roleList, {}, read("the roles", options));
    return { header: headerOf(response), names: response.roles };
  }

  async #change<Request>(
    method: Method<Request, { readonly header: ResponseHeader | undefined }>,
    request: Request,
    plan: CallPlan,
  ): Promise<AuthChangeResult> {
    return { header: headerOf(await callUnary(this.#context, method, request, plan)) };
  }
}

function read(what: string, { signal }: CallOptions): CallPlan {
  return { what: `read ${what}`, repeatable: true, signal };
}
