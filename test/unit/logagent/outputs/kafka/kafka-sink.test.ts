import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { systemRandom } from "../../../../../base/random.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { temporaryFolder, until } from "../../../../support/process.ts";
import { partitionFor } from "../batching/partition-for.ts";
import { RecordedFile } from "../recorded-file.ts";
import type { Outcome, ProduceCall } from "./fake-cluster.ts";
import { SinkFixture, within } from "./sink-fixture.ts";

const COORDINATOR_NOT_AVAILABLE = 15;
const CLUSTER_AUTHORIZATION_FAILED = 31;

/** A script that applies this outcome to the first batch that contains line `number`. */
function once(number: number, outcome: Outcome): (call: ProduceCall) => Outcome {
  let isOver = false;
  return ({ lines }) => {
    if (isOver || !lines.some((line) => line.startsWith(`${number} `))) return undefined;
    isOver = true;
    return outcome;
  };
}

describe("Kafka sink, idempotent producer", () => {
  it("assigns sequence numbers, sending the first batch alone and then up to five in flight", async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    cluster.script = async () => {
      if (cluster.calls.length === 1) assert.equal(cluster.requests.length, 1);
      // Hold the second response until five requests are in flight.
      if (cluster.calls.length === 2) await until(() => cluster.requests.length === 6);
      return undefined;
    };
    await fixture.deliver(30);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.equal(Math.max(...cluster.requests.map(({ pending }) => pending)), 5);
    assert.deepEqual(
      fixture.stamps(),
      Array.from({ length: 15 }, (_, i) => `1/0/${i * 2}`),
    );
  });

  for (const lost of ["request", "answer"] as const) {
    it(`retries with the same sequence numbers when the ${lost} is lost with its connection`, async () => {
      await using fixture = await SinkFixture.start();
      fixture.cluster.script = once(8, { lost });
      await fixture.deliver(30);
      await fixture.flush();
      fixture.assertExactlyOnce();
      assert.equal(fixture.arrivals().filter((stamp) => stamp === "1/0/8").length, 2);
      assert.deepEqual([...new Set(fixture.codes)].length, 1);
    });
  }

  it("closes an unresponsive connection, and retries with the same sequence numbers", async () => {
    await using fixture = await SinkFixture.start({ requestTimeoutMs: 400 });
    fixture.cluster.script = once(8, { lost: "silently" });
    await fixture.deliver(30);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.ok(fixture.codes.includes("ETIMEDOUT"));
    assert.equal(fixture.arrivals().filter((stamp) => stamp === "1/0/8").length, 2);
  });

  for (const code of [7, 20]) {
    it(`retries a batch that was appended but not acknowledged (code ${code})`, async () => {
      await using fixture = await SinkFixture.start();
      fixture.cluster.script = once(8, { code, appended: true });
      await fixture.deliver(30);
      await fixture.flush();
      fixture.assertExactlyOnce();
    });
  }

  it("treats DUPLICATE_SEQUENCE_NUMBER as success", async () => {
    await using fixture = await SinkFixture.start();
    fixture.cluster.script = once(8, { code: 46, appended: true });
    await fixture.deliver(30);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.deepEqual(fixture.codes, []);
    assert.equal(fixture.cluster.calls.length, 15);
  });

  it("bumps the epoch on OUT_OF_ORDER_SEQUENCE_NUMBER after the broker lost acknowledged batches", async () => {
    await using fixture = await SinkFixture.start();
    await fixture.deliver(10);
    await fixture.flush();
    fixture.cluster.setLog("t", 0, fixture.cluster.log("t").prefix(3));
    await fixture.deliver(10);
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual(fixture.cluster.log("t").lines, [
      ...fixture.sent.slice(0, 6),
      ...fixture.sent.slice(10),
    ]);
    assert.deepEqual(fixture.codes, ["OUT_OF_ORDER_SEQUENCE_NUMBER"]);
    assert.deepEqual(fixture.stamps().slice(3), ["1/1/0", "1/1/2", "1/1/4", "1/1/6", "1/1/8"]);
  });

  it("bumps the epoch on UNKNOWN_PRODUCER_ID", async () => {
    await using fixture = await SinkFixture.start();
    fixture.cluster.script = once(8, { code: 59 });
    await fixture.deliver(20);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.deepEqual(fixture.stamps().slice(3, 6), ["1/0/6", "1/1/0", "1/1/2"]);
  });

  for (const [name, code] of [
    ["INVALID_PRODUCER_EPOCH", 47],
    ["PRODUCER_FENCED", 90],
  ] as const) {
    it(`gets a new producer id on ${name}, for that partition only`, async () => {
      await using fixture = await SinkFixture.start();
      fixture.cluster.createTopic("other");
      const other = new RecordedFile("other");
      await fixture.sink.deliver(other.next("other", ["a"]), { signal: within(10_000) });
      fixture.cluster.script = once(8, { code });
      await fixture.deliver(20);
      await fixture.flush();
      await fixture.sink.deliver(other.next("other", ["b"]), { signal: within(10_000) });
      await fixture.flush();
      fixture.assertExactlyOnce();
      assert.deepEqual(fixture.stamps().slice(3, 6), ["1/0/6", "2/0/0", "2/0/2"]);
      assert.ok(fixture.codes.includes(name));
      const stamps = fixture.cluster.log("other").stamps.map(({ producerId }) => producerId);
      assert.deepEqual(stamps, [1001n, 1001n]);
    });
  }

  it("follows a leader change", async () => {
    await using fixture = await SinkFixture.start({}, { nodes: 2 });
    fixture.cluster.script = ({ lines }) => {
      if (lines[0]?.startsWith("8 ")) fixture.cluster.lead("t", 0, 1);
      return undefined;
    };
    await fixture.deliver(40);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.ok(fixture.codes.includes("NOT_LEADER_OR_FOLLOWER"));
    assert.equal(fixture.cluster.calls.at(-1)?.node, 1);
  });

  it("sends one request at a time, without sequence numbers, if idempotence is off", async () => {
    await using fixture = await SinkFixture.start({ idempotent: false });
    fixture.cluster.script = once(8, { lost: "request" });
    await fixture.deliver(20);
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.deepEqual([...new Set(fixture.arrivals())], ["none/-1/-1"]);
    assert.equal(Math.max(...fixture.cluster.requests.map(({ pending }) => pending)), 1);
  });

  it("waits and reports the reason while it cannot get a producer id", async () => {
    await using fixture = await SinkFixture.start();
    fixture.cluster.initProducerCode = CLUSTER_AUTHORIZATION_FAILED;
    await fixture.deliver(4);
    await fixture.reason(/^Cannot get a producer ID from .*sink\.idempotent.*CLUSTER_AUTHORIZATION_FAILED/);
    assert.equal(fixture.file.settledLines, 0);
    fixture.cluster.initProducerCode = 0;
    await fixture.flush();
    fixture.assertExactlyOnce();
  });

  it("distinguishes brokers that all return an error from unreachable brokers", async () => {
    await using fixture = await SinkFixture.start({}, { nodes: 2 });
    fixture.cluster.initProducerCode = COORDINATOR_NOT_AVAILABLE;
    await fixture.deliver(4);
    await fixture.reason(
      /^The request failed on every Kafka broker of 127.*: Cannot get a producer ID from .*COORDINATOR_NOT_AVAILABLE/,
    );
    fixture.cluster.initProducerCode = 0;
    await fixture.flush();
    fixture.assertExactlyOnce();
  });

  it("accepts a non-retriable error from the first broker that responds", async () => {
    // The retry goes to the other broker, and full jitter can make it immediate. This draw gives the longest backoff.
    const random = { ...systemRandom, next: () => 0.999 };
    await using fixture = await SinkFixture.start({}, { nodes: 2, deps: { random } });
    fixture.cluster.initProducerCode = CLUSTER_AUTHORIZATION_FAILED;
    await fixture.deliver(4);
    await fixture.reason(/^Cannot get a producer ID/);
    assert.equal(fixture.cluster.initProducerNodes.size, 1);
  });
});

