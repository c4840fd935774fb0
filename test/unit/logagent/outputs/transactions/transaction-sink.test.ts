import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BatchedSink } from "../../../../../logagent/outputs/batching/batched-sink.ts";
import { DeadLetters } from "../../../../../logagent/outputs/batching/dead-letters.ts";
import { MemoryBudget } from "../../../../../logagent/outputs/batching/memory-budget.ts";
import { KafkaDestination } from "../../../../../logagent/outputs/kafka/kafka-destination.ts";
import { MemoryDisk } from "../../../../support/fakes/memory-disk.ts";
import { sinkOptions } from "../sink-options.ts";
import { FakePositionedFile, Fixture, failing, LINGER_MS, NEVER, once, refusal } from "./fixture.ts";

describe("TransactionSink", () => {
  it("commits the lines of several topics with their positions, and acknowledges them only then", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const [a, b] = [new FakePositionedFile("a"), new FakePositionedFile("b")];
    const commit = Promise.withResolvers<void>();
    fixture.broker.hooks.beforeCommit = () => commit.promise;
    for (const delivery of [a.next("t", ["a1"]), b.next("u", ["b1"]), a.next("t", ["a2"])])
      await sink.deliver(delivery, NEVER);
    await fixture.clock.advance(LINGER_MS);
    assert.deepEqual([a.settledBytes, sink.inFlightBytes], [0, 9]);
    commit.resolve();
    await sink.flush(NEVER);
    assert.deepEqual([fixture.broker.lines("t"), fixture.broker.lines("u")], [["a1", "a2"], ["b1"]]);
    assert.deepEqual(
      [fixture.positionOf(a), fixture.positionOf(b), sink.counts.committed, sink.inFlightBytes],
      [6, 3, 1, 0],
    );
    a.assertComplete();
  });

  it("begins a transaction after the linger or when full, and writes nothing while idle", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened({ limits: { lingerMs: LINGER_MS, bytes: 100 } });
    const file = new FakePositionedFile("a");
    await sink.deliver(file.next("t", ["short"]), NEVER);
    await fixture.clock.advance(LINGER_MS - 1);
    assert.equal(sink.counts.committed, 0);
    await fixture.clock.advance(1);
    assert.equal(sink.counts.committed, 1);
    await sink.deliver(file.next("t", ["x".repeat(100)]), NEVER);
    await fixture.clock.advance(0);
    assert.equal(sink.counts.committed, 2);
    const { commits } = fixture.broker;
    sink.stage({ writes: () => [], committed: () => undefined });
    await fixture.clock.advance(3_600_000);
    assert.equal(fixture.broker.commits, commits);
  });

  it("begins no transaction while the session's barrier holds", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const write = Promise.withResolvers<void>();
    let pending: Promise<void> | undefined = write.promise;
    await sink.open({ ...NEVER, barrier: () => pending });
    await sink.deliver(new FakePositionedFile("a").next("t", ["a1"]), NEVER);
    await fixture.clock.advance(10 * LINGER_MS);
    assert.deepEqual(fixture.broker.lines("t"), []);
    pending = undefined;
    write.resolve();
    await sink.flush(NEVER);
    assert.deepEqual(fixture.broker.lines("t"), ["a1"]);
  });

  it("advances the position over a delivery whose lines are all filtered", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const file = new FakePositionedFile("a");
    const delivery = file.next("t", ["dropped"]);
    await sink.deliver({ ...delivery, spans: { ...delivery.spans, count: 0 } }, NEVER);
    assert.equal(file.settledBytes, 0);
    await sink.flush(NEVER);
    assert.deepEqual([fixture.positionOf(file), file.settledLines, fixture.broker.lines("t")], [8, 0, []]);
    file.assertComplete();
  });

  it("writes staged changes before the positions of lines, and again after an abort", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const [a, b] = [new FakePositionedFile("a"), new FakePositionedFile("b")];
    const calls: string[] = [];
    const writes = () => {
      calls.push("writes");
      return [...a.positionAt(0), ...b.positionAt(7)];
    };
    fixture.broker.hooks.put = once(failing(refusal("NOT_ENOUGH_REPLICAS", "retry")));
    sink.stage({ writes, committed: () => calls.push("committed") });
    await sink.deliver(a.next("t", ["a1"]), NEVER);
    await fixture.clock.advance(1_000);
    assert.deepEqual(
      [calls, fixture.positionOf(a), fixture.positionOf(b)],
      [["writes", "writes", "committed"], 3, 7],
    );
    assert.deepEqual(fixture.broker.lines("t"), ["a1"]);
  });

  it("excludes a failing topic and its positions, and ships it once when it recovers", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const [a, b] = [new FakePositionedFile("a"), new FakePositionedFile("b")];
    fixture.broker.hooks.send = ({ topic }) =>
      topic === "bad" && failing(refusal("TOPIC_AUTHORIZATION_FAILED", "wait"))();
    await sink.deliver(a.next("good", ["a1"]), NEVER);
    await sink.deliver(b.next("bad", ["b1"]), NEVER);
    await fixture.clock.advance(LINGER_MS);
    assert.deepEqual([fixture.broker.lines("good"), fixture.positionOf(b)], [["a1"], undefined]);
    assert.deepEqual([sink.topic("good").kind, sink.topic("bad").kind], ["ready", "waiting"]);
    const waiting = sink.deliver(b.next("bad", ["b2"]), NEVER);
    await fixture.clock.advance(10_000);
    assert.equal(sink.inFlightBytes, 3);
    fixture.broker.hooks = {};
    await fixture.clock.advance(60_000);
    await waiting;
    assert.deepEqual(
      [fixture.broker.lines("bad"), fixture.positionOf(b), sink.topic("bad").kind],
      [["b1", "b2"], 6, "ready"],
    );
  });

  it("limits the time spent on a topic whose attempts are slow", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    let spentMs = 0;
    fixture.broker.hooks.send = async () => {
      await fixture.clock.sleep(2_000);
      spentMs += 2_000;
      throw refusal("LEADER_NOT_AVAILABLE", "retry");
    };
    await sink.deliver(new FakePositionedFile("a").next("bad", ["a1"]), NEVER);
    await fixture.clock.advance(100_000);
    assert.ok(spentMs >= 10_000 && spentMs <= 24_000, `${spentMs}`);
  });

  it("dead-letters a rejected line once, and counts it with the commit that skips it", async () => {
    const fixture = new Fixture();
    const deadLetters = new DeadLetters({ folder: "/dead", disk: new MemoryDisk(), bytesMax: 10_000 });
    const letters: string[] = [];
    const write = deadLetters.write.bind(deadLetters);
    deadLetters.write = (some) => {
      letters.push(...some.map(({ bytes }) => String(bytes)));
      return write(some);
    };
    const { sink } = await fixture.opened({ deps: { ...fixture.deps, deadLetters } });
    const file = new FakePositionedFile("a");
    const announced: number[] = [];
    Object.assign(file, { willReject: (from: number) => announced.push(from) });
    fixture.broker.hooks = {
      send: (_, lines) => lines.includes("huge") && failing(refusal("MESSAGE_TOO_LARGE", "too-large"))(),
      beforeCommit: () => assert.deepEqual([file.settledBytes, announced], [0, [4]]),
    };
    await sink.deliver(file.next("t", ["1", "2", "huge", "3", "4"]), NEVER);
    await sink.flush(NEVER);
    assert.deepEqual([fixture.broker.lines("t"), letters], [["1", "2", "3", "4"], ["huge"]]);
    assert.deepEqual([file.rejections.map(({ from }) => from), fixture.positionOf(file)], [[4], file.length]);
    file.assertComplete();
  });

  it("waits for a missing topic, and reports that", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    fixture.broker.hooks.describe = failing(refusal("UNKNOWN_TOPIC_OR_PARTITION", "wait"));
    const waiting = sink.deliver(new FakePositionedFile("a").next("t", ["a1"]), NEVER);
    await fixture.clock.advance(1_000);
    assert.equal(sink.topic("t").kind, "waiting");
    fixture.broker.hooks = {};
    await fixture.clock.advance(10_000);
    await waiting;
    assert.deepEqual([fixture.broker.lines("t"), sink.topic("t").kind], [["a1"], "ready"]);
  });

  it("stays within its memory share while a commit hangs, and releases everything on close", async () => {
    const fixture = new Fixture();
    const budget = new MemoryBudget(10_000);
    const { sink } = await fixture.opened({ budget });
    const file = new FakePositionedFile("a");
    const commit = Promise.withResolvers<void>();
    fixture.broker.hooks.beforeCommit = () => commit.promise;
    const shipping = (async () => {
      for (;;) await sink.deliver(file.next("t", ["x".repeat(99)]), NEVER);
    })();
    await fixture.clock.advance(1_000);
    assert.ok(budget.heldBytes > 1_000 && budget.heldBytes <= 2_100, `${budget.heldBytes}`);
    const closing = sink.close();
    commit.resolve();
    await Promise.all([closing, assert.rejects(shipping, { code: "ESINKCLOSED" })]);
    assert.deepEqual([budget.heldBytes, file.settledBytes], [0, 0]);
  });
});

