import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Sink } from "../../../../logagent/outputs/output.ts";
import { until } from "../../../support/process.ts";
import { RecordedFile } from "./recorded-file.ts";

/** A line as stored at the destination. */
interface ArrivedLine {
  readonly value: Buffer;
  /** `<file id>:<offset>`, if the destination stores headers. */
  readonly pos?: string;
  /** Lines in different partitions are not ordered. */
  readonly partition?: number;
}

/** A destination against which a sink implementation runs the contract tests. */
export interface ContractFixture extends AsyncDisposable {
  /** The problem reported for a missing topic until `createTopic`. Undefined if topics cannot be missing. */
  readonly missingReason?: RegExp;
  /** The expected outcome for a line of `bytes` bytes: it arrives, or is rejected with a matching reason. */
  readonly oversized: { readonly bytes: number; readonly outcome: "arrives" | RegExp };
  /** Creates a topic and returns its name. */
  newTopic(options?: { readonly partitions?: number }): Promise<string>;
  /** The name of a topic that does not exist. */
  unusedTopic(): string;
  createTopic(topic: string): Promise<void>;
  open(options?: { readonly maxInFlightBytes?: number }): Sink;
  /** All lines of a topic, in order within each partition. */
  arrived(topic: string): Promise<readonly ArrivedLine[]>;
  /** Makes the destination unavailable, so that nothing becomes durable until `restore()`. */
  disrupt(): Promise<void>;
  restore(): Promise<void>;
  /** The number of round trips so far (requests or syncs), if they can be counted. */
  roundTrips?(): number;
}

const never = new AbortController().signal;
const within = (ms: number) => AbortSignal.timeout(ms);

