import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import type { ServiceError } from "@grpc/grpc-js";
import { Passwords } from "../../../store/auth/passwords.ts";
import { etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { temporaryFolder } from "../../support/process.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { keys, type Message } from "../../unit/store/auth/methods.ts";
import { BothStores } from "./both-stores.ts";
import { TokenClient } from "./token-client.ts";

const CHEAP = "--bcrypt-cost=4";
const CALLS = Number(process.env.TEST_CALLS ?? 500);

const TOUR = `
auth status
auth enable
user add root:secret
user add root:again
user grant-role root root
user add ann:pw
user add cert --no-password
role add web
role grant-permission web read /config/ --prefix
role grant-permission web readwrite /web/a /web/m
role grant-permission web write /z --from-key
user grant-role ann web
user grant-role ann none
auth enable
get a
member list
auth status -w json
user list --user=root:secret
user get ann --detail --user=root:secret
role list --user=root:secret -w json
role get root --user=root:secret
role get web --user=ann:pw -w json
user get root --user=ann:pw
get a --user=ann:wrong
get a --user=cert:pw
put /web/b 1 --user=ann:pw
put /web/m 1 --user=ann:pw
get /web/ --prefix --user=ann:pw
del /z --prev-kv --user=ann:pw
watch /z --user=ann:pw
compaction 1 --user=ann:pw
member list --user=ann:pw
endpoint health --user=ann:pw
user delete root --user=root:secret
role revoke-permission web /web/a /web/m --user=root:secret
put /web/b 2 --user=ann:pw
role delete web --user=root:secret
auth disable --user=ann:pw
auth disable --user=root:secret
auth status
get /web/b --user=ann:pw
user add long:${"x".repeat(73)}`;

test("etcdctl's auth, user and role commands print the same on etcd and logstore", async () => {
  await using both = await BothStores.start([CHEAP]);
  for (const line of TOUR.trim().split("\n"))
    await both.compare({ args: [...line.split(" "), "--dial-timeout=30s", "--command-timeout=30s"] });
});

type Call = readonly [method: string, request: object];

/** Generates random calls over few names and keys, so that they interact. */
function randomCalls(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(...items: readonly T[]) => items[Math.floor(random.next() * items.length)] as T;
  const user = () => pick("ann", "ann", "bob", "bob", "root", "éva", "");
  const role = () => pick("r1", "r1", "r2", "r2", "root", "");
  // No reversed ranges: whether etcd permits one depends on the shape of its permission interval tree.
  const range = () => {
    const key = pick("a", "b", "c", "d");
    return keys(key, pick("", "", "", "\0", ...["b", "c", "e"].filter((end) => end > key)));
  };
  // One end per start key: etcd duplicates a repeated grant if the role has another range with that start.
  const granted = () =>
    pick(keys("a", "c"), keys("b"), keys("c", "e"), keys("d", "\0"), keys("e", "a"), keys(""));
  const ID = () => pick(1n, 2n);
  const put = () => ({
    key: range().key,
    value: Buffer.from("v"),
    lease: pick(0n, 0n, ID()),
    prevKv: pick(false, false, true),
  });
  const del = () => ({ ...range(), prevKv: pick(false, true) });
  const ops = (depth: number): object[] =>
    pick<() => object[]>(
      () => [],
      () => [{ request: { $case: "requestRange", value: range() } }],
      () => [{ request: { $case: "requestPut", value: put() } }],
      () => [{ request: { $case: "requestDeleteRange", value: del() } }],
      () => (depth > 1 ? [] : [{ request: { $case: "requestTxn", value: txn(depth + 1) } }]),
    )();
  const txn = (depth = 0) => ({ compare: [range()], success: ops(depth), failure: ops(depth) });
  const grant = (): Call => [
    "RoleGrantPermission",
    { name: role(), perm: { ...granted(), permType: pick(0, 1, 2, 2) } },
  ];
  const change = () =>
    pick<() => Call>(
      grant,
      grant,
      grant,
      grant,
      () => ["RoleAdd", { name: role() }],
      () => ["RoleAdd", { name: role() }],
      () => ["UserAdd", { name: user(), password: "secret" }],
      () => ["UserGrantRole", { user: user(), role: pick("r1", "r2") }],
      () => ["UserGrantRole", { user: user(), role: pick("r1", "r2") }],
      () => ["RoleRevokePermission", { role: role(), ...granted() }],
      () => ["UserRevokeRole", { name: user(), role: role() }],
      () =>
        pick<Call>(
          ["UserDelete", { name: user() }],
          ["RoleDelete", { role: role() }],
          ["UserChangePassword", { name: user(), password: "secret" }],
          ["UserChangePassword", { name: user(), hashedPassword: "no base64" }],
          ["RoleGrantPermission", { name: role() }],
        ),
    )();
  const use = () =>
    pick<() => Call>(
      () => ["Put", put()],
      () => ["Put", put()],
      () => ["Range", range()],
      () => ["DeleteRange", del()],
      () => ["Txn", txn()],
      () => ["Txn", txn()],
      () => ["Watch", { requestUnion: { $case: "createRequest", value: range() } }],
      () => ["LeaseGrant", { ID: ID(), TTL: 6_000 }],
      () => [pick("LeaseRevoke", "LeaseKeepAlive", "LeaseKeepAlive"), { ID: ID() }],
      () => [pick("LeaseTimeToLive", "LeaseLeases"), { ID: ID(), keys: pick(true, false) }],
      () => [pick("UserGet", "RoleGet"), { name: user() || "none", role: role() }],
      () => [pick("UserList", "RoleList", "AuthStatus", "AuthEnable", "MemberList", "Alarm"), {}],
    )();
  const refused = (): Call => [
    pick(
      "Compact",
      "Snapshot",
      "Defragment",
      "Hash",
      "HashKV",
      "MoveLeader",
      "Downgrade",
      "MemberRemove",
      "MemberPromote",
      "AuthDisable",
    ),
    {},
  ];
  return (): { readonly caller: string; readonly call: Call; readonly logsIn: boolean } => {
    const logsIn = random.next() < 0.4;
    const roll = random.next();
    if (roll < 0.25) return { caller: pick("root", "root", "root", "root", "ann"), call: change(), logsIn };
    const caller = pick("ann", "ann", "ann", "bob", "bob", "nobody", "stranger");
    return roll < 0.3
      ? { caller, call: refused(), logsIn }
      : { caller: pick(caller, caller, caller, "root"), call: use(), logsIn };
  };
}

/** The response as text, without the term, remaining lease TTLs, and unspecified orders. */
async function outcome(response: Promise<Message>): Promise<string> {
  const same = (name: string, value: unknown) => {
    if (name === "raftTerm") return undefined;
    if (name === "TTL") return Math.sign(Number(value));
    if (name === "leases") return (value as { ID: bigint }[]).map(({ ID }) => String(ID)).sort();
    if (name === "keys" && Array.isArray(value)) return value.map(String).sort();
    return typeof value === "bigint" ? String(value) : value;
  };
  return response.then(
    (message) => JSON.stringify(message, same),
    ({ code, details }: ServiceError) => `${code} ${details}`,
  );
}

function jwtFlag(): string {
  const file = path.join(temporaryFolder("jwt"), "key.pem");
  writeFileSync(
    file,
    generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ format: "pem", type: "sec1" }),
  );
  return `--auth-token=jwt,sign-method=ES256,priv-key=${file},ttl=1h`;
}