describe("A TransactionSink with compression", () => {
  it("charges uncommitted lines at their compressed size", async () => {
    const fixture = new Fixture();
    const budget = new MemoryBudget(64 * 1024 * 1024);
    const kafka = new KafkaDestination(sinkOptions({ compression: "gzip" }), fixture.deps);
    const log = { ...fixture.broker.connect(), newBatch: kafka.newBatch.bind(kafka) };
    const { sink } = await fixture.opened({ budget, destination: log });
    let heldBytes = 0;
    fixture.broker.hooks.beforeCommit = () => {
      heldBytes = budget.heldBytes;
    };
    await sink.deliver(new FakePositionedFile("a").next("t", Array(100).fill("x".repeat(500))), NEVER);
    assert.ok(budget.heldBytes > 50_000);
    await sink.flush(NEVER);
    assert.ok(heldBytes > 1_024 && heldBytes < 5_000, `${heldBytes}`);
    assert.deepEqual([budget.heldBytes, fixture.broker.lines("t").length], [0, 100]);
  });
});

describe("BatchedSink.shareMemory()", () => {
  it("counts the lines of both sinks against one limit, and shares the spare memory", async () => {
    const fixture = new Fixture();
    const spares = { host: 0, sibling: 0 };
    const limit = (who: keyof typeof spares) => (bytes: number) => {
      spares[who] = bytes;
    };
    const destination = {
      ...fixture.broker.connect(),
      send: async () => undefined,
      buffers: { limitSpares: limit("host") },
    };
    const host = new BatchedSink({ destination, deps: fixture.deps });
    host.limitInFlight(8_000);
    const { budget, leave } = host.shareMemory({
      inFlightBytes: () => sink.inFlightBytes,
      limitSpares: limit("sibling"),
    });
    const { sink } = await fixture.opened({ budget, onClose: leave });
    await sink.deliver(new FakePositionedFile("a").next("t", ["a1"]), NEVER);
    assert.deepEqual([host.inFlightBytes, host.heldBytes, spares], [3, 8, { host: 4_000, sibling: 4_000 }]);
    await sink.close();
    assert.deepEqual([host.heldBytes, spares.host], [0, 8_000]);
  });
});