/** Tests a sink against the contract in logagent/outputs/output.ts. */
export function sinkContract(name: string, newFixture: () => Promise<ContractFixture>): void {
  describe(name, () => {
    let fixture: ContractFixture;
    before(async () => {
      fixture = await newFixture();
    });
    after(() => fixture[Symbol.asyncDispose]());

    it("deliver() keeps the order of each file and acknowledges each byte once", async () => {
      const topic = await fixture.newTopic({ partitions: 3 });
      await using sink = fixture.open();
      const files = [0, 1, 2, 3, 4].map((i) => new RecordedFile(`order-${topic}-${i}`));
      const sent = new Map<RecordedFile, string[]>(files.map((file) => [file, []]));
      for (let round = 0; round < 40; round++) {
        const file = files[(round * 7) % files.length] as RecordedFile;
        const lines = Array.from(
          { length: 1 + ((round * 13) % 50) },
          (_, i) => `${file.id} ${round} ${i} ${"x".repeat(i * 3)}`,
        );
        sent.get(file)?.push(...lines);
        await sink.deliver(file.next(topic, lines), { signal: within(30_000) });
      }
      await sink.flush({ signal: within(30_000) });
      const arrived = await fixture.arrived(topic);
      for (const file of files) {
        file.assertComplete();
        assert.equal(file.settledLines, sent.get(file)?.length);
        const own = arrived.filter(({ value }) => value.toString().startsWith(`${file.id} `));
        assert.deepEqual(
          own.map(({ value }) => value.toString()),
          sent.get(file),
        );
        assert.equal(new Set(own.map(({ partition }) => partition)).size, 1, "a file stays in one partition");
      }
    });

    it("deliver() preserves every byte", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const file = new RecordedFile(`bytes-${topic}`);
      const lines = [
        Buffer.from(""),
        Buffer.from("\0\0a\0"),
        Buffer.from([0xff, 0xfe, 0xc3, 0x28, 0x80]),
        Buffer.from(Array.from({ length: 256 }, (_, i) => i).filter((byte) => byte !== 10)),
        Buffer.from("ends with a carriage return\r"),
        Buffer.from(""),
        Buffer.from("grüße 日志 🪵"),
        Buffer.alloc(100_000, "long "),
        Buffer.alloc(63, 1),
        Buffer.alloc(64, 2),
      ];
      await sink.deliver(file.next(topic, lines), { signal: within(30_000) });
      await sink.flush({ signal: within(30_000) });
      const arrived = await fixture.arrived(topic);
      assert.deepEqual(
        arrived.map(({ value }) => value.toString("latin1")),
        lines.map((line) => line.toString("latin1")),
      );
      let offset = 0;
      for (const [i, line] of lines.entries()) {
        const pos = arrived[i]?.pos;
        if (pos !== undefined) assert.equal(pos, `${file.id}:${offset}`);
        offset += line.length + 1;
      }
      file.assertComplete();
    });

    it("deliver() has copied the bytes when it resolves", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const file = new RecordedFile(`taken-${topic}`);
      const delivery = file.next(topic, ["before", "the chunk", "is read over"]);
      await sink.deliver(delivery, { signal: within(30_000) });
      delivery.spans.bytes.fill("#");
      await sink.flush({ signal: within(30_000) });
      const arrived = await fixture.arrived(topic);
      assert.deepEqual(
        arrived.map(({ value }) => value.toString()),
        ["before", "the chunk", "is read over"],
      );
    });

    it("flush() settles everything accepted earlier, and returns immediately if nothing is pending", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      await sink.flush({ signal: within(1_000) });
      const file = new RecordedFile(`flush-${topic}`);
      const delivery = file.next(topic, ["a", "bc"]);
      await sink.deliver(delivery, { signal: within(30_000) });
      assert.ok(sink.inFlightBytes === 5 || sink.inFlightBytes === 0);
      await sink.flush({ signal: within(30_000) });
      assert.equal(sink.inFlightBytes, 0);
      assert.deepEqual(file.settled, [{ from: 0, to: 5, lines: 2 }]);
      assert.equal(sink.topic(topic).kind, "ready");
      assert.equal(sink.topic("never used").kind, "unknown");
    });

    it("deliver() acknowledges a byte range without lines", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const file = new RecordedFile(`empty-${topic}`);
      const none = file.next(topic, []);
      await sink.deliver({ ...none, spans: { ...none.spans, to: 12 } }, { signal: within(30_000) });
      await sink.flush({ signal: within(30_000) });
      assert.deepEqual(file.settled, [{ from: 0, to: 12, lines: 0 }]);
    });

    it("deliver() of many small files needs few round trips [slow]", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const files = Array.from({ length: 10_000 }, (_, i) => new RecordedFile(`small-${topic}-${i}`));
      const before = fixture.roundTrips?.();
      for (const file of files) {
        await sink.deliver(file.next(topic, [`only line of ${file.id}`]), { signal: within(30_000) });
      }
      await sink.flush({ signal: within(30_000) });
      for (const file of files) file.assertComplete();
      const arrived = await fixture.arrived(topic);
      assert.equal(arrived.length, files.length);
      if (before !== undefined)
        assert.ok((fixture.roundTrips?.() ?? 0) - before < 200, "fewer than 200 round trips");
    });

    it("deliver() of an oversized line keeps its neighbours", async () => {
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const file = new RecordedFile(`oversized-${topic}`);
      const lines = [
        Buffer.from("before"),
        randomText(fixture.oversized.bytes),
        Buffer.from("behind"),
        Buffer.from("last"),
      ];
      await sink.deliver(file.next(topic, lines), { signal: within(30_000) });
      await sink.flush({ signal: within(60_000) });
      file.assertComplete();
      const texts = (await fixture.arrived(topic)).map(({ value }) => value.toString("latin1"));
      if (fixture.oversized.outcome === "arrives") {
        assert.deepEqual(
          texts,
          lines.map((line) => line.toString("latin1")),
        );
        assert.equal(file.rejections.length, 0);
      } else {
        assert.deepEqual(texts, ["before", "behind", "last"]);
        const [rejection, ...others] = file.rejections;
        assert.equal(others.length, 0);
        assert.equal(rejection?.from, 7);
        assert.equal(rejection?.to, 7 + fixture.oversized.bytes + 1);
        assert.match(rejection?.reason ?? "", fixture.oversized.outcome);
      }
    });

    it("deliver() to a missing topic waits, reports the reason, and blocks no other topic", async () => {
      if (fixture.missingReason === undefined) return await assertAnyTopicIsThere(fixture);
      const missing = fixture.unusedTopic();
      const topic = await fixture.newTopic();
      await using sink = fixture.open();
      const lost = new RecordedFile(`missing-${missing}`);
      const fine = new RecordedFile(`fine-${topic}`);
      const waiting = sink.deliver(lost.next(missing, ["for later"]), { signal: never });
      for (let i = 0; i < 20; i++)
        await sink.deliver(fine.next(topic, [`line ${i}`]), { signal: within(10_000) });
      await sink.flush({ signal: within(10_000) });
      fine.assertComplete();
      await until(() => sink.topic(missing).kind === "waiting");
      const status = sink.topic(missing);
      assert.ok(status.kind === "waiting");
      assert.match(status.problem.message, fixture.missingReason);
      assert.ok(Math.abs(status.sinceMs - Date.now()) < 60_000);
      assert.equal(sink.inFlightBytes, 0);
      await fixture.createTopic(missing);
      await waiting;
      await sink.flush({ signal: within(30_000) });
      lost.assertComplete();
      const [arrived, ...others] = await fixture.arrived(missing);
      assert.equal(arrived?.value.toString(), "for later");
      assert.equal(others.length, 0);
    });

    it("deliver() applies backpressure at its limit during an outage, and resumes afterwards", async () => {
      const topic = await fixture.newTopic();
      const maxInFlightBytes = 256 * 1024;
      await using sink = fixture.open({ maxInFlightBytes });
      const file = new RecordedFile(`away-${topic}`);
      const sent: string[] = [];
      const next = () => {
        const lines = Array.from({ length: 50 }, (_, i) => `${sent.length + i} ${"y".repeat(200)}`);
        return { lines, delivery: file.next(topic, lines) };
      };
      const first = next();
      sent.push(...first.lines);
      await sink.deliver(first.delivery, { signal: within(30_000) });
      await sink.flush({ signal: within(30_000) });
      const ackedBefore = file.settledBytes;
      await fixture.disrupt();
      let refused = 0;
      for (let i = 0; i < 100 && refused === 0; i++) {
        const { lines, delivery } = next();
        try {
          await sink.deliver(delivery, { signal: within(300) });
          sent.push(...lines);
        } catch (error) {
          assert.equal((error as Error).name, "TimeoutError", "rejects with the signal's reason");
          file.length = delivery.spans.from;
          refused += 1;
        }
        assert.ok(sink.inFlightBytes <= maxInFlightBytes, `${sink.inFlightBytes} bytes in flight`);
      }
      assert.equal(refused, 1, "it did not take everything");
      assert.equal(file.settledBytes, ackedBefore, "nothing is acknowledged before it is durable");
      await assert.rejects(sink.flush({ signal: within(50) }), { name: "TimeoutError" });
      await fixture.restore();
      for (let i = 0; i < 5; i++) {
        const { lines, delivery } = next();
        await sink.deliver(delivery, { signal: within(60_000) });
        sent.push(...lines);
      }
      await sink.flush({ signal: within(60_000) });
      file.assertComplete();
      assert.equal(sink.topic(topic).kind, "ready");
      const arrived = (await fixture.arrived(topic)).map(({ value }) => value.toString());
      assert.deepEqual(withoutRepeats(arrived), sent);
    });

    it("close() is prompt and idempotent, and leaves pending lines unacknowledged", async () => {
      const topic = await fixture.newTopic();
      const sink = fixture.open();
      const file = new RecordedFile(`close-${topic}`);
      await sink.deliver(file.next(topic, ["acknowledged"]), { signal: within(30_000) });
      await sink.flush({ signal: within(30_000) });
      await fixture.disrupt();
      try {
        await sink.deliver(file.next(topic, ["not acknowledged"]), { signal: within(30_000) });
        // The outage lasts long enough for the sink to try a send, which no sink reports.
        await sleep(50);
        await sink.close();
        await sink.close();
        await assert.rejects(sink.deliver(file.next(topic, ["too late"]), { signal: never }), {
          code: "ESINKCLOSED",
        });
        assert.deepEqual(file.settled, [{ from: 0, to: 13, lines: 1 }]);
      } finally {
        await fixture.restore();
      }
    });
  });
}

