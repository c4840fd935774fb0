import assert from "node:assert/strict";
import { test } from "node:test";
import { Cancellation } from "../../../../store/replica/cancellation.ts";
import { PendingCall } from "../../../../store/replica/pending-call.ts";

test("Cancellation creates no AbortSignal for sequential calls", async ({ mock }) => {
  const signal = mock.getter(Cancellation.prototype, "signal");
  const caller = new Cancellation();
  new PendingCall<void>({ deadlineMs: 0, caller }).resolve();
  const { promise } = new PendingCall({ deadlineMs: 0, caller });
  caller.cancel(new Error("gone"));
  await assert.rejects(promise, /gone/);
  assert.equal(signal.mock.callCount(), 0);
});

for (const leaves of [0, 1]) {
  test(`Cancellation.cancel() passes its first reason to all but the removed listener ${leaves}`, () => {
    const caller = new Cancellation();
    const heard: unknown[][] = [[], [], []];
    const listeners = heard.map((reasons) => ({
      handleEvent: () => reasons.push(Cancellation.reasonOf(caller)),
    }));
    for (const listener of listeners) Cancellation.listen(caller, listener);
    Cancellation.unlisten(caller, listeners[leaves] ?? assert.fail());
    caller.cancel("first");
    caller.cancel("second");
    assert.deepEqual(heard, [["first"], ["first"], ["first"]].with(leaves, []));
  });
}
