import { invariant } from "../../../base/invariant.ts";
import { AlarmRequest, AlarmRequest_AlarmAction } from "../../proto/gen/rpc.ts";
import { type CallContext, decodeRequest, type Handler, type ServiceTable } from "../rpc/service.ts";
import type { Callers } from "./callers.ts";

/**
 * What a call requires when auth is enabled:
 * - anyone: nothing. The token is ignored.
 * - token: nothing, but a token must be valid if present.
 * - user: an authenticated user.
 * - keys: a user with permission on the keys. Writes are checked at apply time, reads by the handler.
 * - watch: anyone may open the stream, and each watch is checked (watch-guard.ts).
 * - calls: the handler makes local calls on the caller's behalf, and each is checked (rpc/local-calls.ts).
 * - root: the root role.
 */
type Requirement = "anyone" | "token" | "user" | "keys" | "watch" | "calls" | "root";
type Rule = Requirement | ((request: Uint8Array) => Requirement);

/** By service and method. Startup fails if a method has no rule. */
const RULES: Readonly<Record<string, Readonly<Record<string, Rule>>>> = {
  "etcdserverpb.KV": {
    Range: "keys",
    RangeStream: "keys",
    Put: "keys",
    DeleteRange: "keys",
    Txn: "keys",
    Compact: "root",
  },
  "etcdserverpb.Watch": { Watch: "watch" },
  "etcdserverpb.Lease": {
    LeaseGrant: "user",
    LeaseRevoke: "keys",
    LeaseKeepAlive: "keys",
    LeaseTimeToLive: "keys",
    LeaseLeases: "keys",
  },
  "etcdserverpb.Cluster": {
    MemberList: "user",
    MemberAdd: "root",
    MemberRemove: "root",
    MemberUpdate: "root",
    MemberPromote: "root",
  },
  "etcdserverpb.Maintenance": {
    Status: "user",
    Alarm: (request) =>
      decodeRequest(AlarmRequest, request).action === AlarmRequest_AlarmAction.GET ? "user" : "root",
    Defragment: "root",
    Hash: "root",
    HashKV: "root",
    Snapshot: "root",
    MoveLeader: "root",
    Downgrade: "root",
  },
  "etcdserverpb.Auth": {
    Authenticate: "anyone",
    AuthStatus: "token",
    AuthEnable: "root",
    AuthDisable: "root",
    // Users may read their own user and roles. The handlers check that.
    UserGet: "user",
    RoleGet: "user",
    UserAdd: "root",
    UserList: "root",
    UserDelete: "root",
    UserChangePassword: "root",
    UserGrantRole: "root",
    UserRevokeRole: "root",
    RoleAdd: "root",
    RoleList: "root",
    RoleDelete: "root",
    RoleGrantPermission: "root",
    RoleRevokePermission: "root",
  },
  "v3lockpb.Lock": { Lock: "calls", Unlock: "calls" },
  "v3electionpb.Election": {
    Campaign: "calls",
    Proclaim: "calls",
    Leader: "calls",
    Observe: "calls",
    Resign: "calls",
  },
  "grpc.health.v1.Health": { Check: "anyone", List: "anyone", Watch: "anyone" },
};

/** Interceptor that enforces {@link RULES} on every call. Throws InvariantError for a method without a rule. */
export function requirePermissions(table: ServiceTable, callers: Callers): ServiceTable {
  return new Map([...table].map(([path, handler]) => [path, checked(handler, ruleOf(path), callers)]));
}

function ruleOf(path: string): Rule {
  const [, service = "", method = ""] = path.split("/");
  const rule = RULES[service]?.[method];
  invariant(rule !== undefined, `access-rules.ts has a rule for ${path}`);
  return rule;
}

function checked(handler: Handler, rule: Rule, callers: Callers): Handler {
  if (rule === "anyone" || rule === "watch" || rule === "calls") return handler;
  const { auth } = callers;
  if (handler.kind === "unary") {
    const { call } = handler;
    const guarded: typeof call = (request, context) =>
      admit({ callers, context, need: () => (typeof rule === "string" ? rule : rule(request)) }, () =>
        call(request, context),
      );
    return { kind: "unary", call: (request, context) => (auth.isEnabled ? guarded : call)(request, context) };
  }
  invariant(typeof rule === "string", "the rule of a stream does not depend on a request");
  const { call } = handler;
  // Permissions can change during a stream, so each request is rechecked: keys by the handler, root here.
  return {
    kind: "stream",
    call: (requests, respond, context) => {
      if (!auth.isEnabled && rule !== "root") return call(requests, respond, context);
      const access = { callers, context, need: () => rule };
      return admit(access, () =>
        call(rule === "root" ? eachAdmitted(requests, access) : requests, respond, context),
      );
    },
  };
}

interface AccessCheck {
  readonly callers: Callers;
  readonly context: CallContext;
  readonly need: () => Requirement;
}

/** Starts `run` in the same tick as the check, so permissions can't change in between. */
function admit<T>(access: AccessCheck, run: () => Promise<T>): Promise<T> {
  const go = () => {
    check(access);
    return run();
  };
  try {
    return access.callers.prepare(access.context)?.then(go) ?? go();
  } catch (error) {
    return Promise.reject(error);
  }
}

function check({ callers, context, need }: AccessCheck): void {
  const authorizer = callers.authorizerOf(context);
  if (authorizer === undefined) return;
  const needed = need();
  if (needed === "root") authorizer.checkRoot();
  else if (needed !== "token") authorizer.checkLogin();
}

async function* eachAdmitted(
  requests: AsyncIterable<Uint8Array>,
  access: AccessCheck,
): AsyncGenerator<Uint8Array> {
  for await (const request of requests) yield await admit(access, async () => request);
}
