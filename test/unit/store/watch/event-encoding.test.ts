import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import type { Change } from "../../../../store/mvcc/types.ts";
import { Event, KeyValue } from "../../../../store/proto/gen/kv.ts";
import { EncodedChange, TargetEvents } from "../../../../store/watch/event-encoding.ts";
import type { History } from "../../../../store/watch/types.ts";

const EVERYTHING = { prevKv: false, noPut: false, noDelete: false };
const KEY = Buffer.from([0, 0x6b, 0xff]);

const before = record({ createRevision: 3, modRevision: 6, version: 2, value: Buffer.from("old") });
const after = record({ createRevision: 3, modRevision: 9, version: 3, value: Buffer.alloc(300, "n") });
const bare = record({});

suite("EncodedChange", () => {
  test("event() of a put wraps the stored record in an Event", () => {
    const { change } = changeOf("update", after);
    assert.deepEqual(change.event(false), eventOf({ type: 0, kv: KeyValue.decode(after) }));
  });

  test("event() of a deletion holds the key and the revision of the deletion", () => {
    const { change } = changeOf("delete", bare);
    const kv = { ...KeyValue.decode(bare), modRevision: 9 };
    assert.deepEqual(change.event(false), eventOf({ type: 1, kv }));
  });

  test("event() with prevKv reads the previous revision once", () => {
    for (const [kind, bytes, type] of [
      ["update", after, 0],
      ["delete", bare, 1],
    ] as const) {
      const { change, requests } = changeOf(kind, bytes);
      const event = change.event(true);
      const kv = kind === "delete" ? { ...KeyValue.decode(bytes), modRevision: 9 } : KeyValue.decode(bytes);
      assert.deepEqual(event, eventOf({ type, kv, prevKv: KeyValue.decode(before) }));
      assert.equal(change.event(true), event);
      assert.deepEqual(requests, [`${KEY.toString("latin1")}@8`]);
    }
  });

  test("event() with prevKv skips the lookup for a new key", () => {
    const { change, requests } = changeOf("create", after);
    assert.equal(change.event(true), change.event(false));
    assert.deepEqual(requests, []);
  });

  test("event() omits a previous value that is compacted", () => {
    const { change } = changeOf("update", after, null);
    assert.deepEqual(change.event(true), eventOf({ type: 0, kv: KeyValue.decode(after) }));
  });
});

suite("TargetEvents", () => {
  test("batch() is shared by watchers with the same options", () => {
    const events = targetEvents();
    const batch = runAtOnce(events.batch(9, EVERYTHING));
    assert.equal(batch?.revision, 9);
    assert.equal(batch?.events.length, 2);
    assert.equal(runAtOnce(events.batch(9, { ...EVERYTHING })), batch);
    assert.notEqual(runAtOnce(events.batch(9, { ...EVERYTHING, prevKv: true })), batch);
  });

  test("batch() omits filtered events, and returns undefined if none remain", () => {
    const events = targetEvents();
    const types = (wanted: Partial<typeof EVERYTHING>) =>
      runAtOnce(events.batch(9, { ...EVERYTHING, ...wanted }))?.events.map(
        (event) => Event.decode(event).type,
      );
    assert.deepEqual(types({ noPut: true }), [1]);
    assert.deepEqual(types({ noDelete: true }), [0]);
    assert.equal(types({ noPut: true, noDelete: true }), undefined);
  });
});

function targetEvents(): TargetEvents {
  const events = new TargetEvents();
  events.add(changeOf("update", after).change);
  events.add(changeOf("delete", bare).change);
  return events;
}

function changeOf(kind: Change["kind"], bytes: Uint8Array, previous: Uint8Array | null = before) {
  const requests: string[] = [];
  const history: History = {
    revision: 9,
    compactRevision: -1,
    recordAt: (key, revision) => {
      requests.push(`${key}@${revision}`);
      return previous ?? undefined;
    },
    history: () => assert.fail("an event does not read history"),
  };
  const change: Change = { key: KEY.toString("latin1"), revision: 9, kind, record: bytes };
  return { change: new EncodedChange(change, history), requests };
}

function record(parts: Partial<KeyValue>): Buffer {
  return KeyValue.encode(KeyValue.create({ key: KEY, ...parts })).finish();
}

function eventOf(parts: Partial<Event>): Buffer {
  return Event.encode({ type: 0, kv: undefined, prevKv: undefined, ...parts }).finish();
}
