import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { DeliveryError } from "../../../../kafka/delivery-error.ts";
import { LARGE_CHUNK_BYTES } from "../../../../logagent/inputs/shared/chunk-pool.ts";
import { BatchedSink } from "../../../../logagent/outputs/batching/batched-sink.ts";
import type { Batch, Destination } from "../../../../logagent/outputs/batching/destination.ts";
import { LineBatch, newlineBytes } from "../../../../logagent/outputs/batching/line-batch.ts";
import type { Delivery, ShippedFile } from "../../../../logagent/outputs/output.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { until } from "../../../support/process.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { SourceFixture } from "../../../support/source-fixture.ts";

const { signal } = new AbortController();
const MIB = 1024 * 1024;
/** Anything that takes longer counts as a hang. */
const HANGS_MS = 60_000;
const EACH_TURN = { timeoutMs: HANGS_MS, intervalMs: 0 };

suite("reading is fair by bytes", () => {
  test("fifty slowly growing files wait for at most two chunks of a huge backlog [slow]", async () => {
    // The pool holds one large chunk, so all files compete for it.
    await using fixture = await SourceFixture.open({ chunkPoolBytes: LARGE_CHUNK_BYTES });
    const small = Array.from({ length: 50 }, (_, i) => fixture.path(`small-${i}.log`));
    for (const path of small) writeFileSync(path, "");
    writeFileSync(fixture.path("huge.log"), `${"x".repeat(4_095)}\n`.repeat((48 * MIB) / 4_096));
    const order: string[] = [];
    const deliver = fixture.sink.deliver.bind(fixture.sink);
    fixture.sink.deliver = (delivery, options) => {
      order.push(delivery.topic);
      return deliver(delivery, options);
    };
    const quiet = fixture.start({ path: fixture.path("small-*.log"), topic: "calm" });
    await fixture.step(quiet);
    const busy = fixture.start({ path: fixture.path("huge.log"), topic: "busy" });
    await busy.source.poll();
    for (let round = 0; round < 8; round++) {
      for (const path of small) appendFileSync(path, `round ${round}\n`);
      fixture.clock.advance(250);
      const before = order.length;
      await quiet.source.poll();
      const linesOfRound = () => order.slice(before).filter((topic) => topic === "calm").length;
      await until(() => linesOfRound() === small.length, "each small file has its line delivered", EACH_TURN);
      const turnsOfHuge = order
        .slice(before, order.lastIndexOf("calm"))
        .filter((topic) => topic === "busy").length;
      assert.ok(turnsOfHuge <= 2, `${turnsOfHuge} chunks of the huge file came first`);
    }
    assert.ok(order.filter((topic) => topic === "busy").length < 40, "the huge file was read all the while");
    await busy.source.idle();
    assert.equal(fixture.sink.lines("busy").length, (48 * MIB) / 4_096);
    assert.deepEqual(fixture.sink.lines("calm").length, 8 * small.length);
    await fixture.stop(quiet);
    await fixture.stop(busy);
  });
});

suite("a sink is shared fairly", () => {
  test("a topic that responds twenty times more slowly does not block another [slow]", async () => {
    const fixture = new SinkFixture();
    const slow = fixture.destination.holdBack("wait");
    const slowPump = fixture.pump("wait", 1_000);
    await until(
      () => fixture.destination.sends("wait") > 0,
      "the slow topic has what it may have",
      EACH_TURN,
    );
    let slowResponses = 0;
    fixture.destination.onSent = (topic) => {
      if (topic !== "fast" || fixture.destination.sends("fast") % 20 !== 0) return;
      slowResponses += 1;
      slow.respondOnce();
    };
    await fixture.pump("fast", 400);
    await until(() => fixture.acked("fast") === 400, "all of the fast topic is acknowledged", EACH_TURN);
    assert.ok(slowResponses <= fixture.destination.sends("fast") / 20, `${slowResponses} answers`);
    assert.ok(fixture.acked("wait") < 1_000, "the slow topic has not been waited for");
    slow.respondToAll();
    await slowPump;
    await fixture.sink.flush({ signal });
    assert.equal(fixture.acked("wait"), 1_000);
    await fixture.sink.close();
  });

  test("a permanently rejected line costs its own partition a few requests, and other topics none", async () => {
    const fixture = new SinkFixture();
    fixture.destination.poison = "poison";
    const lines = Array.from({ length: 1_000 }, (_, i) => (i === 617 ? "poison" : `line ${i}`));
    await fixture.deliver("poisoned", lines);
    await fixture.deliver("other", lines.slice(0, 100));
    await fixture.sink.flush({ signal });
    assert.equal(fixture.acked("poisoned"), lines.length - 1);
    assert.equal(fixture.rejected, 1);
    assert.equal(fixture.acked("other"), 100);
    assert.equal(fixture.destination.sends("other"), 1);
    const most = 2 * Math.ceil(Math.log2(lines.length)) + 1;
    assert.ok(
      fixture.destination.sends("poisoned") <= most,
      `${fixture.destination.sends("poisoned")} of ${most} requests`,
    );
    await fixture.sink.close();
  });
});

