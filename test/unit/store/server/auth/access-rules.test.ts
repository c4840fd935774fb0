import assert from "node:assert/strict";
import { test } from "node:test";
import { Permission_Type } from "../../../../../store/proto/gen/auth.ts";
import { AlarmRequest_AlarmAction, WatchRequest, WatchResponse } from "../../../../../store/proto/gen/rpc.ts";
import { requirePermissions } from "../../../../../store/server/auth/access-rules.ts";
import type { Callers } from "../../../../../store/server/auth/callers.ts";
import type { CallContext, Handler } from "../../../../../store/server/rpc/service.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { eventually } from "../../../../support/process.ts";
import { keys, METHODS, type Message, method } from "../../auth/methods.ts";
import { LiveStream, MemberFixture } from "../member-fixture.ts";

interface Credentials {
  readonly commonName?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

const ROOT: Credentials = { commonName: "root" };
const ANN: Credentials = { commonName: "ann" };
const authSetup = { bcryptCost: 4, simpleTokenTtlMs: 300_000 };

function contextOf({ commonName, metadata = {} }: Credentials): CallContext {
  return {
    commonName,
    metadata: new Map(Object.entries(metadata)),
    signal: new AbortController().signal,
    peer: "10.0.0.1:5",
  };
}

/** Returns the response, or the first response of a stream. */
async function call(
  fixture: MemberFixture,
  caller: Credentials,
  name: string,
  request: object = {},
): Promise<Message> {
  const { path, encode, decode } = method(name);
  const handler = fixture.services.table.get(path) ?? assert.fail(`no ${path}`);
  if (handler.kind === "unary") return decode(await handler.call(encode(request), contextOf(caller)));
  const responses: Message[] = [];
  async function* requests(): AsyncGenerator<Uint8Array> {
    yield encode(request);
  }
  await handler.call(requests(), async (bytes) => void responses.push(decode(bytes)), contextOf(caller));
  return responses[0] ?? assert.fail("no response");
}

/** Adds root, and ann, who may read and write the range from "a" to "b". */
async function withUsers(options: Parameters<typeof MemberFixture.open>[0] = {}): Promise<MemberFixture> {
  const fixture = await MemberFixture.open({ authSetup, ...options });
  await call(fixture, {}, "UserAdd", { name: "root", options: { noPassword: true } });
  await call(fixture, {}, "UserGrantRole", { user: "root", role: "root" });
  await call(fixture, {}, "UserAdd", { name: "ann", password: "ann's secret" });
  await call(fixture, {}, "RoleAdd", { name: "r" });
  await grant(fixture, Permission_Type.READWRITE);
  await call(fixture, {}, "UserGrantRole", { user: "ann", role: "r" });
  return fixture;
}

function grant(fixture: MemberFixture, permType: Permission_Type): Promise<Message> {
  return call(fixture, ROOT, "RoleGrantPermission", { name: "r", perm: { ...keys("a", "b"), permType } });
}

async function logIn(fixture: MemberFixture): Promise<Credentials> {
  const { token } = await call(fixture, {}, "Authenticate", { name: "ann", password: "ann's secret" });
  return { metadata: { token: String(token) } };
}

async function watch(fixture: MemberFixture, caller: Credentials): Promise<LiveStream<WatchResponse>> {
  const handler = fixture.services.table.get(method("Watch").path);
  assert.ok(handler?.kind === "stream");
  const stream = new LiveStream(
    (requests, respond, { signal }) => handler.call(requests, respond, { ...contextOf(caller), signal }),
    [WatchRequest, WatchResponse],
  );
  stream.send({ requestUnion: { $case: "createRequest", value: { ...keys("a", "b"), watchId: 5 } } });
  const { created, canceled } = await stream.next();
  assert.deepEqual({ created, canceled }, { created: true, canceled: false });
  return stream;
}

test("requirePermissions() refuses a table with a method that has no rule", () => {
  const handler: Handler = { kind: "unary", call: () => assert.fail() };
  assert.throws(
    () => requirePermissions(new Map([["/etcdserverpb.KV/New", handler]]), {} as Callers),
    /has a rule for \/etcdserverpb.KV\/New/,
  );
});

test("every method of rpc.proto requires authentication and permissions, except those listed", async () => {
  await using fixture = await withUsers();
  await call(fixture, {}, "LeaseGrant", { ID: 7n, TTL: 600 });
  await call(fixture, {}, "Put", { ...keys("z"), lease: 7n });
  await call(fixture, {}, "AuthEnable");
  const request = {
    ...keys("z"),
    ID: 7n,
    keys: true,
    compare: [keys("z")],
    name: "root",
    role: "root",
    action: AlarmRequest_AlarmAction.DEACTIVATE,
  };
  const passing = async (caller: Credentials, refusal: string) => {
    const names = [];
    for (const name of METHODS.keys()) {
      if (name === "Watch" || name === "Authenticate") continue;
      const code = await call(fixture, caller, name, request).then(
        () => "done",
        (error) => error.code,
      );
      if (code !== refusal) names.push(name);
    }
    return names;
  };
  assert.deepEqual(await passing({}, "UserEmpty"), ["AuthStatus"]);
  assert.deepEqual(await passing({ metadata: { token: "made up" }, ...ROOT }, "InvalidAuthToken"), []);
  assert.deepEqual(await passing(ANN, "PermissionDenied"), [
    "LeaseGrant",
    "MemberList",
    "Status",
    "AuthStatus",
  ]);
});

test("a token takes precedence over a certificate, and a gateway's certificate is ignored", async () => {
  await using fixture = await withUsers();
  await call(fixture, {}, "AuthEnable");
  const { metadata = {} } = await logIn(fixture);
  await call(fixture, ROOT, "Put", keys("z"));
  await call(fixture, { metadata: { authorization: `Bearer ${metadata.token}` } }, "Put", keys("a"));
  await assert.rejects(call(fixture, { ...ROOT, metadata }, "Put", keys("z")), { code: "PermissionDenied" });
  await assert.rejects(call(fixture, { commonName: "stranger" }, "Range", keys("a")), {
    code: "PermissionDenied",
  });
  await assert.rejects(
    call(fixture, { ...ROOT, metadata: { "grpcgateway-accept": "*/*" } }, "Range", keys("a")),
    { code: "UserEmpty" },
  );
});

const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
const SIGNED_OUT = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
const REVOCATIONS: readonly (readonly [method: string, request: object, reason: string])[] = [
  ["RoleRevokePermission", { role: "r", ...keys("a", "b") }, DENIED],
  [
    "RoleGrantPermission",
    { name: "r", perm: { ...keys("a", "b"), permType: Permission_Type.WRITE } },
    DENIED,
  ],
  ["UserRevokeRole", { name: "ann", role: "r" }, DENIED],
  ["RoleDelete", { role: "r" }, DENIED],
  ["UserDelete", { name: "ann" }, SIGNED_OUT],
  ["UserChangePassword", { name: "ann", password: "new" }, SIGNED_OUT],
];

for (const [name, request, reason] of REVOCATIONS) {
  test(`a watch is cancelled by ${name}, and gets no later events`, async () => {
    await using fixture = await withUsers();
    await call(fixture, {}, "AuthEnable");
    const [losing, keeping] = [await watch(fixture, await logIn(fixture)), await watch(fixture, ROOT)];
    await call(fixture, ROOT, name, request);
    await call(fixture, ROOT, "Put", keys("a"));
    assert.equal((await keeping.next()).events.length, 1);
    const { watchId, canceled, cancelReason } = await losing.next();
    assert.deepEqual(
      { watchId, canceled, cancelReason },
      { watchId: 5, canceled: true, cancelReason: reason },
    );
    await Promise.all([losing.end(), keeping.end()]);
    assert.deepEqual(losing.waiting, []);
  });
}

test("enabling auth cancels an anonymous watch, but not one with a certificate", async () => {
  await using fixture = await withUsers();
  const [nameless, named] = [await watch(fixture, {}), await watch(fixture, ANN)];
  await call(fixture, {}, "AuthEnable");
  await grant(fixture, Permission_Type.READ);
  await call(fixture, ROOT, "Put", keys("a"));
  assert.match(
    (await nameless.next()).cancelReason,
    /InvalidArgument desc = etcdserver: user name is empty$/,
  );
  assert.equal((await named.next()).events.length, 1);
  await Promise.all([nameless.end(), named.end()]);
});

// etcd#11123 and etcd#13975: leases never expired, because the member's own token was rejected.
test("a lease expires while auth is enabled", async () => {
  await using fixture = await withUsers();
  await call(fixture, {}, "AuthEnable");
  await call(fixture, ANN, "LeaseGrant", { ID: 7n, TTL: 1 });
  await eventually(async () => assert.deepEqual((await call(fixture, ROOT, "LeaseLeases")).leases, []), {
    timeoutMs: 60_000,
  });
});

test("a non-root user's write can raise the NOSPACE alarm", async () => {
  await using fixture = await withUsers({ quotaBytes: 1 });
  await call(fixture, {}, "AuthEnable");
  await assert.rejects(call(fixture, await logIn(fixture), "Put", keys("a")), { code: "NoSpace" });
  assert.equal(fixture.member.replica.state.alarms.length, 1);
});

test("a failed login is logged without the password or an unknown user name", async () => {
  const { log, lines } = recordedLog();
  await using fixture = await withUsers({ logger: log });
  await call(fixture, {}, "AuthEnable");
  await assert.rejects(call(fixture, {}, "Authenticate", { name: "hunter2", password: "hunter3" }), {
    code: "AuthFailed",
  });
  await logIn(fixture);
  assert.match(JSON.stringify(lines), /authentication failed/);
  assert.doesNotMatch(JSON.stringify(lines), /hunter|secret/);
});

test("UserAdd takes a hash in place of a password", async () => {
  await using fixture = await withUsers();
  const hashedPassword = fixture.member.replica.state.auth.users.get("ann")?.password.toString("base64");
  await call(fixture, {}, "UserAdd", { name: "bob", hashedPassword });
  await call(fixture, {}, "AuthEnable");
  await call(fixture, {}, "Authenticate", { name: "bob", password: "ann's secret" });
  await assert.rejects(call(fixture, {}, "Authenticate", { name: "bob", password: "" }), {
    code: "AuthFailed",
  });
});
