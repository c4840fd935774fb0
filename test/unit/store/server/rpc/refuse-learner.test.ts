import assert from "node:assert/strict";
import { test } from "node:test";
import { RangeRequest } from "../../../../../store/proto/gen/rpc.ts";
import { refuseLearner } from "../../../../../store/server/rpc/refuse-learner.ts";
import type { Handler } from "../../../../../store/server/rpc/service.ts";
import { ClusterFixture, started } from "../cluster-fixture.ts";

const UNARY = [
  "KV/Range",
  "KV/Put",
  "KV/Txn",
  "Lease/LeaseGrant",
  "Cluster/MemberList",
  "Maintenance/Status",
  "Maintenance/HashKV",
];
const STREAMS = ["Watch/Watch", "Lease/LeaseKeepAlive", "Maintenance/Snapshot"];

/** Returns the methods that the member serves. */
async function servedMethods(fixture: ClusterFixture, range: Partial<RangeRequest>): Promise<string[]> {
  const methods: [string, Handler][] = [
    ...UNARY.map((name): [string, Handler] => [
      `/etcdserverpb.${name}`,
      { kind: "unary", call: async (bytes) => bytes },
    ]),
    ...STREAMS.map((name): [string, Handler] => [
      `/etcdserverpb.${name}`,
      { kind: "stream", call: async () => undefined },
    ]),
  ];
  const names: string[] = [];
  const context = { metadata: new Map<string, string>(), signal: new AbortController().signal, peer: "test" };
  for (const [path, handler] of refuseLearner(new Map(methods), fixture.replica)) {
    const bytes = RangeRequest.encode(RangeRequest.fromPartial(range)).finish();
    const called =
      handler.kind === "unary"
        ? handler.call(bytes, context)
        : handler.call([] as unknown as AsyncIterable<Uint8Array>, async () => undefined, context);
    try {
      await called;
      names.push(path.replace("/etcdserverpb.", ""));
    } catch (error) {
      assert.equal((error as Error).message, "etcdserver: rpc not supported for learner");
    }
  }
  return names;
}

test("refuseLearner() lets a learner serve only Status, Snapshot and serializable reads", async () => {
  const learner = new ClusterFixture([started(1n, true), started(2n)]);
  assert.deepEqual(await servedMethods(learner, {}), ["Maintenance/Status", "Maintenance/Snapshot"]);
  assert.deepEqual(await servedMethods(learner, { serializable: true }), [
    "KV/Range",
    "Maintenance/Status",
    "Maintenance/Snapshot",
  ]);
});

test("refuseLearner() refuses nothing on a voter, or on a member that is not in the member list yet", async () => {
  const all = [...UNARY, ...STREAMS];
  assert.deepEqual(await servedMethods(new ClusterFixture([started(1n), started(2n, true)]), {}), all);
  assert.deepEqual(await servedMethods(new ClusterFixture([started(2n)]), {}), all);
});
