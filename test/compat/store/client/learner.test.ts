import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { type EtcdServer, etcdctl, startEtcd } from "../../../support/etcd/etcd.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { eventually, freePort } from "../../../support/process.ts";

const signal = AbortSignal.timeout(240_000);
/** Chooses the first endpoint. */
const random = { next: () => 0, uint64: () => 0n };

suite("StoreClient that starts on an etcd learner", () => {
  let voter: EtcdServer;
  let learner: EtcdServer;

  before(async () => {
    voter = await startEtcd();
    const peer = `http://127.0.0.1:${await freePort()}`;
    const added = await etcdctl(["member", "add", "two", "--learner", `--peer-urls=${peer}`], {
      endpoint: voter.endpoint,
    });
    assert.equal(added.code, 0, added.stderr);
    const cluster = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(added.stdout)?.[1];
    const urls = [`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`];
    learner = await startEtcd({
      args: ["--name=two", ...urls, `--initial-cluster=${cluster}`, "--initial-cluster-state=existing"],
    });
  });
  after(async () => {
    await learner.stop();
    await voter.stop();
  });

  const open = () => StoreClient.create({ endpoints: [learner.endpoint, voter.endpoint], random });

  test("redirects writes to a voter, and applies each once", async () => {
    using client = open();
    await Promise.all(Array.from({ length: 10 }, () => client.put("counted", "1", { signal })));
    assert.equal((await client.get("counted", { signal })).kv?.version, 10);
  });

  test("redirects a watch to a voter", async () => {
    using client = open();
    const watch = client.watch({ key: "a", signal })[Symbol.asyncIterator]();
    assert.equal((await watch.next()).value?.kind, "created");
    await watch.return?.();
  });

  test("does not go back to the learner while a voter is slow to connect", async () => {
    await using near = await TcpProxy.start(learner.endpoint);
    await using far = await TcpProxy.start(voter.endpoint);
    await using silent = await TcpProxy.start(voter.endpoint);
    far.hang();
    silent.hang();
    using client = StoreClient.create({
      endpoints: [near.endpoint, far.endpoint, silent.endpoint],
      limits: { dialTimeoutMs: 60_000, callTimeoutMs: 60_000 },
      random,
    });
    await client.get("a", { signal, serializable: true });
    const dialled = silent.accepted;
    const raced = eventually(() => assert.ok(silent.accepted > dialled));
    await Promise.all([client.put("far", "1", { signal }), raced.then(() => far.heal())]);
    assert.equal(near.accepted, 1);
  });

  test("returns the learner's error if there is no other endpoint", async () => {
    using client = StoreClient.create({ endpoints: [learner.endpoint] });
    await assert.rejects(client.get("a", { signal }), { code: "NotSupportedForLearner", retryable: false });
  });
});
