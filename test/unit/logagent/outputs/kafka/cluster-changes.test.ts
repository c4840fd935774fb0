import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { type Clock, systemClock } from "../../../../../base/async/clock.ts";
import { systemRandom } from "../../../../../base/random.ts";
import { Cluster } from "../../../../../kafka/cluster/cluster.ts";
import { ClusterPin } from "../../../../../kafka/cluster/cluster-pin.ts";
import { Dialer } from "../../../../../kafka/connection/dial.ts";
import { CODES } from "../../../../../kafka/error-codes.ts";
import { PRODUCE } from "../../../../../kafka/protocol/produce.ts";
import { type ProducerState, sealBatchHeader } from "../../../../../kafka/records/batch-header.ts";
import { MemoryBudget } from "../../../../../logagent/outputs/batching/memory-budget.ts";
import { IN_FLIGHT_MAX } from "../../../../../logagent/outputs/batching/retry-window.ts";
import { openSink } from "../../../../../logagent/outputs/open-sink.ts";
import { TcpProxy } from "../../../../support/faults/tcp-proxy.ts";
import { temporaryFolder, until } from "../../../../support/process.ts";
import { partitionFor } from "../batching/partition-for.ts";
import { RecordedFile, testDeps } from "../recorded-file.ts";
import { sinkOptions } from "../sink-options.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { fileFor, SinkFixture, within } from "./sink-fixture.ts";

const soon = () => ({ signal: within(20_000) });

const SPEEDUP = 30;
const fastClock: Clock = {
  ...systemClock,
  monotonicMs: () => performance.now() * SPEEDUP,
  sleep: (ms, options) => systemClock.sleep(ms / SPEEDUP, options),
};

suite("a cluster with a different id", () => {
  test("gets no lines until the pin file is removed, and then a new producer id is used", async () => {
    const clusterFile = join(temporaryFolder("pin"), "cluster.json");
    await using fixture = await SinkFixture.start({ clusterFile });
    await fixture.deliver(2);
    await fixture.flush();
    fixture.cluster.clusterId = "other";
    fixture.cluster.cutConnections();
    await fixture.deliver(2);
    await fixture.reason(
      /belongs to cluster other, expected fake.*remove .*cluster\.json.*sink\.clusterId: other/,
    );
    assert.equal(fixture.cluster.calls.length, 1);
    rmSync(clusterFile);
    await fixture.flush();
    assert.deepEqual(fixture.stamps(), ["1/0/0", "2/0/0"]);
    assert.equal(JSON.parse(readFileSync(clusterFile, "utf8")).clusterId, "other");
  });

  test("is accepted with sink.clusterId: any", async () => {
    await using fixture = await SinkFixture.start({ clusterId: "any" });
    for (const id of ["one", "two"]) {
      fixture.cluster.clusterId = id;
      fixture.cluster.cutConnections();
      await fixture.deliver(2);
      await fixture.flush();
    }
    assert.deepEqual(fixture.stamps(), ["1/0/0", "2/0/0"]);
  });

  test("is accepted if the config lists only new brokers", async () => {
    const clusterFile = join(temporaryFolder("pin"), "cluster.json");
    writeFileSync(clusterFile, JSON.stringify({ version: 1, clusterId: "old", brokers: ["old:9092"] }));
    await using fixture = await SinkFixture.start({ clusterFile });
    await fixture.deliver(2);
    await fixture.flush();
    fixture.assertExactlyOnce();
  });

  test("is rejected from the start if sink.clusterId is set", async () => {
    await using fixture = await SinkFixture.start({ clusterId: "ours" });
    fixture.deliver(1).catch(() => undefined);
    await fixture.reason(/belongs to cluster fake, expected ours/);
  });
});

test("a broker that is too old is reported with its address and API versions", async () => {
  await using fixture = await SinkFixture.start();
  fixture.cluster.versions.set(PRODUCE.key, 2);
  fixture.deliver(1).catch(() => undefined);
  await fixture.reason(
    /broker 127\.0\.0\.1:\d+: it supports Produce versions 2 to 2, but the agent needs a version from 3 to 13: upgrade the broker/,
  );
});

test("an unresponsive first broker does not delay delivery", async () => {
  await using cluster = await FakeCluster.start();
  await using silent = await TcpProxy.start(`http://${cluster.brokers[0]}`);
  silent.isMute = true;
  cluster.createTopic("t");
  await using sink = openSink(
    sinkOptions({ brokers: [new URL(silent.endpoint).host, ...cluster.brokers], requestTimeoutMs: 10 ** 9 }),
    testDeps(),
  );
  await sink.deliver(new RecordedFile("f").next("t", ["a"]), soon());
  await sink.flush(soon());
  assert.deepEqual(cluster.log("t").lines, ["a"]);
});

