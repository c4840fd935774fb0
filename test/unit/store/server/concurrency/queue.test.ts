import assert from "node:assert/strict";
import { test } from "node:test";
import { Permission_Type } from "../../../../../store/proto/gen/auth.ts";
import { LeaderRequest, LeaderResponse } from "../../../../../store/proto/gen/election.ts";
import type { KeyValue } from "../../../../../store/proto/gen/kv.ts";
import type { CallContext } from "../../../../../store/server/rpc/service.ts";
import { eventually } from "../../../../support/process.ts";
import { keys, type Message } from "../../auth/methods.ts";
import { MemberFixture } from "../member-fixture.ts";
import { method } from "./methods.ts";

const name = Buffer.from("q");
const ROOT = { commonName: "root" };

async function call(
  fixture: MemberFixture,
  what: string,
  request: object,
  who: Partial<CallContext> = ROOT,
): Promise<Message> {
  const { path, encode, decode } = method(what);
  const handler = fixture.services.table.get(path);
  assert.ok(handler?.kind === "unary");
  const context = { metadata: new Map(), peer: "test", signal: new AbortController().signal, ...who };
  return decode(await handler.call(encode(request), context));
}

/** Opens a member with leases 1 to 9. */
async function open(): Promise<MemberFixture> {
  const fixture = await MemberFixture.open({ authSetup: { bcryptCost: 4, simpleTokenTtlMs: 300_000 } });
  const ids = Array.from({ length: 9 }, (_, index) => BigInt(index + 1));
  await Promise.all(ids.map((ID) => call(fixture, "LeaseGrant", { ID, TTL: 600 })));
  return fixture;
}

async function queue(fixture: MemberFixture): Promise<string[]> {
  const { kvs } = await call(fixture, "Range", keys("q/", "q0"));
  return (kvs as KeyValue[]).map(({ key }) => key.toString());
}

function untilQueued(fixture: MemberFixture, lease: bigint): Promise<void> {
  return eventually(async () => assert.ok((await queue(fixture)).includes(`q/${lease}`)));
}

for (const [what, lost] of [
  ["Lock", "mutex: session is expired"],
  ["Campaign", "election: not leader"],
] as const) {
  // etcd#9921, etcd#12334 and jetcd#833.
  test(`${what} fails when the waiter's lease is revoked, and the next waiter still waits for the holder`, async () => {
    await using fixture = await open();
    await call(fixture, what, { name, lease: 1n });
    const losing = assert.rejects(call(fixture, what, { name, lease: 2n }), { message: lost });
    await untilQueued(fixture, 2n);
    let hasWon = false;
    const winning = call(fixture, what, { name, lease: 3n }).then(() => {
      hasWon = true;
    });
    await untilQueued(fixture, 3n);
    await call(fixture, "LeaseRevoke", { ID: 2n });
    await losing;
    assert.deepEqual(await queue(fixture), ["q/1", "q/3"]);
    assert.equal(hasWon, false);
    await call(fixture, "LeaseRevoke", { ID: 1n });
    await winning;
  });

  test(`${what} leaves no key, whenever it is cancelled`, async () => {
    await using fixture = await open();
    await call(fixture, what, { name, lease: 1n });
    for (let turns = 0; turns < 20; turns++) {
      const leaving = new AbortController();
      const waiting = assert.rejects(call(fixture, what, { name, lease: 2n }, { signal: leaving.signal }), {
        name: "AbortError",
      });
      for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate);
      if (turns === 19) await untilQueued(fixture, 2n);
      leaving.abort();
      await waiting;
      assert.deepEqual(await queue(fixture), ["q/1"], `after ${turns} turns`);
    }
  });

  test(`${what} by the current holder keeps the key when it is cancelled`, async () => {
    await using fixture = await open();
    await call(fixture, what, { name, lease: 1n });
    const leaving = new AbortController();
    const again = call(fixture, what, { name, lease: 1n }, { signal: leaving.signal });
    const { proposals } = fixture.services;
    const propose = proposals.proposeForClient.bind(proposals);
    proposals.proposeForClient = (...proposal) => propose(...proposal).finally(() => leaving.abort());
    await assert.rejects(again, { name: "AbortError" });
    assert.deepEqual(await queue(fixture), ["q/1"]);
  });
}

test("Lock has one holder at a time, in the order of the queue", async () => {
  await using fixture = await open();
  const steps: string[] = [];
  const leases = [5n, 3n, 9n, 1n, 7n];
  const { key: gate } = await call(fixture, "Lock", { name, lease: 2n });
  const holders = [];
  for (const lease of leases) {
    const hold = async () => {
      const { key } = await call(fixture, "Lock", { name, lease });
      steps.push(`${key} in`);
      await call(fixture, "Put", keys("work"));
      steps.push(`${key} out`);
      await call(fixture, "Unlock", { key });
    };
    holders.push(hold());
    await untilQueued(fixture, lease);
  }
  await call(fixture, "Unlock", { key: gate });
  await Promise.all(holders);
  assert.deepEqual(
    steps,
    leases.flatMap((lease) => [`q/${lease} in`, `q/${lease} out`]),
  );
});

test("a waiter whose token is revoked does not get the lock, and leaves no key", async () => {
  await using fixture = await open();
  await call(fixture, "UserAdd", { name: "root", password: "secret" });
  await call(fixture, "UserGrantRole", { user: "root", role: "root" });
  await call(fixture, "UserAdd", { name: "ann", password: "secret" });
  await call(fixture, "RoleAdd", { name: "r" });
  const perm = { ...keys("q/", "q0"), permType: Permission_Type.READWRITE };
  await call(fixture, "RoleGrantPermission", { name: "r", perm });
  await call(fixture, "UserGrantRole", { user: "ann", role: "r" });
  await call(fixture, "AuthEnable", {});
  const { token } = await call(fixture, "Authenticate", { name: "ann", password: "secret" });
  await call(fixture, "Lock", { name, lease: 1n });
  const ann = { metadata: new Map([["token", String(token)]]) };
  const waiting = assert.rejects(call(fixture, "Lock", { name, lease: 2n }, ann), /invalid auth token/);
  await untilQueued(fixture, 2n);
  await call(fixture, "UserChangePassword", { name: "ann", password: "new" });
  await waiting;
  assert.deepEqual(await queue(fixture), ["q/1"]);
  await assert.rejects(
    fixture.stream("v3electionpb.Election/Observe", [LeaderRequest, LeaderResponse], [{ name }]),
    {
      message: "etcdserver: user name is empty",
    },
  );
});

test("Observe continues if history is compacted while its client is stalled", async () => {
  await using fixture = await open();
  const { leader } = await call(fixture, "Campaign", { name, lease: 1n, value: Buffer.from("first") });
  const observer = fixture.open("v3electionpb.Election/Observe", [LeaderRequest, LeaderResponse]);
  observer.stall();
  observer.send({ name });
  await call(fixture, "Leader", { name });
  await call(fixture, "Leader", { name });
  await call(fixture, "Proclaim", { leader, value: Buffer.from("compacted") });
  await call(fixture, "Proclaim", { leader, value: Buffer.from("last") });
  await call(fixture, "Compact", { revision: fixture.member.replica.state.revision, physical: true });
  observer.resume();
  const values = [await observer.next(), await observer.next()].map(({ kv }) => kv?.value.toString());
  assert.deepEqual(values, ["first", "last"]);
  await observer.end();
});
