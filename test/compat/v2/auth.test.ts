// etcd's v2 emulation breaks when v3 auth is enabled (etcd#9608), and its native v2 store ignores v3 auth.
import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { eventually } from "../../support/process.ts";
import { ctlAt, memberSpec, READY, startMember, TestCa } from "../../support/store-tls.ts";
import { startV2Store, summaryOf, V2Client, type V2Response, v2ctl } from "./v2-client.ts";

const GRANTS = { writer: "readwrite __v2/", reader: "read __v2/", other: "readwrite /other/" };

function assertRefused({ status, text }: V2Response): void {
  const refusal =
    '{"errorCode":110,"message":"The request requires user authentication","cause":"Insufficient credentials","index":0}\n';
  assert.deepEqual([status, text], [401, refusal]);
}

test("a v2 client has the permissions of its v3 user, and loses them when they are revoked", async () => {
  await using store = await startV2Store(["--bcrypt-cost=4"]);
  const { endpoint } = store;
  const root = async (line: string) => {
    const { code, stderr } = await etcdctl(["--user=root:secret", ...line.split(" ")], { endpoint });
    assert.equal(code, 0, stderr);
  };
  const nobody = new V2Client(endpoint);
  const [writer, reader] = [new V2Client(endpoint, "writer:p:w"), new V2Client(endpoint, "reader:p:w")];
  assert.equal((await writer.put("/key", "value=private")).status, 201);
  using early = await nobody.wait("/key?wait=true");
  for (const [name, grant] of Object.entries(GRANTS)) {
    await root(`user add ${name} --new-user-password=p:w`);
    for (const line of [
      `role add ${name}`,
      `role grant-permission ${name} ${grant} --prefix`,
      `user grant-role ${name} ${name}`,
    ])
      await root(line);
  }
  for (const line of ["user add root:secret", "user grant-role root root", "auth enable"]) await root(line);
  await eventually(() => assert.deepEqual([early.hasEnded, early.events], [true, []]));

  for (const client of [nobody, new V2Client(endpoint, "other:p:w")]) {
    for (const key of ["/key", "/none", "/", "/key?wait=true&waitIndex=1"])
      assertRefused(await client.get(key));
    assertRefused(await client.put("/key?prevValue=guess", "value=mine"));
    assertRefused(await client.post("/queue"));
    assertRefused(await client.delete("/key"));
  }
  assert.equal((await nobody.send({ method: "GET", path: "/v2/members" })).status, 401);
  assert.equal((await reader.get("/key")).body.node.value, "private");
  assertRefused(await new V2Client(endpoint, "reader:wrong").get("/key"));
  assertRefused(await new V2Client(endpoint, "reader").get("/key"));
  assertRefused(await reader.put("/key", "value=mine"));
  assertRefused(await reader.delete("/key"));
  assert.equal((await v2ctl(endpoint, ["--username=writer:p:w", "get", "/key"])).stdout, "private\n");

  using watching = await reader.wait("/key?wait=true&stream=true");
  await writer.put("/key", "ttl=0");
  await eventually(() => assert.deepEqual(summaryOf(watching), ["set /key", "expire /key"]));
  await root("user revoke-role reader reader");
  await writer.put("/key", "value=later");
  await eventually(() => assert.deepEqual([watching.hasEnded, watching.events.length], [true, 2]));
  assertRefused(await reader.get("/key"));

  // This invalidates every token, but the password stays valid.
  for (const line of ["auth disable", "auth enable"]) await root(line);
  assert.equal((await writer.get("/key")).status, 200);
  await root("user delete writer");
  assertRefused(await writer.get("/key"));
  assert.doesNotMatch(store.process.output(), /p:w|"level":50/);
});

test("a client certificate identifies the user, unless the request has a password", async () => {
  const [ca, place] = await Promise.all([TestCa.make(), memberSpec("m1", "http")]);
  await using member = await startMember(place, [...ca.memberFlags("m1", ""), "--enable-v2"]);
  await member.waitForLine(READY);
  const root = ctlAt(place, ca.clientFlags("root"));
  for (const line of ["user add root --no-password", "user grant-role root root", "auth enable"])
    assert.equal((await root(...line.split(" "))).code, 0, line);
  const set = (holder: string, ...more: string[]) => {
    const { cert, key } = ca.pair(holder);
    const flags = ["--no-sync", `--ca-file=${ca.ca}`, `--cert-file=${cert}`, `--key-file=${key}`];
    return v2ctl(place.clientUrl, [...flags, ...more, "set", "/key", "value"]);
  };
  assert.equal((await set("root")).stdout, "value\n");
  assert.match((await set("agents/web1")).stderr, /110: The request requires user authentication/);
  assert.match(
    (await set("root", "--username=root:guess")).stderr,
    /110: The request requires user authentication/,
  );
});
