import assert from "node:assert/strict";
import { test } from "node:test";
import { StoppableCall } from "../../../../../store/server/rpc/stoppable-call.ts";

function silentCall({ signal } = new AbortController()): StoppableCall {
  const requests = { [Symbol.asyncIterator]: () => ({ next: () => Promise.withResolvers<never>().promise }) };
  return new StoppableCall(requests, { metadata: new Map(), peer: "test", signal });
}

test("StoppableCall.stop() rejects pending and later reads, and aborts a signal that is accessed afterwards", async () => {
  const call = silentCall();
  const waiting = call.next();
  call.stop(new Error("first"));
  call.stop(new Error("second"));
  await assert.rejects(waiting, /first/);
  await assert.rejects(call.next(), /first/);
  assert.throws(() => call.signal.throwIfAborted(), /first/);
});

test("StoppableCall.signal follows the client's signal, whenever it is first accessed", () => {
  const client = new AbortController();
  const [early, late] = [silentCall(client).signal, silentCall(client)];
  assert.equal(early.aborted, false);
  client.abort("gone");
  assert.deepEqual([early.reason, late.signal.reason], ["gone", "gone"]);
});
