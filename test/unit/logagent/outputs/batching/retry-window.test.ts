import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { DeliveryError, type DeliveryRemedy } from "../../../../../kafka/delivery-error.ts";
import {
  IN_FLIGHT_MAX,
  RetryWindow,
  type Step,
} from "../../../../../logagent/outputs/batching/retry-window.ts";
import { TEST_SEED } from "../../../../support/seed.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";
import { WindowSimulation } from "./window-simulation.ts";

const SEEDS = Number(process.env.SEND_WINDOW_SEEDS ?? 1_000);
const STEPS = 300;

describe("RetryWindow simulation", () => {
  it("never loses, reorders or duplicates lines, except in the documented cases [slow]", () => {
    let faults = 0;
    let strict = 0;
    for (let seed = TEST_SEED; seed < TEST_SEED + SEEDS; seed++) {
      const random = seededRandom(seed);
      const simulation = new WindowSimulation(random, {
        isIdempotent: seed % 5 !== 0,
        isOld: seed % 3 === 0,
      });
      try {
        for (let step = 0; step < STEPS; step++) simulation.step();
        simulation.finish();
        simulation.verify();
      } catch (error) {
        throw new Error(`Seed ${seed} (TEST_SEED=${seed} SEND_WINDOW_SEEDS=1)`, { cause: error });
      }
      faults += simulation.faults;
      if (!simulation.allowed.mayRepeat && !simulation.allowed.mayLoseSettled) strict += 1;
    }
    if (SEEDS < 100) return;
    assert.ok(faults > SEEDS * 10, `${faults} faults in ${SEEDS} lives`);
    assert.ok(strict > SEEDS / 5, `${strict} of ${SEEDS} lives had no excuse`);
  });
});