describe("Kafka sink, topic configs", () => {
  it("reads the limits of many topics in one request, and tolerates unauthorized ones", async () => {
    await using fixture = await SinkFixture.start();
    const { cluster, sink } = fixture;
    const topics = Array.from({ length: 50 }, (_, i) => `topic-${i}`);
    for (const topic of topics) cluster.createTopic(topic);
    cluster.unreadableConfigs.add("topic-7");
    const line = "x".repeat(120);
    await Promise.all(
      topics.map((topic) =>
        sink.deliver(new RecordedFile(topic).next(topic, [line, line, line]), { signal: within(20_000) }),
      ),
    );
    await fixture.flush();
    assert.deepEqual(cluster.configRequests, [topics]);
    const batches = (topic: string) => cluster.calls.filter((call) => call.topic === topic).length;
    // Batches respect the topic's limit if it is readable, and the broker default otherwise.
    assert.equal(batches("topic-6"), 2);
    assert.equal(batches("topic-7"), 1);
  });
});

describe("Kafka sink, topics that change", () => {
  /** A clock that can jump forward. Sleeps use real time. */
  function aheadClock() {
    let aheadMs = 0;
    return {
      clock: { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + aheadMs },
      advance: (ms: number) => {
        aheadMs += ms;
      },
    };
  }

  it("drains a path's old partition before its lines go to a new one", async () => {
    const { clock, advance } = aheadClock();
    await using fixture = await SinkFixture.start({ requestTimeoutMs: 10 ** 9 }, { deps: { clock } });
    const { cluster } = fixture;
    const partition = partitionFor(fixture.file, undefined, 8);
    assert.notEqual(partition, 0);
    const held = Promise.withResolvers<void>();
    cluster.script = async (call) => {
      if (call.lines[0]?.startsWith("4 ")) await held.promise;
      return undefined;
    };
    await fixture.deliver(10);
    cluster.addPartitions("t", 7);
    advance(10 * 60_000);
    // The next delivery refreshes the metadata, and a later one has to wait.
    let waiting: Promise<void> | undefined;
    for (let i = 0; i < 500 && waiting === undefined; i++) {
      const delivered = fixture.deliver(1);
      // A delivery that is not taken in this interval counts as waiting.
      const isTaken = await Promise.race([delivered.then(() => true), systemClock.sleep(50)]);
      if (isTaken !== true) waiting = delivered;
      await systemClock.sleep(2);
    }
    assert.ok(waiting !== undefined, "a delivery waits");
    const taken = fixture.sent.length - 1;
    assert.ok(cluster.calls.every((call) => call.partition === 0));
    assert.ok(cluster.log("t", 0).lines.length < taken);
    held.resolve();
    await waiting;
    await fixture.deliver(6);
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual(cluster.log("t", 0).lines, fixture.sent.slice(0, taken));
    assert.deepEqual(cluster.log("t", partition).lines, fixture.sent.slice(taken));
    const first = cluster.calls.findIndex((call) => call.partition === partition);
    assert.ok(cluster.calls.slice(first).every((call) => call.partition === partition));
  });

  it("partitions by key, or by path for lines without one, and settles every byte", async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    cluster.createTopic("t", 8);
    const expected = new Map<number, string[]>();
    const users = ["ann", "bob", undefined, "日本"];
    for (let round = 0; round < 30; round += 1) {
      const keys = Array.from({ length: 7 }, (_, i) => users[(round * i) % users.length]);
      const lines = keys.map((key, i) => `${round}-${i} ${key}`);
      const delivery = fixture.file.next("t", lines);
      const spans = {
        ...delivery.spans,
        keys: keys.map((key) => (key === undefined ? key : Buffer.from(key))),
      };
      await fixture.sink.deliver({ ...delivery, spans }, { signal: within(20_000) });
      for (const [i, key] of keys.entries()) {
        const partition = partitionFor(fixture.file, key === undefined ? key : Buffer.from(key), 8);
        expected.set(partition, [...(expected.get(partition) ?? []), lines[i] ?? ""]);
      }
    }
    await fixture.flush();
    fixture.file.assertComplete();
    assert.equal(fixture.sink.inFlightBytes, 0);
    assert.ok(expected.size > 2, "the keys go to different partitions");
    for (const [partition, lines] of expected) assert.deepEqual(cluster.log("t", partition).lines, lines);
  });

  it("continues in a topic that was deleted and recreated with fewer partitions", async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    cluster.createTopic("t", 8);
    const old = partitionFor(fixture.file, undefined, 8);
    assert.ok(old > 0);
    await fixture.deliver(6);
    await fixture.flush();
    assert.deepEqual(cluster.log("t", old).lines, fixture.sent);
    cluster.deleteTopic("t");
    await fixture.deliver(10);
    await fixture.reason(/UNKNOWN_TOPIC_OR_PARTITION|does not exist/);
    cluster.createTopic("t", 1);
    await fixture.flush();
    await fixture.deliver(2);
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual(cluster.log("t").lines, fixture.sent.slice(6));
    assert.equal(fixture.stamps()[0], "2/0/0", "under an id that no other queue uses there");
  });

  it("keeps the order when a topic is deleted and recreated with batches in flight", async () => {
    await using fixture = await SinkFixture.start();
    const { cluster } = fixture;
    let old: readonly string[] = [];
    cluster.script = ({ lines }) => {
      if (lines[0]?.startsWith("8 ")) {
        old = cluster.log("t").lines;
        cluster.deleteTopic("t");
      }
      return lines[0]?.startsWith("8 ") ? { code: 3 } : undefined;
    };
    await fixture.deliver(30);
    await fixture.reason(/UNKNOWN_TOPIC_OR_PARTITION|does not exist/);
    cluster.script = () => undefined;
    cluster.createTopic("t");
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual([...old, ...cluster.log("t").lines], fixture.sent);
  });
});

