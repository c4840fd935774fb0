import assert from "node:assert/strict";
import { test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { ANONYMOUS, type Caller, INTERNAL_CALLER } from "../../../../store/auth/types.ts";
import { Permission_Type } from "../../../../store/proto/gen/auth.ts";
import { AlarmRequest_AlarmAction, AlarmType } from "../../../../store/proto/gen/rpc.ts";
import type { Entry } from "../../../../store/raft/types.ts";
import { encodeRaftRequestOf, type RaftRequestKind } from "../../../../store/server/rpc/raft-request.ts";
import { keys, method } from "../auth/methods.ts";
import { configurer } from "../membership/configurer.ts";
import { countedSteps, MemberFixture } from "./install-fixture.ts";

const METHOD_OF: Partial<Record<RaftRequestKind, string>> = {
  compaction: "Compact",
  authEnable: "AuthEnable",
  authDisable: "AuthDisable",
};
const HASH = Buffer.from("hash").toString("base64");
const value = Buffer.from("v");

/** Applies a request as the next entry. Returns its error code, or "done". */
function apply({ state }: MemberFixture, caller: Caller, kind: RaftRequestKind, fields: object = {}): string {
  const name = METHOD_OF[kind] ?? kind.replace(/^auth/, "").replace(/^./, (first) => first.toUpperCase());
  const data = encodeRaftRequestOf(caller, { kind, requestId: 1n, request: method(name).encode(fields) });
  const entry: Entry = { term: 1, index: state.appliedIndex + 1, kind: "normal", data };
  const { outcome } = runAtOnce(state.apply(entry, configurer().configure));
  return outcome.kind === "done" ? "done" : outcome.error.code;
}

function now({ state }: MemberFixture, username: string): Caller {
  return { username, authRevision: state.auth.revision };
}

/** Enables auth. User ann may read and write the range from "a" to "b". */
function withUsers(fixture = new MemberFixture()): MemberFixture {
  const perm = { ...keys("a", "b"), permType: Permission_Type.READWRITE };
  const outcomes = [
    apply(fixture, ANONYMOUS, "authUserAdd", { name: "root", hashedPassword: HASH }),
    apply(fixture, ANONYMOUS, "authUserGrantRole", { user: "root", role: "root" }),
    apply(fixture, ANONYMOUS, "authUserAdd", { name: "ann", hashedPassword: HASH }),
    apply(fixture, ANONYMOUS, "authRoleAdd", { name: "r" }),
    apply(fixture, ANONYMOUS, "authRoleGrantPermission", { name: "r", perm }),
    apply(fixture, ANONYMOUS, "authUserGrantRole", { user: "ann", role: "r" }),
    apply(fixture, ANONYMOUS, "authEnable"),
  ];
  assert.deepEqual(new Set(outcomes), new Set(["done"]));
  return fixture;
}

test("apply rejects a write that was proposed at an older auth revision", () => {
  const fixture = withUsers();
  const before = now(fixture, "ann");
  assert.equal(apply(fixture, before, "put", { ...keys("a"), value }), "done");
  apply(fixture, now(fixture, "root"), "authUserRevokeRole", { name: "ann", role: "r" });
  assert.equal(apply(fixture, before, "put", { ...keys("a"), value }), "AuthOldRevision");
  assert.equal(apply(fixture, now(fixture, "ann"), "put", { ...keys("a"), value }), "PermissionDenied");
  assert.equal(fixture.state.revision, 2);
});

test("apply rejects anonymous requests that were proposed before auth was enabled", () => {
  const fixture = withUsers();
  const put = { ...keys("a"), value };
  assert.equal(apply(fixture, ANONYMOUS, "put", put), "UserEmpty");
  assert.equal(
    apply(fixture, ANONYMOUS, "txn", { success: [{ request: { $case: "requestPut", value: put } }] }),
    "UserEmpty",
  );
  assert.equal(apply(fixture, ANONYMOUS, "deleteRange", keys("a")), "UserEmpty");
  for (const kind of [
    "leaseGrant",
    "leaseRevoke",
    "compaction",
    "alarm",
    "authDisable",
    "authUserAdd",
  ] as const)
    assert.equal(apply(fixture, ANONYMOUS, kind), "UserEmpty", kind);
});

test("apply rejects a user change if the caller has lost the root role since proposing it", () => {
  const fixture = withUsers();
  apply(fixture, now(fixture, "root"), "authUserGrantRole", { user: "ann", role: "root" });
  const before = now(fixture, "ann");
  apply(fixture, now(fixture, "root"), "authUserRevokeRole", { name: "ann", role: "root" });
  assert.equal(
    apply(fixture, before, "authUserGrantRole", { user: "ann", role: "root" }),
    "PermissionDenied",
  );
});

test("the internal caller may revoke a lease and compact, but not write keys", () => {
  const fixture = withUsers();
  apply(fixture, now(fixture, "ann"), "leaseGrant", { ID: 7n, TTL: 60 });
  apply(fixture, now(fixture, "ann"), "put", { ...keys("a"), lease: 7n });
  assert.equal(apply(fixture, INTERNAL_CALLER, "leaseRevoke", { ID: 7n }), "done");
  assert.equal(apply(fixture, INTERNAL_CALLER, "compaction", { revision: 2 }), "done");
  assert.equal(apply(fixture, INTERNAL_CALLER, "put", { ...keys("a"), value }), "UserEmpty");
});

test("users can be changed under an alarm", () => {
  const fixture = withUsers();
  apply(fixture, INTERNAL_CALLER, "alarm", {
    action: AlarmRequest_AlarmAction.ACTIVATE,
    memberID: 1n,
    alarm: AlarmType.CORRUPT,
  });
  assert.equal(apply(fixture, now(fixture, "root"), "put", keys("a")), "Corrupt");
  assert.equal(apply(fixture, now(fixture, "root"), "authUserDelete", { name: "ann" }), "done");
});

test("a name that is too long for a backend key is rejected", () => {
  const fixture = new MemberFixture();
  for (const kind of ["authUserAdd", "authRoleAdd"] as const) {
    assert.equal(apply(fixture, ANONYMOUS, kind, { name: "é".repeat(513) }), "NameTooLong");
    assert.equal(apply(fixture, ANONYMOUS, kind, { name: "é".repeat(512) }), "done");
  }
});

test("a second grant for a range replaces the first, even if another range has the same start", () => {
  const fixture = withUsers();
  const grant = (permType: Permission_Type) =>
    apply(fixture, now(fixture, "root"), "authRoleGrantPermission", {
      name: "r",
      perm: { ...keys("a", "c"), permType },
    });
  grant(Permission_Type.READWRITE);
  grant(Permission_Type.READ);
  assert.equal(apply(fixture, now(fixture, "ann"), "put", keys("b")), "PermissionDenied");
});

test("the buckets hold etcd's keys and encodings", () => {
  const { backend } = withUsers();
  const held = (bucket: "auth" | "authUsers" | "authRoles", key: string) =>
    Buffer.from(backend.get(bucket, key) ?? []).toString("latin1");
  assert.equal(held("auth", "authEnabled"), "\x01");
  assert.equal(held("auth", "authRevision"), "\0\0\0\0\0\0\0\x07");
  assert.equal(held("authUsers", "ann"), "\x0a\x03ann\x12\x04hash\x1a\x01r\x22\x00");
  assert.equal(held("authRoles", "r"), "\x0a\x01r\x12\x08\x08\x02\x12\x01a\x1a\x01b");
});

test("users and permissions survive a restart", async () => {
  const fixture = withUsers();
  const before = now(fixture, "ann");
  await fixture.state.flush();
  await fixture.restart();
  assert.equal(apply(fixture, before, "put", keys("a")), "done");
  assert.equal(apply(fixture, before, "put", keys("b")), "PermissionDenied");
});

test("installing a snapshot replaces users and permissions, and reports who was signed out", async () => {
  const behind = withUsers();
  const ahead = withUsers(new MemberFixture(behind.disk));
  for (const fixture of [behind, ahead])
    assert.equal(apply(fixture, now(fixture, "ann"), "put", keys("a")), "done");
  apply(ahead, now(ahead, "root"), "authUserChangePassword", { name: "ann", hashedPassword: "AAAA" });
  apply(ahead, now(ahead, "root"), "authRoleDelete", { role: "r" });
  const signedOut: string[] = [];
  behind.state.auth.listen({ onRevocation: (loss) => signedOut.push(...loss.signedOut) });
  await ahead.copyTo("/copies/1");
  await behind.state.install("/copies/1", countedSteps().run);
  assert.deepEqual(signedOut, ["ann"]);
  assert.equal(apply(behind, now(ahead, "ann"), "put", keys("a")), "PermissionDenied");
});
