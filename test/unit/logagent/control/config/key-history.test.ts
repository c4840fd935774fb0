import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { hostKeys, seenKey } from "../../../../../conf/fleet/keys.ts";
import { lostKeys } from "../../../../../logagent/control/config/key-history.ts";
import type { RangeOptions } from "../../../../../store/client/types.ts";
import { History } from "../../../../simulation/fleet/store/history.ts";

const host = { ip: "a", keys: hostKeys("/logagent", "a"), groups: [] };
const SAVED = { key: host.keys.list, revision: 70, value: '[{"path":"/a","topic":"t"}]', isStaged: false };

/** Calls lostKeys() on this store, for an agent that found no keys at `revision`. */
function lostIn(history: History, revision: number): ReturnType<typeof lostKeys> {
  const store = {
    get: async (key: string | Uint8Array, options: RangeOptions) => {
      const { header, kvs } = history.range(key, options);
      return { header, kv: kvs[0] };
    },
    txn: () => assert.fail("it only reads"),
  };
  const read = { revision, keys: new Map(), deleted: new Set<string>(), isFirst: true, deferMs: 0 };
  const { signal } = new AbortController();
  return lostKeys(store, { host, saved: [SAVED], read: { ...read, covers: () => true } }, { signal });
}

suite("lostKeys()", () => {
  test("does not report a key as deleted if it was put, and marked as seen by another host, after the read", async () => {
    const history = new History();
    history.put(SAVED.key, SAVED.value);
    history.put(seenKey(SAVED.key), "");
    assert.deepEqual(await lostIn(history, 1), [SAVED]);
    history.delete(SAVED.key);
    assert.deepEqual(await lostIn(history, history.header.revision), []);
  });

  test("does not report a key as lost if the store was replaced after the read", async () => {
    await assert.rejects(lostIn(new History(), 90), { code: "FutureRev" });
  });

  test("does not report a key as deleted if a restore brought it back after the read", async () => {
    const restored = new History();
    restored.put(SAVED.key, SAVED.value);
    restored.put(seenKey(SAVED.key), "");
    await assert.rejects(lostIn(restored, restored.header.revision), { code: "ECHANGED" });
  });
});