describe("Kafka sink, rejected lines", () => {
  const isHuge = ({ lines }: ProduceCall) => lines.some((line) => line.endsWith("HUGE"));

  it("splits batches down to the oversized line, dead-letters it, and continues in order", async () => {
    const folder = temporaryFolder("dead-letters");
    const { log, lines: logged } = recordedLog();
    const dead = { deadLetterFolder: folder };
    await using fixture = await SinkFixture.start(dead, { deps: { logger: log } });
    fixture.cluster.maxMessageBytes = 4_000;
    fixture.cluster.script = (call) => (isHuge(call) ? { code: 10 } : undefined);
    await fixture.deliver(25);
    await fixture.deliver(1, "HUGE");
    await fixture.deliver(50);
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual(fixture.cluster.log("t").lines, fixture.sent.toSpliced(25, 1));
    const [letter, ...others] = readFileSync(path.join(folder, "t.jsonl"), "utf8").trim().split("\n");
    assert.deepEqual(others, []);
    const { pos, end, code, reason, bytes, path: from } = JSON.parse(letter ?? "");
    const [rejection] = fixture.file.rejections;
    assert.deepEqual([pos, end, from], [rejection?.from, rejection?.to, fixture.file.path]);
    assert.deepEqual([code, rejection?.reason], ["MESSAGE_TOO_LARGE", reason]);
    assert.equal(Buffer.from(bytes, "base64").toString(), "25 HUGE");
    assert.equal(logged.filter(({ msg }) => msg === "Lines were rejected permanently").length, 1);
    rmSync(folder, { recursive: true });
  });

  it("waits while the dead-letter file is full, blocks no other topic, and resumes when it is removed", async () => {
    const folder = temporaryFolder("dead-letters");
    await using fixture = await SinkFixture.start({ deadLetterFolder: folder, maxDeadLetterBytes: 500 });
    fixture.cluster.createTopic("fine");
    fixture.cluster.script = (call) => (isHuge(call) ? { code: 10 } : undefined);
    await fixture.deliver(4);
    await fixture.deliver(1, "HUGE");
    await fixture.deliver(1, "HUGE");
    await fixture.deliver(4);
    await fixture.reason(
      /^Cannot write a dead letter of \d+ bytes: .*t\.jsonl has \d+ bytes, and the limit is 500/,
    );
    const fine = new RecordedFile("fine");
    await fixture.sink.deliver(fine.next("fine", ["a"]), { signal: within(10_000) });
    await until(() => fine.settledLines === 1);
    assert.deepEqual([fixture.file.rejections.length, fixture.file.settledLines], [1, 5]);
    rmSync(path.join(folder, "t.jsonl"));
    await fixture.flush();
    fixture.file.assertComplete();
    assert.deepEqual(fixture.cluster.log("t").lines, fixture.sent.toSpliced(4, 2));
    rmSync(folder, { recursive: true });
  });
});

