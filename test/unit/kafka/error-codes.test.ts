import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { CODES } from "../../../kafka/error-codes.ts";
import { protocolError } from "../../../kafka/errors.ts";
import { recordedLog } from "../../support/fakes/recorded-log.ts";
import { temporaryFolder, until } from "../../support/process.ts";
import { partitionFor } from "../logagent/outputs/batching/partition-for.ts";
import { fileFor, SinkFixture, within } from "../logagent/outputs/kafka/sink-fixture.ts";

/** The expected handling of each code while a broker keeps returning it. All other codes wait and report the cause. */
const DONE = [0, 46];
const DEAD_LETTERED = [10, 18, 87];
const NEXT_EPOCH = [45, 59];
const NEW_PRODUCER = [47, 48, 49, 90, 120];
/** These are logged as warnings, not errors. */
const RETRIABLE = [
  -1,
  2,
  3,
  5,
  6,
  7,
  8,
  9,
  11,
  13,
  14,
  15,
  16,
  19,
  20,
  41,
  44,
  51,
  55,
  56,
  60,
  72,
  74,
  75,
  77,
  80,
  83,
  89,
  100,
  103,
  108,
  129,
  ...NEXT_EPOCH,
  ...NEW_PRODUCER,
];

suite("a broker that responds to every batch containing one bad line with", { concurrency: 16 }, () => {
  for (const [name, code] of [...Object.entries(CODES), ["KAFKA_ERROR_999", 999] as const]) {
    test(`${name}: nothing is lost, and other partitions and topics continue`, async () => {
      const folder = temporaryFolder("outcomes");
      const { log, lines: logged } = recordedLog();
      await using fixture = await SinkFixture.start({ deadLetterFolder: folder }, { deps: { logger: log } });
      const { cluster, sink, file } = fixture;
      cluster.createTopic("t", 2);
      cluster.createTopic("other");
      const partition = partitionFor(file, undefined, 2);
      cluster.script = ({ lines }) =>
        lines.includes("5 BAD") ? { code, appended: DONE.includes(code) } : undefined;
      fixture.sent.push(
        ...Array.from({ length: 12 }, (_, at) => `${at} ${at === 5 ? "BAD" : "x".repeat(120)}`),
      );
      await sink.deliver(file.next("t", fixture.sent), { signal: within(20_000) });

      const waits = !DONE.includes(code) && !DEAD_LETTERED.includes(code);
      await (waits ? fixture.reason(new RegExp(name)) : fixture.flush());
      for (const topic of ["t", "other"]) {
        const neighbour = fileFor((one) => partitionFor(one, undefined, 2) !== partition);
        await sink.deliver(neighbour.next(topic, ["fine"]), { signal: within(20_000) });
        await until(() => neighbour.settledLines === 1);
      }
      if (waits)
        assert.deepEqual(
          logged.filter((line) => line.code === name && "reason" in line).map(({ level }) => level),
          [RETRIABLE.includes(code) ? "warn" : "error"],
        );

      cluster.script = () => undefined;
      await fixture.flush();
      file.assertComplete();
      assert.deepEqual(
        cluster.log("t", partition).lines,
        DEAD_LETTERED.includes(code) ? fixture.sent.toSpliced(5, 1) : fixture.sent,
      );
      const letters = join(folder, "t.jsonl");
      if (DEAD_LETTERED.includes(code))
        assert.partialDeepStrictEqual(JSON.parse(readFileSync(letters, "utf8")), {
          code: name,
          bytes: btoa("5 BAD"),
        });
      else assert.equal(existsSync(letters), false);
      const last = cluster.log("t", partition).stamps.at(-1);
      assert.equal(last?.producerId !== 1001n, NEW_PRODUCER.includes(code), "a new producer id");
      assert.equal(
        last?.epoch !== 0,
        NEXT_EPOCH.includes(code) || DEAD_LETTERED.includes(code),
        "a new epoch",
      );
    });
  }
});

test("POLICY_VIOLATION is throttling in a Produce response, and needs an operator in any other", async () => {
  await using fixture = await SinkFixture.start();
  fixture.cluster.script = () => ({ code: CODES.POLICY_VIOLATION });
  await fixture.deliver(1);
  await fixture.reason(/POLICY_VIOLATION/);
  assert.partialDeepStrictEqual(fixture.sink.topic("t"), { problem: { code: "kafka-quota-exceeded" } });
  assert.equal(protocolError(CODES.POLICY_VIOLATION, "Cannot create topic t").remedy, "wait");
});
