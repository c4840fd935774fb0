import assert from "node:assert/strict";
import { test } from "node:test";
import { Namespace } from "../../../../../store/proxy/grpc/namespace.ts";

const namespace = new Namespace("ns/");
const of = (path: string) => namespace.translationOf(path) ?? assert.fail(path);

/** Encodes a length-delimited protobuf field of less than 16,384 bytes. */
function field(number: number, ...parts: readonly (string | Buffer)[]): Buffer {
  const value = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const length = value.length < 128 ? [value.length] : [(value.length & 127) | 128, value.length >> 7];
  return Buffer.concat([Buffer.of((number << 3) | 2, ...length), value]);
}

test("Namespace translates the keys of nested transactions, and preserves unknown fields", () => {
  const txn = (key: string, end: string) =>
    field(3, field(4, field(2, field(3, field(1, key), field(2, end), field(15, "new")))));
  assert.deepEqual(of("/etcdserverpb.KV/Txn").request(txn("a", "\0")), txn("ns/a", "ns0"));
  const response = (key: string) =>
    field(3, field(4, field(3, field(3, field(3, field(1, key), field(5, "ns/value"))))));
  assert.deepEqual(of("/etcdserverpb.KV/Txn").response(response("ns/a")), response("a"));
});

test("Namespace prefixes election names, even an empty one", () => {
  const campaign = of("/v3electionpb.Election/Campaign");
  assert.deepEqual(campaign.request(field(3, "value")), Buffer.concat([field(1, "ns/"), field(3, "value")]));
  assert.deepEqual(
    campaign.response(field(2, field(1, "ns/e"), field(2, "ns/e/1"))),
    field(2, field(1, "e"), field(2, "e/1")),
  );
  assert.deepEqual(
    of("/v3electionpb.Election/Resign").request(field(1, field(1, "e"), field(2, "e/1"))),
    field(1, field(1, "ns/"), field(1, "ns/e"), field(2, "ns/e/1")),
  );
});

test("Namespace refuses unknown methods, and messages that are malformed or nested too deeply", () => {
  assert.equal(namespace.translationOf("/etcdserverpb.Auth/Authenticate"), undefined);
  assert.throws(() => namespace.translationOf("/etcdserverpb.KV/Newer"), /is not supported with --namespace/);
  const { request } = of("/etcdserverpb.KV/Txn");
  assert.throws(() => request(Buffer.of(10, 200)), /error unmarshalling request/);
  let deep = field(1, "");
  for (let depth = 0; depth < 60; depth++) deep = field(2, field(4, deep));
  assert.throws(() => request(deep), /nested too deeply/);
});
