import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import { failureOf, TransportError } from "../../../../store/client/failure.ts";

const status = (code: number, details: string) =>
  Object.assign(new Error(`${code}: ${details}`), { code, details, metadata: new Metadata() });

suite("failureOf()", () => {
  test("a request without a connection was not sent, and can be retried", () => {
    const details =
      "No connection established. Last error: Error: connect ECONNREFUSED 10.0.0.1:1. Resolution note: ";
    const failure = failureOf(status(14, details));
    assert.deepEqual(
      [failure.code, failure.detail, failure.maybeSent, failure.transient],
      ["Unreachable", "connect ECONNREFUSED 10.0.0.1:1", false, true],
    );
  });

  test("strips the timestamp from an error detail", () => {
    const details =
      "No connection established. Last error: Failed to connect (2026-01-02T03:04:05.678Z). Resolution note: ";
    assert.equal(failureOf(status(14, details)).detail, "Failed to connect");
  });

  test("translates OpenSSL's missing-certificate error into advice", () => {
    const details =
      "40CDD1CD:error:0A00045C:SSL routines:ssl3_read_bytes:tlsv13 alert certificate required:rec_layer_s3.c:916";
    assert.match(failureOf(status(14, details)).detail, /^TLS: certificate required; .*store\.tls\.cert/);
  });

  test("a request whose connection broke may have been sent", () => {
    for (const [code, details] of [
      [14, "Connection dropped"],
      [13, "Received RST_STREAM with code 2 (Internal server error)"],
      [1, "Call cancelled"],
      [4, "Deadline exceeded after 5.000s,LB pick: 0.001s,remote_addr=10.0.0.1:1"],
    ] as const) {
      const failure = failureOf(status(code, details));
      assert.deepEqual(
        [failure.maybeSent, failure.transient, failure.responded],
        [true, true, false],
        details,
      );
    }
  });

  test("the store's errors map to codes, and count as responses", () => {
    const noLeader = failureOf(status(14, "etcdserver: no leader"));
    assert.deepEqual(
      [noLeader.code, noLeader.responded, noLeader.transient, noLeader.maybeSent],
      ["NoLeader", true, true, true],
    );
    const compacted = failureOf(status(11, "etcdserver: mvcc: required revision has been compacted"));
    assert.deepEqual([compacted.code, compacted.transient], ["Compacted", false]);
  });

  test("other errors map to Rejected, and credential errors to Unauthenticated", () => {
    assert.equal(failureOf(status(7, "etcdserver: permission denied")).code, "Rejected");
    assert.equal(failureOf(status(12, "unknown service")).code, "Rejected");
    assert.equal(failureOf(status(2, "auth: revision in header is old")).code, "Unauthenticated");
    assert.equal(failureOf(status(16, "etcdserver: invalid auth token")).code, "Unauthenticated");
    assert.equal(failureOf(status(3, "etcdserver: user name is empty")).code, "Unauthenticated");
  });

  test("a local transport error says whether the request was sent", () => {
    const failure = failureOf(new TransportError("no connection within 5 ms", { maybeSent: false }));
    assert.deepEqual([failure.code, failure.maybeSent, failure.transient], ["Unreachable", false, true]);
    assert.equal(failureOf(new Error("Channel has been shut down")).maybeSent, false);
  });

  test("rethrows any other error as a bug", () => {
    const bug = new TypeError("x is not a function");
    assert.throws(() => failureOf(bug), bug);
  });
});
