import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  CompactionRequest,
  CompactionResponse,
  WatchRequest,
  WatchResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { eventually } from "../../../../support/process.ts";
import { type FixtureMember, type FixtureStream, MembersFixture } from "../members-fixture.ts";

const WATCH = [WatchRequest, WatchResponse] as const;
const ALL = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };

type WatchStream = FixtureStream<WatchRequest, WatchResponse>;

function watch(
  member: FixtureMember,
  fields: object = {},
  metadata: Record<string, string> = {},
): WatchStream {
  const stream = member.stream("Watch/Watch", WATCH, { metadata });
  stream.send({ requestUnion: { $case: "createRequest", value: { ...ALL, ...fields } } });
  return stream;
}

async function created(stream: WatchStream): Promise<number> {
  const response = await stream.next();
  assert.equal(response?.created, true);
  return response.header?.revision ?? 0;
}

/** Reads up to the event for `key`. Returns the keys of all events, in order. */
async function keysUntil(stream: WatchStream, key: string): Promise<string[]> {
  const keys: string[] = [];
  let revision = 0;
  while (keys.at(-1) !== key) {
    const response = await stream.next();
    assert.ok(
      response !== undefined && !response.canceled,
      `goes on until ${key}, after ${keys.length} keys`,
    );
    for (const { kv } of response.events) {
      assert.ok(kv !== undefined && kv.modRevision > revision, `${kv?.modRevision} comes after ${revision}`);
      revision = kv.modRevision;
      keys.push(Buffer.from(kv.key).toString());
    }
  }
  return keys;
}

suite("watches", () => {
  test("watches on every member see every event once and in order, across leader changes [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const streams = fixture.members.map((member) => watch(member));
    await Promise.all(streams.map(created));
    const expected: string[] = [];
    for (let change = 0; change < 3; change += 1) {
      for (const [index, member] of fixture.members.entries()) {
        for (let put = 0; put < 10; put += 1) {
          const key = `${change}.${index}.${put}`;
          await member.put(key);
          expected.push(key);
        }
      }
      const leader = await fixture.leader();
      fixture.partition(leader);
      const key = `${change}.parted`;
      await (await fixture.leader()).put(key);
      expected.push(key);
      fixture.heal();
      await fixture.leader();
    }
    for (const stream of streams) {
      assert.deepEqual(await keysUntil(stream, "2.parted"), expected);
      stream[Symbol.dispose]();
    }
  });

  test("a watch that requires a leader ends when the leader is lost, and other watches resume later [slow]", async () => {
    await using fixture = await MembersFixture.open();
    const [follower, other] = (await fixture.followers()) as [FixtureMember, FixtureMember];
    using led = watch(follower, {}, { hasleader: "true" });
    using free = watch(follower);
    using elsewhere = watch(other, {}, { hasleader: "true" });
    await Promise.all([led, free, elsewhere].map(created));
    fixture.partition(follower);
    assert.deepEqual(await led.ended, { code: 14, details: "etcdserver: no leader" });
    using refused = watch(follower, {}, { hasleader: "true" });
    assert.deepEqual(await refused.ended, { code: 14, details: "etcdserver: no leader" });
    await (await fixture.leader()).put("while it was away");
    fixture.heal();
    assert.deepEqual(await keysUntil(free, "while it was away"), ["while it was away"]);
    assert.deepEqual(await keysUntil(elsewhere, "while it was away"), ["while it was away"]);
  });

  test("progress notifications carry the follower's own revision, after all earlier events [slow]", async () => {
    await using fixture = await MembersFixture.open({ flags: ["--watch-progress-notify-interval=200ms"] });
    const [follower] = (await fixture.followers()) as [FixtureMember];
    using quiet = watch(follower, {
      key: Buffer.from("nothing"),
      rangeEnd: Buffer.alloc(0),
      progressNotify: true,
    });
    const from = await created(quiet);
    const { header } = await (await fixture.leader()).put("k");
    const revision = header?.revision ?? 0;
    assert.equal(revision, from + 1);
    for (;;) {
      const response = await quiet.next();
      assert.equal(response?.events.length, 0);
      const progress = response.header?.revision ?? 0;
      assert.ok(progress === from || progress === revision, `${progress}`);
      if (progress === revision) break;
    }
    fixture.partition(follower);
    await (await fixture.leader()).put("k");
    quiet.send({ requestUnion: { $case: "progressRequest", value: {} } });
    assert.equal((await quiet.next())?.header?.revision, revision);
  });

  test("watches on a member that installs a snapshot catch up, or are cancelled as compacted [slow]", async () => {
    await using fixture = await MembersFixture.open({ flags: ["--snapshot-count=20"] });
    const [follower] = (await fixture.followers()) as [FixtureMember];
    using stream = watch(follower);
    await created(stream);
    const expected: string[] = [];
    const write = async (prefix: string) => {
      const leader = await fixture.leader();
      const keys = Array.from({ length: 150 }, (_, index) => `${prefix}${index}`);
      await Promise.all(keys.map((key) => leader.put(key)));
      await leader.put(`${prefix} last`);
      // The log is not compacted until the state is flushed.
      const { state } = leader.replica;
      await eventually(() => assert.equal(state.flushedIndex, state.appliedIndex));
      expected.push(...keys, `${prefix} last`);
    };
    const installed = () => follower.logged.filter((message) => message === "snapshot was installed").length;
    fixture.partition(follower);
    await write("a");
    fixture.heal();
    await eventually(() => assert.equal(installed(), 1));
    assert.deepEqual((await keysUntil(stream, "a last")).sort(), expected.sort());
    await follower.put("after");
    assert.deepEqual(await keysUntil(stream, "after"), ["after"]);

    fixture.partition(follower);
    await write("b");
    const leader = await fixture.leader();
    const { header } = await leader.put("last");
    const revision = header?.revision ?? 0;
    await leader.call("KV/Compact", [CompactionRequest, CompactionResponse], { revision });
    await Promise.all(Array.from({ length: 50 }, () => leader.put("more")));
    fixture.heal();
    await eventually(() => assert.equal(installed(), 2));
    const response = await stream.next();
    assert.deepEqual([response?.canceled, response?.compactRevision], [true, revision]);
  });
});
