import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { suite, test } from "node:test";
import { untilAborted } from "../../../../base/async/abort.ts";

suite("untilAborted()", () => {
  test("settles as the promise does, and leaves no abort listener behind", async () => {
    const { signal } = new AbortController();
    assert.equal(await untilAborted(Promise.resolve(7), { signal }), 7);
    await assert.rejects(untilAborted(Promise.reject(new Error("no")), { signal }), /no/);
    assert.deepEqual(getEventListeners(signal, "abort"), []);
  });

  test("rejects with the signal's reason, even if the signal was already aborted", async () => {
    const stopping = new AbortController();
    const never = new Promise<void>(() => undefined);
    const waiting = untilAborted(never, stopping);
    stopping.abort(new Error("enough"));
    await assert.rejects(waiting, /enough/);
    await assert.rejects(untilAborted(never, stopping), /enough/);
  });
});