for (const kind of ["simple", "jwt"]) {
  test(`random calls with ${kind} tokens get the same responses and errors from etcd and logstore`, async () => {
    await using both = await BothStores.start(kind === "jwt" ? [CHEAP, jwtFlag()] : [CHEAP]);
    using etcd = new TokenClient(both.endpoints[0]);
    using ours = new TokenClient(both.endpoints[1]);
    const sides = [etcd, ours].map((client) => ({ client, tokens: new Map([["stranger", "made-up"]]) }));
    for (const { client } of sides) {
      for (const name of ["ann", "bob"]) await client.call("UserAdd", { name, password: "secret" });
      for (const [name, user, key] of [
        ["r1", "ann", keys("a", "c")],
        ["r2", "bob", keys("c", "e")],
      ] as const) {
        await client.call("RoleAdd", { name });
        await client.call("RoleGrantPermission", { name, perm: { ...key, permType: 2 } });
        await client.call("UserGrantRole", { user, role: name });
      }
      await client.enable();
    }
    const next = randomCalls(TEST_SEED);
    const seen = new Set<string>();
    for (let index = 0; index < CALLS; index += 1) {
      const { caller, call, logsIn } = next();
      if (caller !== "nobody" && caller !== "stranger" && (logsIn || !sides[0]?.tokens.has(caller))) {
        const token = await etcd.logIn(caller, "secret").catch(() => undefined);
        if (token !== undefined) {
          const pair = [token, await ours.logIn(caller, "secret")];
          // Swap the JWTs, so that each store verifies the other's.
          if (kind === "jwt") pair.reverse();
          for (const [side, { tokens }] of sides.entries()) tokens.set(caller, pair[side] ?? "");
        }
      }
      const [expected = "", actual] = await Promise.all(
        sides.map(({ client, tokens }) => outcome(client.call(...call, tokens.get(caller)))),
      );
      assert.equal(
        actual,
        expected,
        `TEST_SEED=${TEST_SEED}, call ${index} by ${caller}: ${await outcome(Promise.resolve({ call }))}`,
      );
      seen.add(expected.startsWith("{") ? `${caller} ${call[0]}` : expected);
    }
    for (const met of ["ann Put", "7 etcdserver: permission denied", "16 etcdserver: invalid auth token"])
      assert.ok(seen.has(met), met);
    assert.equal(seen.has("3 etcdserver: revision of auth store is old"), kind === "jwt");
  });
}

test("etcd and logstore accept each other's password hashes", async () => {
  await using etcd = await startEtcd({ args: [CHEAP] });
  using client = new TokenClient(etcd.endpoint);
  const passwords = new Passwords(4);
  const options = { signal: new AbortController().signal };
  await client.enable();
  const file = path.join(temporaryFolder("snapshot"), "db");
  assert.equal((await etcdctl(["snapshot", "save", file, "--user=root:secret"], etcd)).code, 0);
  const [theirs = ""] = /\$2a\$04\$.{53}/.exec(readFileSync(file, "latin1")) ?? [];
  assert.equal(await passwords.matches("secret", Buffer.from(theirs), options), true);
  const hashedPassword = (await passwords.hash("nëw", options)).toString("base64");
  await client.call(
    "UserChangePassword",
    { name: "root", hashedPassword },
    await client.logIn("root", "secret"),
  );
  await assert.doesNotReject(client.logIn("root", "nëw"));
});