test("a rejected compression codec falls back to the next one", async () => {
  await using fixture = await SinkFixture.start({ compression: "zstd" });
  fixture.cluster.script = () =>
    fixture.cluster.calls.length <= 2 ? { code: CODES.UNSUPPORTED_FOR_MESSAGE_FORMAT } : undefined;
  await fixture.deliver(2);
  await fixture.flush();
  fixture.assertExactlyOnce();
  assert.deepEqual(fixture.codes, ["UNSUPPORTED_FOR_MESSAGE_FORMAT", "UNSUPPORTED_FOR_MESSAGE_FORMAT"]);
});

test("a line that exceeds the broker's request size limit is dead-lettered", async () => {
  await using fixture = await SinkFixture.start();
  fixture.cluster.requestBytesMax = 20_000;
  await fixture.deliver(1, "y".repeat(30_000));
  await fixture.deliver(1, "z".repeat(19_000));
  await fixture.flush();
  assert.deepEqual(fixture.cluster.log("t").lines, fixture.sent.slice(1));
  assert.match(
    fixture.file.rejections[0]?.reason ?? "",
    /cuts off a request of 30\d+ bytes \(socket\.request\.max\.bytes/,
  );
});

test("when partitions are added, only a file with unacknowledged lines in its old partition waits", async () => {
  await using fixture = await SinkFixture.start();
  const { cluster, sink } = fixture;
  const moves = (file: RecordedFile) => partitionFor(file, undefined, 2) === 1;
  const behind = fileFor(moves);
  const free = fileFor((file) => moves(file) && file.path !== behind.path);
  cluster.script = ({ partition }) => (partition === 0 ? { code: CODES.NOT_ENOUGH_REPLICAS } : undefined);
  await sink.deliver(behind.next("t", ["first"]), soon());
  await fixture.reason(/NOT_ENOUGH_REPLICAS/);
  cluster.addPartitions("t", 1);
  const waiting = sink.deliver(behind.next("t", ["second"]), soon());
  await sink.deliver(free.next("t", ["free"]), soon());
  await until(() => free.settledLines === 1);
  assert.deepEqual(cluster.log("t", 1).lines, ["free"]);
  cluster.script = () => undefined;
  await waiting;
  await fixture.flush();
  assert.deepEqual([cluster.log("t", 0).lines, cluster.log("t", 1).lines], [["first"], ["free", "second"]]);
});

suite("Sink.abandon()", () => {
  for (const [name, appended, expected] of [
    ["TOPIC_AUTHORIZATION_FAILED", false, ["kept"]],
    ["REQUEST_TIMED_OUT", true, ["dropped", "kept"]],
  ] as const) {
    test(`of one file in a shared batch after ${name} sends the other file's line once`, async () => {
      await using fixture = await SinkFixture.start();
      const { cluster, sink, file } = fixture;
      const other = new RecordedFile("other");
      cluster.script = () => ({ code: CODES[name], appended });
      await Promise.all([
        sink.deliver(file.next("t", ["dropped"]), soon()),
        sink.deliver(other.next("t", ["kept"]), soon()),
      ]);
      await fixture.reason(new RegExp(name));
      sink.abandon?.({ topics: ["t"], files: [file] });
      const calls = cluster.calls.length;
      await until(() => cluster.calls.length > calls);
      cluster.script = () => undefined;
      await fixture.flush();
      assert.deepEqual([cluster.log("t").lines, sink.inFlightBytes], [expected, 0]);
    });
  }
});

test("repeatedly lost responses are not mistaken for a request size limit", async () => {
  await using fixture = await SinkFixture.start();
  fixture.cluster.maxMessageBytes = 1_000_000;
  let lost = 0;
  fixture.cluster.script = () => (lost++ < 5 ? { lost: "answer" } : undefined);
  await fixture.deliver(1_000);
  await fixture.flush();
  fixture.assertExactlyOnce();
  assert.ok(!fixture.codes.includes("REQUEST_CUT_OFF"));
});

for (const probes of [1, 2])
  test(`a written batch is not split and repeated if resets also hit ${probes} of the size probes`, async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    cluster.maxMessageBytes = 1_000_000;
    cluster.largeRequestCutsLeft = probes;
    let lost = 0;
    cluster.script = () => {
      lost += 1;
      // The second reset starts the probes.
      if (lost === 2) cluster.requestBytesMax = 16_000;
      return lost <= 2 ? { lost: "answer" } : undefined;
    };
    await fixture.deliver(1_000);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.ok(cluster.largeRequestCutsLeft <= 0, "the probes were cut off");
  });

for (const every of [3, 4])
  test(`a request size limit is found although one connection in ${every} is refused [slow]`, async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    cluster.maxMessageBytes = 1_000_000;
    await fixture.deliver(1);
    await fixture.flush();
    cluster.requestBytesMax = 100_000;
    let connections = 0;
    Object.defineProperty(cluster, "isFull", { get: () => ++connections % every === 0 });
    await fixture.deliver(1_000);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.ok(fixture.codes.includes("REQUEST_CUT_OFF"));
  });

