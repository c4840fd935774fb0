import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { LocalCalls, only, responsesOf } from "../../../../../store/server/rpc/local-calls.ts";
import type { CallContext, StreamHandler } from "../../../../../store/server/rpc/service.ts";
import { MemberFixture } from "../member-fixture.ts";

const key = Buffer.from("k");

function callerWith(signal = new AbortController().signal): CallContext {
  return { metadata: new Map(), peer: "test", signal };
}

test("LocalCalls writes, reads, renews and watches", async () => {
  await using fixture = await MemberFixture.open();
  const caller = callerWith();
  const calls = new LocalCalls(fixture.services.table, caller);
  const { ID } = await calls.leaseGrant({ TTL: 100 });
  await calls.put({ key, value: Buffer.from("v"), lease: ID });
  assert.equal((await calls.range({ key })).kvs[0]?.lease, ID);
  assert.equal((await calls.leaseKeepAlive({ ID })).TTL, 100);
  assert.deepEqual((await calls.leaseTimeToLive({ ID, keys: true })).keys, [key]);
  await calls.leaseRevoke({ ID });
  await assert.rejects(calls.put({ key, lease: ID }), { code: "LeaseNotFound" });
  const revisions: (number | undefined)[] = [];
  for await (const { events } of calls.watch({ key, startRevision: 1 })) {
    if (revisions.push(...events.map(({ kv }) => kv?.modRevision)) === 2) break;
  }
  assert.deepEqual(revisions, [2, 3]);
  assert.equal(getEventListeners(caller.signal, "abort").length, 0);
});

test("LocalCalls.watch() ends after a rejection, and throws when the caller aborts", async () => {
  await using fixture = await MemberFixture.open();
  const leaving = new AbortController();
  const calls = new LocalCalls(fixture.services.table, callerWith(leaving.signal));
  const refused = calls.watch({ key, rangeEnd: Buffer.from("a") });
  assert.equal((await refused.next()).value?.cancelReason, "mvcc: watcher range is empty");
  assert.equal((await refused.next()).done, true);
  const watch = calls.watch({ key });
  assert.equal((await watch.next()).value?.created, true);
  const next = watch.next();
  leaving.abort(new Error("left"));
  await assert.rejects(next, /left/);
});

test("responsesOf() applies backpressure, and cancels the handler when the loop exits", async () => {
  let sent = 0;
  const ended = Promise.withResolvers<void>();
  const endless: StreamHandler = async (_, respond) => {
    try {
      for (;;) await respond(Buffer.from([++sent]));
    } finally {
      ended.resolve();
    }
  };
  for await (const [number] of responsesOf(endless, only(key), callerWith())) if (number === 3) break;
  await ended.promise;
  assert.equal(sent, 3);
});
