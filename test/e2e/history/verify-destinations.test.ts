import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startKafka } from "../../support/kafka/broker.ts";
import { temporaryFolder } from "../../support/process.ts";
import { numbered, startFleet, textOf, writeLines } from "./fixture.ts";

const OTHER_ID = "bG9nYWdlbnQtdGVzdHMtMg";
const [fleet, other] = await Promise.all([startFleet(), startKafka({ own: true, clusterId: OTHER_ID })]);
after(() => Promise.all([fleet[Symbol.asyncDispose](), other.stop()]));
const { brokers } = fleet;

/** A host that ships one log. Each `ship()` adds lines, and waits until they are acknowledged. */
async function shippingHost(sink: object, fields: object = {}) {
  const host = await fleet.host({ createTopics: true, ...sink });
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, ...fields });
  let written = 0;
  const ship = async (count: number) => {
    writeLines(log, numbered(written, written + count));
    written += count;
    await host.drained();
  };
  return { ...host, topic, ship };
}

/** The result for `records` in Kafka, and for nothing missing. */
function assertUnchecked(
  report: { topics: unknown[]; hosts: { unknown: string[] }[] },
  { records, unchecked }: { records: number; unchecked: string },
): void {
  assert.partialDeepStrictEqual(report, { code: 3, result: "unknown", hosts: [{ files: [{ records }] }] });
  assert.deepEqual(report.topics, []);
  assert.deepEqual(
    report.hosts[0]?.unknown.map((reason) => reason.split(" until ")[0]),
    [`not checked: ${unchecked}`],
  );
}

const out = temporaryFolder("out");
const otherCluster = `the Kafka cluster ${OTHER_ID}`;

for (const [name, sink, destination, fields] of [
  ["a file sink", { type: "file", path: out }, `the directory ${out}`],
  ["standard output", { type: "stdout" }, "standard output"],
  ["another cluster", { brokers: other.brokers }, otherCluster],
  ["another cluster through kafkajs", { type: "kafkajs", brokers: other.brokers }, otherCluster],
  ["another cluster exactly once", { brokers: other.brokers }, otherCluster, { delivery: "exactly-once" }],
] as const)
  test(`lines that went to ${name} are neither missing nor verified, and are not repaired`, async () => {
    await using host = await shippingHost(sink, fields);
    await host.ship(3);
    await host.changeSink({ brokers, createTopics: true });
    const unchecked = `3 records that went to ${destination}`;
    // The agent has had no line to send to the new destination yet.
    assertUnchecked(await host.verify(), { records: 0, unchecked });
    await host.ship(2);
    const report = await host.verify("--repair");
    assertUnchecked(report, { records: 2, unchecked });
    assert.equal(report.repair, null);
  });

test("the advised range is complete, and a recreated topic lacks only the lines that it had", async () => {
  await using host = await shippingHost({ type: "file", path: out });
  await host.ship(3);
  await host.changeSink({ brokers });
  const since = (await host.verify()).hosts[0].unknown[0].split("--since ")[1];
  await sleep(Math.max(0, Date.parse(since) - Date.now()));
  await host.ship(2);
  assert.partialDeepStrictEqual(await host.verify("--since", since), {
    code: 0,
    hosts: [{ result: "complete", files: [{ records: 2 }] }],
  });

  await host.restart();
  await host.drained();
  await fleet.keepOnly(host.topic, []);
  assert.partialDeepStrictEqual(await host.verify(), {
    code: 1,
    topics: [{ result: "missing", records: 2, cause: "recreated" }],
  });
  const unchecked = `3 records that went to the directory ${out}`;
  assertUnchecked(await host.verify("--repair"), { records: 2, unchecked });
  assert.deepEqual((await fleet.records(host.topic, 2)).map(textOf).sort(), numbered(3, 5));
});

test("after a return to the first cluster, only the lines in between are not checked", async () => {
  await using host = await shippingHost({});
  await host.ship(1);
  await host.changeSink({ brokers: other.brokers, createTopics: true });
  await host.ship(2);
  await host.changeSink({ brokers });
  await host.ship(4);
  assertUnchecked(await host.verify(), { records: 5, unchecked: `2 records that went to ${otherCluster}` });
});

test("other addresses of the same cluster, or another driver, are no other destination", async () => {
  await using host = await shippingHost({});
  await host.ship(3);
  const renamed = brokers.map((address) => address.replace("127.0.0.1", "localhost"));
  await host.changeSink({ type: "kafkajs", brokers: renamed });
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 3 }] }] });
  await host.ship(2);
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 5 }] }] });
});

test("another destination doesn't matter if the filters have dropped all of its lines", async () => {
  await using host = await shippingHost({ type: "file", path: out }, { exclude: ["line [012]"] });
  await host.ship(3);
  await host.changeSink({ brokers });
  await host.ship(2);
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, hosts: [{ files: [{ records: 2 }] }] });
});

test("a cluster that is rebuilt at its address lacks its records, unless the sink accepts any cluster", async () => {
  await using first = await startKafka({ own: true, clusterId: OTHER_ID });
  await using pinned = await shippingHost({ brokers: first.brokers });
  await using unpinned = await shippingHost({ brokers: first.brokers, clusterId: "any" });
  await Promise.all([pinned.ship(3), unpinned.ship(3)]);
  await first.stop();
  await using rebuilt = await startKafka({ own: true, port: Number(first.brokers[0]?.split(":")[1]) });
  rmSync(path.join(path.dirname(pinned.configFile), "data", "kafka-cluster.json"));
  await Promise.all([pinned.ship(2), unpinned.ship(2)]);

  const flags = ["--brokers", `${rebuilt.brokers}`];
  const unchecked = `3 records that went to ${otherCluster}`;
  assertUnchecked(await unpinned.verify(...flags), { records: 2, unchecked });
  assert.partialDeepStrictEqual(await pinned.verify(...flags), {
    code: 1,
    topics: [{ result: "missing", records: 3 }],
  });
  assert.partialDeepStrictEqual(await pinned.verify(...flags, "--repair"), {
    code: 0,
    hosts: [{ files: [{ records: 5 }] }],
  });
});
