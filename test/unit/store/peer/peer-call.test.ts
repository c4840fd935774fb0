import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../../base/errors.ts";
import { callPeer, REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX } from "../../../../store/peer/peer-call.ts";
import { StoreError } from "../../../../store/proto/errors.ts";
import { TestMember } from "./peer-fixture.ts";

const call = (method: string, body = "") => ({ method, body: Buffer.from(body) });
const within = (timeoutMs: number, signal = new AbortController().signal) => ({ timeoutMs, signal });

test("callPeer() calls the member at a URL, and returns its response", async () => {
  const requests: string[] = [];
  await using member = await TestMember.start(7n, {
    onCall: async ({ method, body }) => {
      requests.push(`${method} ${Buffer.from(body)}`);
      return Buffer.alloc(100_000, body.length);
    },
  });
  const response = await callPeer(member.url, call("members", "a question"), within(5_000));
  assert.deepEqual(requests, ["members a question"]);
  assert.deepEqual(response, Buffer.alloc(100_000, 10));
  await Promise.all(Array.from({ length: 20 }, () => callPeer(member.url, call("again"), within(5_000))));
  assert.equal(requests.length, 21);
});

test("callPeer() rejects with the member's error code and message", async () => {
  await using member = await TestMember.start(7n, {
    onCall: () => Promise.reject(new StoreError("LearnerNotReady")),
  });
  await assert.rejects(callPeer(member.url, call("promote"), within(5_000)), (error: CodedError) => {
    assert.equal(error.code, "LearnerNotReady");
    assert.match(error.message, /in sync with leader$/);
    return true;
  });
});

test("callPeer() gets no details of a bug in the handler, which the member logs", async () => {
  await using member = await TestMember.start(7n, {
    onCall: () => Promise.reject(new TypeError("a bug")),
  });
  await assert.rejects(callPeer(member.url, call("x"), within(5_000)), { code: "EPEERCLOSED" });
  assert.ok(
    member.lines.some(({ msg, reason }) => msg === "failed to handle a peer call" && reason === "a bug"),
  );
});

test("callPeer() rejects on a refused connection, a timeout and an abort", async () => {
  await using member = await TestMember.start(7n, { onCall: () => new Promise(() => undefined) });
  await assert.rejects(callPeer("http://127.0.0.1:1", call("x"), within(5_000)), { code: "EPEERCLOSED" });
  await assert.rejects(callPeer(member.url, call("x"), within(50)), {
    code: "EPEERTIMEOUT",
    message: `Cannot call ${member.url}: no response within 50 ms`,
  });
  const controller = new AbortController();
  const waiting = callPeer(member.url, call("x"), within(5_000, controller.signal));
  controller.abort(new Error("stop"));
  await assert.rejects(waiting, /^Error: stop$/);
});

test("callPeer() carries requests and responses up to the size limits, and rejects larger ones", async () => {
  await using member = await TestMember.start(7n, {
    onCall: ({ body }) => Promise.resolve(Buffer.alloc(Number(Buffer.from(body).toString().trim()), 1)),
  });
  const callSized = (requestBytes: number, responseBytes: number) =>
    callPeer(member.url, call("size", `${responseBytes}`.padEnd(requestBytes - 4)), within(5_000));
  assert.deepEqual(
    await callSized(REQUEST_BYTES_MAX, RESPONSE_BYTES_MAX),
    Buffer.alloc(RESPONSE_BYTES_MAX, 1),
  );
  await assert.rejects(callSized(REQUEST_BYTES_MAX + 1, 1), {
    code: "EPEERTOOLARGE",
    message: `Cannot call ${member.url}: the request has 16382 bytes, expected at most 16381`,
  });
  await assert.rejects(callSized(100, RESPONSE_BYTES_MAX + 1), {
    code: "EPEERTOOLARGE",
    message: "Cannot respond to a peer call: the response has 1048575 bytes, expected at most 1048574",
  });
  assert.deepEqual(member.lines, []);
});

test("callPeer() truncates a very long error message", async () => {
  await using member = await TestMember.start(7n, {
    onCall: () => Promise.reject(new CodedError("ELONG", "\u20ac".repeat(100_000))),
  });
  await assert.rejects(callPeer(member.url, call("x"), within(5_000)), {
    code: "ELONG",
    message: "\u20ac".repeat(10_000),
  });
});

test("a handler's signal aborts when the caller disconnects", async () => {
  const ended = Promise.withResolvers<void>();
  let hasStarted = false;
  await using member = await TestMember.start(7n, {
    onCall: (_, { signal }) =>
      new Promise((_resolve, reject) => {
        hasStarted = true;
        signal.addEventListener("abort", () => {
          ended.resolve();
          reject(signal.reason);
        });
      }),
  });
  // On a busy machine the call can time out before it reaches the handler.
  for (let timeoutMs = 50; !hasStarted; timeoutMs *= 2)
    await assert.rejects(callPeer(member.url, call("x"), within(timeoutMs)), { code: "EPEERTIMEOUT" });
  await ended.promise;
});

test("a member without a handler rejects calls with EPEERREFUSED", async () => {
  await using member = await TestMember.start(7n);
  await assert.rejects(callPeer(member.url, call("x"), within(5_000)), {
    code: "EPEERREFUSED",
    message: 'Cannot handle peer call "x": this member does not accept calls',
  });
});