describe("Kafka sink, throttling and authentication", () => {
  it("honours a broker's throttle time", async () => {
    const sleeps: number[] = [];
    let aheadMs = 0;
    // Long sleeps return immediately.
    const clock = {
      ...systemClock,
      monotonicMs: () => systemClock.monotonicMs() + aheadMs,
      sleep: async (ms: number, options?: { readonly signal?: AbortSignal | undefined }) => {
        if (ms < 20_000) return await systemClock.sleep(ms, options);
        sleeps.push(ms);
        aheadMs += ms;
      },
    };
    await using fixture = await SinkFixture.start({}, { deps: { clock } });
    fixture.cluster.throttleMs = 60_000;
    await fixture.deliver(2);
    await fixture.flush();
    assert.deepEqual(sleeps, []);
    fixture.cluster.throttleMs = 0;
    await fixture.deliver(2);
    await fixture.flush();
    assert.equal(sleeps.length, 1);
    assert.ok((sleeps[0] ?? 0) > 50_000 && (sleeps[0] ?? 0) <= 60_000, `slept ${sleeps[0]} ms`);
    await fixture.deliver(2);
    await fixture.flush();
    assert.equal(sleeps.length, 1);
    fixture.assertExactlyOnce();
    assert.deepEqual(fixture.codes, []);
  });

  it("reports a failed login, loses nothing, and resumes once it succeeds", async () => {
    const { log, lines } = recordedLog();
    const sasl = { mechanism: "plain", username: "agent", password: "secret" } as const;
    await using fixture = await SinkFixture.start({ sasl }, { deps: { logger: log } });
    fixture.cluster.password = "another";
    const delivered = fixture.deliver(10);
    await fixture.reason(/Cannot connect to Kafka broker .*: .*[Aa]uthentication failed/);
    await until(() => fixture.codes.length >= 3);
    assert.deepEqual([...new Set(fixture.codes)], ["SASL_AUTHENTICATION_FAILED"]);
    assert.equal(lines.filter(({ level }) => level === "error").length, 1, "logged once, not each time");
    fixture.cluster.password = "secret";
    await delivered;
    await fixture.flush();
    fixture.assertExactlyOnce();
    assert.equal(lines.filter(({ msg }) => msg === "delivery to a topic resumed").length, 1);
  });
});

describe("Kafka sink, close()", () => {
  it("returns promptly at any point, with batches in flight, queued or being compressed [slow]", async () => {
    for (let turns = 0; turns < 40; turns++) {
      await using fixture = await SinkFixture.start({ compression: turns % 2 === 0 ? "zstd" : "none" });
      fixture.cluster.script = async () => {
        // A slow broker.
        await systemClock.sleep(1);
        return undefined;
      };
      await fixture.deliver(40);
      for (let turn = 0; turn < turns; turn++) await new Promise((resolve) => setImmediate(resolve));
      await fixture.sink.close();
      const settled = fixture.file.settledLines;
      // Shows that nothing happens after close().
      await systemClock.sleep(5);
      assert.equal(fixture.file.settledLines, settled, "nothing is settled any more");
    }
  });
});
