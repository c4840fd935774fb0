import assert from "node:assert/strict";
import { test } from "node:test";
import { Permission_Type } from "../../../store/proto/gen/auth.ts";
import { AlarmRequest_AlarmAction, WatchRequest, WatchResponse } from "../../../store/proto/gen/rpc.ts";
import type { Callers } from "../../../store/server/auth-callers.ts";
import { requireRights } from "../../../store/server/auth-rules.ts";
import type { CallContext, Handler } from "../../../store/server/service.ts";
import { eventually } from "../../support/process.ts";
import { recordedLog } from "../../support/recorded-log.ts";
import { keys, METHODS, type Message, method } from "../auth/methods.ts";
import { LiveStream, MemberBed } from "./member-bed.ts";

interface Who {
  readonly commonName?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

const ROOT: Who = { commonName: "root" };
const ANN: Who = { commonName: "ann" };
const authSetup = { bcryptCost: 4, simpleTokenTtlMs: 300_000 };

function contextOf({ commonName, metadata = {} }: Who): CallContext {
  return {
    commonName,
    metadata: new Map(Object.entries(metadata)),
    signal: new AbortController().signal,
    peer: "10.0.0.1:5",
  };
}

/** Of a stream it gives the first answer. */
async function call(bed: MemberBed, who: Who, name: string, request: object = {}): Promise<Message> {
  const { path, encode, decode } = method(name);
  const handler = bed.services.table.get(path) ?? assert.fail(`no ${path}`);
  if (handler.kind === "unary") return decode(await handler.call(encode(request), contextOf(who)));
  const answers: Message[] = [];
  async function* requests(): AsyncGenerator<Uint8Array> {
    yield encode(request);
  }
  await handler.call(requests(), async (bytes) => void answers.push(decode(bytes)), contextOf(who));
  return answers[0] ?? assert.fail("no answer");
}

/** Ann may read and write from "a" to "b". */
async function withUsers(options: Parameters<typeof MemberBed.open>[0] = {}): Promise<MemberBed> {
  const bed = await MemberBed.open({ authSetup, ...options });
  await call(bed, {}, "UserAdd", { name: "root", options: { noPassword: true } });
  await call(bed, {}, "UserGrantRole", { user: "root", role: "root" });
  await call(bed, {}, "UserAdd", { name: "ann", password: "ann's secret" });
  await call(bed, {}, "RoleAdd", { name: "r" });
  await grant(bed, Permission_Type.READWRITE);
  await call(bed, {}, "UserGrantRole", { user: "ann", role: "r" });
  return bed;
}

function grant(bed: MemberBed, permType: Permission_Type): Promise<Message> {
  return call(bed, ROOT, "RoleGrantPermission", { name: "r", perm: { ...keys("a", "b"), permType } });
}

async function logIn(bed: MemberBed): Promise<Who> {
  const { token } = await call(bed, {}, "Authenticate", { name: "ann", password: "ann's secret" });
  return { metadata: { token: String(token) } };
}

async function watch(bed: MemberBed, who: Who): Promise<LiveStream<WatchResponse>> {
  const handler = bed.services.table.get(method("Watch").path);
  assert.ok(handler?.kind === "stream");
  const stream = new LiveStream(
    (requests, respond, { signal }) => handler.call(requests, respond, { ...contextOf(who), signal }),
    [WatchRequest, WatchResponse],
  );
  stream.send({ requestUnion: { $case: "createRequest", value: { ...keys("a", "b"), watchId: 5 } } });
  const { created, canceled } = await stream.next();
  assert.deepEqual({ created, canceled }, { created: true, canceled: false });
  return stream;
}

test("requireRights() refuses a table with a method that has no rule", () => {
  const handler: Handler = { kind: "unary", call: () => assert.fail() };
  assert.throws(
    () => requireRights(new Map([["/etcdserverpb.KV/New", handler]]), {} as Callers),
    /who may call \/etcdserverpb.KV\/New/,
  );
});

test("each method of rpc.proto is refused without a login, and without rights, but for those that are named here", async () => {
  await using bed = await withUsers();
  await call(bed, {}, "LeaseGrant", { ID: 7n, TTL: 600 });
  await call(bed, {}, "Put", { ...keys("z"), lease: 7n });
  await call(bed, {}, "AuthEnable");
  const request = {
    ...keys("z"),
    ID: 7n,
    keys: true,
    compare: [keys("z")],
    name: "root",
    role: "root",
    action: AlarmRequest_AlarmAction.DEACTIVATE,
  };
  const passing = async (who: Who, refusal: string) => {
    const names = [];
    for (const name of METHODS.keys()) {
      if (name === "Watch" || name === "Authenticate") continue;
      const code = await call(bed, who, name, request).then(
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

test("a token goes before the certificate, and a gateway's certificate does not count", async () => {
  await using bed = await withUsers();
  await call(bed, {}, "AuthEnable");
  const { metadata = {} } = await logIn(bed);
  await call(bed, ROOT, "Put", keys("z"));
  await call(bed, { metadata: { authorization: `Bearer ${metadata.token}` } }, "Put", keys("a"));
  await assert.rejects(call(bed, { ...ROOT, metadata }, "Put", keys("z")), { code: "PermissionDenied" });
  await assert.rejects(call(bed, { commonName: "stranger" }, "Range", keys("a")), {
    code: "PermissionDenied",
  });
  await assert.rejects(
    call(bed, { ...ROOT, metadata: { "grpcgateway-accept": "*/*" } }, "Range", keys("a")),
    { code: "UserEmpty" },
  );
});

const DENIED = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
const SIGNED_OUT = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
const LOSSES: readonly (readonly [method: string, request: object, reason: string])[] = [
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

for (const [name, request, reason] of LOSSES) {
  test(`a watch ends at ${name}, and gets no later event`, async () => {
    await using bed = await withUsers();
    await call(bed, {}, "AuthEnable");
    const [losing, keeping] = [await watch(bed, await logIn(bed)), await watch(bed, ROOT)];
    await call(bed, ROOT, name, request);
    await call(bed, ROOT, "Put", keys("a"));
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

test("when logins become required, a watch without a name ends and one with a certificate goes on", async () => {
  await using bed = await withUsers();
  const [nameless, named] = [await watch(bed, {}), await watch(bed, ANN)];
  await call(bed, {}, "AuthEnable");
  await grant(bed, Permission_Type.READ);
  await call(bed, ROOT, "Put", keys("a"));
  assert.match(
    (await nameless.next()).cancelReason,
    /InvalidArgument desc = etcdserver: user name is empty$/,
  );
  assert.equal((await named.next()).events.length, 1);
  await Promise.all([nameless.end(), named.end()]);
});

// etcd-io/etcd issues 11123 and 13975: leases never ran out, because the member's own token was refused.
test("a lease runs out while logins are required", async () => {
  await using bed = await withUsers();
  await call(bed, {}, "AuthEnable");
  await call(bed, ANN, "LeaseGrant", { ID: 7n, TTL: 1 });
  await eventually(async () => assert.deepEqual((await call(bed, ROOT, "LeaseLeases")).leases, []), {
    timeoutMs: 60_000,
  });
});

test("a user who is no root raises the alarm of a full store", async () => {
  await using bed = await withUsers({ quotaBytes: 1 });
  await call(bed, {}, "AuthEnable");
  await assert.rejects(call(bed, await logIn(bed), "Put", keys("a")), { code: "NoSpace" });
  assert.equal(bed.member.replica.state.alarms.length, 1);
});

test("the log tells of a refused login, without the password or an unknown name", async () => {
  const { log, lines } = recordedLog();
  await using bed = await withUsers({ logger: log });
  await call(bed, {}, "AuthEnable");
  await assert.rejects(call(bed, {}, "Authenticate", { name: "hunter2", password: "hunter3" }), {
    code: "AuthFailed",
  });
  await logIn(bed);
  assert.match(JSON.stringify(lines), /a login was refused/);
  assert.doesNotMatch(JSON.stringify(lines), /hunter|secret/);
});

test("UserAdd takes a hash in place of a password", async () => {
  await using bed = await withUsers();
  const hashedPassword = bed.member.replica.state.auth.users.get("ann")?.password.toString("base64");
  await call(bed, {}, "UserAdd", { name: "bob", hashedPassword });
  await call(bed, {}, "AuthEnable");
  await call(bed, {}, "Authenticate", { name: "bob", password: "ann's secret" });
  await assert.rejects(call(bed, {}, "Authenticate", { name: "bob", password: "" }), { code: "AuthFailed" });
});