test("probes that were reset before a large request passed do not count for a later one [slow]", async () => {
  await using fixture = await SinkFixture.start();
  const { cluster } = fixture;
  cluster.maxMessageBytes = 1_000_000;
  await fixture.deliver(1);
  await fixture.flush();
  // Two requests and two probes are reset. The third probe can't connect.
  cluster.requestBytesMax = 16_000;
  cluster.largeRequestCutsLeft = 4;
  let refused = 0;
  Object.defineProperty(cluster, "isFull", {
    get: () => cluster.largeRequestCutsLeft === 0 && refused++ === 0,
  });
  await fixture.deliver(1_000);
  await fixture.flush();
  // A larger batch is written, and its response is lost. Then two more large requests are reset.
  cluster.script = () => {
    cluster.script = () => undefined;
    cluster.largeRequestCutsLeft = 2;
    return { lost: "answer" };
  };
  await fixture.deliver(1_100);
  await fixture.flush();
  fixture.assertExactlyOnce();
});

test("a request size limit is found although every third connection times out after a minute [slow]", async () => {
  await using fixture = await SinkFixture.start({ requestTimeoutMs: 60_000 }, { deps: { clock: fastClock } });
  const { cluster } = fixture;
  cluster.maxMessageBytes = 1_000_000;
  await fixture.deliver(1);
  await fixture.flush();
  cluster.requestBytesMax = 100_000;
  let connections = 0;
  Object.defineProperty(cluster, "isSilent", { get: () => ++connections % 3 === 0 });
  await fixture.deliver(1_000);
  await fixture.sink.flush({ signal: within(120_000) });
  fixture.assertExactlyOnce();
});

test("a request size limit is found if only the transactional ID takes a request past it", async (t) => {
  await using fake = await FakeCluster.start();
  fake.createTopic("t");
  fake.requestBytesMax = 30_500;
  const deps = testDeps();
  const options = sinkOptions({ brokers: fake.brokers });
  const pin = new ClusterPin(options, { logger: deps.logger, onReplaced: () => undefined });
  const cluster = new Cluster(fake.brokers, { deps, dialer: new Dialer(options, deps), pin });
  t.after(() => cluster.close(new Error("the test has ended")));
  await cluster.metadata("t");
  // One record with a value of 30,000 bytes: its length, attributes, deltas, key and value length, and then no headers.
  const records = Buffer.concat([Buffer.from("f0d40300000001e0d403", "hex"), Buffer.alloc(30_001)]);
  const fields = { records, count: 1, compression: "none", baseTimestampMs: 1, maxTimestampMs: 1 } as const;
  const batch = {
    compression: fields.compression,
    recordsBytes: records.length,
    isSplittable: true,
    seal: (producer: ProducerState) => [sealBatchHeader({ ...fields, producer }), records] as const,
  };
  const transaction = { id: "x".repeat(600), isVersion2: false };
  const producer = { producerId: 1n, epoch: 0, baseSequence: 0, transaction };
  const produce = () => cluster.produce({ topic: "t", partition: 0 }, batch, producer);
  await assert.rejects(produce(), { code: "ECONNRESET" });
  await assert.rejects(produce(), { code: "REQUEST_CUT_OFF" });
});

test("a producer id from the old cluster is not reused, even if the new one assigns the same number", async () => {
  await using fixture = await SinkFixture.start({ clusterId: "any" });
  const { cluster, sink } = fixture;
  const idle = new RecordedFile("idle");
  for (const id of ["one", "two"]) {
    cluster.replace(id);
    for (const topic of ["t", "idle"]) cluster.createTopic(topic);
    await fixture.deliver(1);
    await fixture.flush();
    await sink.deliver(idle.next("idle", [id]), soon());
    await fixture.flush();
  }
  assert.deepEqual(cluster.log("idle").stamps, [{ producerId: 1002n, epoch: 0, baseSequence: 0 }]);
});

test("abandon() drops queued lines while a slow broker keeps responding", async () => {
  await using fixture = await SinkFixture.start();
  fixture.cluster.script = () => {
    if (fixture.cluster.calls.length === 2) fixture.sink.abandon?.({ topics: ["t"], files: [fixture.file] });
    return undefined;
  };
  await fixture.deliver(200);
  await fixture.flush();
  assert.ok(fixture.cluster.calls.length <= 1 + IN_FLIGHT_MAX);
});

test("a topic whose stuck partitions exceed its share still accepts a delivery for another partition", () => {
  const bytes = new MemoryBudget(1_000);
  const account = bytes.newAccount(() => 800);
  assert.deepEqual(
    [800, 10, 10].map((size) => bytes.tryAcquire([{ account: account, bytes: size }], () => false)),
    [true, true, false],
  );
});

test("a proxy that temporarily resets every Produce request causes no dead letters", async () => {
  await using fixture = await SinkFixture.start(
    {},
    { deps: { random: { ...systemRandom, next: () => 0.01 } } },
  );
  await fixture.deliver(1);
  await fixture.flush();
  fixture.cluster.requestBytesMax = 90;
  await fixture.deliver(1, "y".repeat(90_000));
  await until(() => fixture.codes.length > 8);
  fixture.cluster.requestBytesMax = Number.POSITIVE_INFINITY;
  await fixture.flush();
  fixture.assertExactlyOnce();
});