describe("RetryWindow", () => {
  const random = seededRandom(7);
  const fail = (remedy: DeliveryRemedy) => new DeliveryError("CODE", "failed", { remedy });

  function newWindow(batches: number, options = { isIdempotent: true }) {
    const window = new RetryWindow<string>(options);
    for (let i = 0; i < batches; i++) window.add(`b${i}`, 10);
    let nowMs = 0;
    const next = (partition = 0) => window.next({ nowMs, partition });
    const send = (partition = 0) => {
      const step = next(partition);
      assert.equal(step.kind, "send");
      return step as Extract<Step<string>, { kind: "send" }>;
    };
    const complete = (attempt: number, error?: DeliveryError) =>
      window.completed(attempt, error, { nowMs, random });
    const advance = () => {
      nowMs += 60_000;
    };
    if (options.isIdempotent) window.setProducer({ producerId: 4n, epoch: 0 });
    return { window, next, send, complete, advance };
  }

  it("next() requests a producer id first", () => {
    const window = new RetryWindow<string>({ isIdempotent: true });
    window.add("a", 1);
    assert.deepEqual(window.next({ nowMs: 0, partition: 0 }), { kind: "init-producer", isFresh: false });
  });

  it("next() sends the first batch alone, and up to five once it is acknowledged", () => {
    const { next, send, complete } = newWindow(10);
    const first = send();
    assert.deepEqual(first.producer, { producerId: 4n, epoch: 0, baseSequence: 0 });
    assert.equal(next().kind, "wait");
    assert.deepEqual(complete(first.attempt).settled, ["b0"]);
    const sent = Array.from({ length: IN_FLIGHT_MAX }, () => send());
    assert.deepEqual(
      sent.map(({ batch, producer: stamp }) => [batch, stamp?.baseSequence]),
      [1, 2, 3, 4, 5].map((i) => [`b${i}`, i * 10]),
    );
    assert.equal(next().kind, "wait");
    complete(sent[0]?.attempt ?? -1);
    assert.equal(send().batch, "b6");
  });

  it("next() sends one batch at a time, without a producer id, if idempotence is off", () => {
    const { next, send, complete } = newWindow(3, { isIdempotent: false });
    for (const batch of ["b0", "b1", "b2"]) {
      const sent = send();
      assert.deepEqual([sent.batch, sent.producer], [batch, undefined]);
      assert.equal(next().kind, "wait");
      complete(sent.attempt);
    }
  });

  it("completed() retries with the same sequence numbers once all responses have arrived", () => {
    const { next, send, complete, advance } = newWindow(5);
    complete(send().attempt);
    const [a, b, c] = [send(), send(), send()];
    assert.deepEqual(complete(b.attempt, fail("retry")), { settled: [], failure: undefined });
    assert.equal(next().kind, "wait", "nothing new while others are on their way");
    assert.deepEqual(complete(a.attempt).settled, ["b1"]);
    const { settled, failure } = complete(c.attempt);
    assert.deepEqual([settled, failure?.code], [[], "CODE"]);
    const wait = next();
    assert.ok(wait.kind === "wait" && wait.untilMs !== undefined, "after a back-off");
    advance();
    const again = send();
    assert.deepEqual([again.batch, again.producer], ["b2", b.producer]);
    assert.equal(next().kind, "wait", "alone until it is taken");
    complete(again.attempt);
    const after = send();
    assert.deepEqual([after.batch, after.producer], ["b3", c.producer]);
  });

  it("completed() bumps the epoch after a sequence error, and gets a new producer id when fenced", () => {
    const { window, next, send, complete, advance } = newWindow(4);
    complete(send().attempt);
    complete(send().attempt, fail("next-epoch"));
    advance();
    const second = send();
    assert.deepEqual([second.batch, second.producer], ["b1", { producerId: 4n, epoch: 1, baseSequence: 0 }]);
    complete(second.attempt, fail("new-producer"));
    advance();
    assert.deepEqual(next(), { kind: "init-producer", isFresh: true });
    window.setProducer({ producerId: 9n, epoch: 0 });
    assert.deepEqual(send().producer, { producerId: 9n, epoch: 0, baseSequence: 0 });
  });

  it("gets a new producer id when the epoch is exhausted", () => {
    const window = new RetryWindow<string>({ isIdempotent: true });
    window.add("a", 1);
    window.setProducer({ producerId: 1n, epoch: 0x7fff });
    const step = window.next({ nowMs: 0, partition: 0 });
    assert.ok(step.kind === "send");
    window.completed(step.attempt, fail("next-epoch"), { nowMs: 0, random });
    assert.deepEqual(window.next({ nowMs: 60_000, partition: 0 }), { kind: "init-producer", isFresh: true });
  });

  it("replace() keeps the sequence numbers, and bumps the epoch if lines were dropped", () => {
    const { window, next, send, complete, advance } = newWindow(3);
    complete(send().attempt);
    const [large, behind] = [send(), send()];
    complete(large.attempt, fail("too-large"));
    complete(behind.attempt, fail("next-epoch"));
    assert.deepEqual([next().kind, window.size], ["fix", 2]);
    window.replace("b1", [
      { batch: "left", lines: 4 },
      { batch: "right", lines: 6 },
    ]);
    const left = send();
    assert.deepEqual([left.batch, left.producer?.epoch, left.producer?.baseSequence], ["left", 0, 10]);
    complete(left.attempt);
    const [right, again] = [send(), send()];
    assert.deepEqual([right.batch, right.producer?.baseSequence], ["right", 14]);
    assert.deepEqual(again.producer, behind.producer);
    complete(right.attempt, fail("too-large"));
    complete(again.attempt, fail("next-epoch"));
    assert.equal(next().kind, "fix");
    window.replace("right", []);
    advance();
    const next1 = send();
    assert.deepEqual([next1.batch, next1.producer], ["b2", { producerId: 4n, epoch: 1, baseSequence: 0 }]);
  });

  it("next() gets a new producer id when the partition changes", () => {
    const { next, send, complete } = newWindow(2);
    complete(send(5).attempt);
    assert.deepEqual(next(1), { kind: "init-producer", isFresh: true });
  });

  it("sequence numbers wrap around after 2^31 - 1", () => {
    const window = new RetryWindow<string>({ isIdempotent: true });
    window.setProducer({ producerId: 1n, epoch: 0 });
    const sequences: number[] = [];
    for (let i = 0; i < 5; i++) {
      window.add("x", 2 ** 29 + 1);
      const step = window.next({ nowMs: 0, partition: 0 });
      assert.ok(step.kind === "send");
      sequences.push(step.producer?.baseSequence ?? -1);
      window.completed(step.attempt, undefined, { nowMs: 0, random });
    }
    assert.deepEqual(sequences, [0, 2 ** 29 + 1, 2 ** 30 + 2, 3 * 2 ** 29 + 3, 4]);
  });
});