/** If topics cannot be missing, a topic that was never created is ready after its first line. */
async function assertAnyTopicIsThere(fixture: ContractFixture): Promise<void> {
  const topic = fixture.unusedTopic();
  await using sink = fixture.open();
  await sink.deliver(new RecordedFile(topic).next(topic, ["x"]), { signal: within(10_000) });
  await sink.flush({ signal: within(10_000) });
  assert.equal(sink.topic(topic).kind, "ready");
  assert.equal((await fixture.arrived(topic)).length, 1);
}

/** Removes duplicates, which a retry after a lost response may cause. Retries must not reorder lines. */
function withoutRepeats(lines: readonly string[]): readonly string[] {
  const kept: string[] = [];
  let highest = -1;
  for (const line of lines) {
    const number = Number(line.split(" ", 1)[0]);
    if (number <= highest) continue;
    kept.push(line);
    highest = number;
  }
  return kept;
}

/** Incompressible bytes without a newline. */
function randomText(bytes: number): Buffer {
  const random = Buffer.alloc(bytes);
  let state = 12345;
  for (let i = 0; i < bytes; i++) {
    state = (Math.imul(state, 1103515245) + 12345) >>> 0;
    const byte = state >>> 24;
    random[i] = byte === 10 ? 11 : byte;
  }
  return random;
}