/** A destination that responds immediately, except for topics that are held back and for poison lines. */
class CountingDestination implements Destination {
  poison: string | undefined;
  onSent: (topic: string) => void = () => undefined;
  readonly #sends = new Map<string, number>();
  readonly #held = new Map<string, (() => void)[]>();

  sends(topic: string): number {
    return this.#sends.get(topic) ?? 0;
  }

  holdBack(topic: string) {
    const waiting: (() => void)[] = [];
    this.#held.set(topic, waiting);
    return {
      respondOnce: () => waiting.shift()?.(),
      respondToAll: () => {
        this.#held.delete(topic);
        for (const respond of waiting.splice(0)) respond();
      },
    };
  }

  async describe(name: string) {
    return { name, partitions: 1, batchBytesMax: MIB, warnings: [] };
  }

  newBatch(): LineBatch {
    return new LineBatch(MIB);
  }

  lineOverheadBytes(): number {
    return newlineBytes();
  }

  async send({ topic }: { readonly topic: string }, batch: Batch): Promise<void> {
    assert.ok(batch instanceof LineBatch);
    this.#sends.set(topic, this.sends(topic) + 1);
    this.onSent(topic);
    if (this.poison !== undefined && batch.bytes.includes(this.poison)) {
      throw new DeliveryError("MESSAGE_TOO_LARGE", "a line is poisoned", { remedy: "too-large" });
    }
    const held = this.#held.get(topic);
    if (held !== undefined) await new Promise<void>((resolve) => held.push(resolve));
  }

  async close(): Promise<void> {
    // Nothing to close.
  }
}

/** The real sink over a {@link CountingDestination}. */
class SinkFixture {
  readonly destination = new CountingDestination();
  readonly sink = new BatchedSink({
    destination: this.destination,
    deps: { clock: systemClock, random: seededRandom(1), logger: recordedLog().log },
    maxInFlightBytes: 4 * MIB,
  });
  rejected = 0;
  readonly #acked = new Map<string, number>();

  acked(topic: string): number {
    return this.#acked.get(topic) ?? 0;
  }

  /** Delivers `count` lines of 64 KiB, as fast as the sink accepts them. */
  async pump(topic: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.deliver(topic, ["x".repeat(64 * 1024)]);
  }

  deliver(topic: string, lines: readonly string[]): Promise<void> {
    const bytes = Buffer.from(lines.map((line) => `${line}\n`).join(""));
    const starts = new Uint32Array(lines.length);
    const ends = new Uint32Array(lines.length);
    let at = 0;
    for (const [i, line] of lines.entries()) {
      starts[i] = at;
      ends[i] = at + line.length;
      at += line.length + 1;
    }
    const spans = { bytes, base: 0, from: 0, to: bytes.length, count: lines.length, starts, ends };
    const delivery: Delivery = { topic, file: this.#file(topic), spans, readAtMs: 0, headers: false };
    return this.sink.deliver(delivery, { signal });
  }

  #file(topic: string): ShippedFile {
    return {
      id: topic,
      ip: "10.0.0.1",
      path: `/var/log/${topic}`,
      acked: (_from, _to, lines) => void this.#acked.set(topic, this.acked(topic) + lines),
      rejected: (_from, _to, lines) => {
        this.rejected += lines;
      },
    };
  }
}
