import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import kafkajs from "kafkajs";
import { withAdmin } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { alternating, numbered, PATIENT, routedTo, startFleet, textOf, writeLines } from "./fixture.ts";

const fleet = await startFleet();
after(() => fleet[Symbol.asyncDispose]());

const everything = (topic: string) => consumeAll({ brokers: fleet.brokers, topic });
const sortedTexts = async (topic: string) => (await everything(topic)).map(textOf).sort();
const verifyAsText = (ip: string, ...args: string[]) =>
  fleet.ctl("verify", "--host", ip, "--since", "1h", "--brokers", `${fleet.brokers}`, ...args);

/** A host that has shipped half of its lines to each of two topics, exactly once. */
async function routedHost(lines: number) {
  const host = await fleet.host();
  const [main, errors, log] = [await fleet.topic(), await fleet.topic(), path.join(host.logs, "app.log")];
  const entry = { path: log, topic: main, delivery: "exactly-once", ...routedTo(errors) };
  await host.collect(entry);
  writeLines(log, alternating(lines));
  await host.drained();
  const before = { main: await sortedTexts(main), errors: await sortedTexts(errors) };
  assert.deepEqual([before.main.length, before.errors.length], [lines / 2, lines / 2]);
  const now = async () => ({ main: await sortedTexts(main), errors: await sortedTexts(errors) });
  return { ...host, main, errors, log, entry, before, now };
}

test("a repair refills the recreated topic of a route, and writes nothing to the intact one", async () => {
  await using host = await routedHost(50_000);
  await fleet.keepOnly(host.errors, []);
  const { code, stdout } = await verifyAsText(host.ip);
  assert.equal(code, 1);
  assert.match(stdout.split("\n")[1] ?? "", RegExp(`^Topic ${host.errors}: 25000 records .*created again`));
  assert.partialDeepStrictEqual(await host.verify("--repair"), {
    code: 0,
    repair: { state: "done", records: 25_000 },
    repairs: { duplicates: 0 },
  });
  assert.deepEqual(await host.now(), host.before);
});

test("a repair of more ranges than a request holds takes several rounds, and stays exact", async () => {
  await using host = await routedHost(50_000);
  const kept = (await everything(host.errors)).filter((_, index) => index % 2 === 0);
  await fleet.keepOnly(host.errors, kept);
  const lines = (await verifyAsText(host.ip)).stdout.split("\n");
  assert.ok(lines.length < 25, lines.join("\n"));
  assert.match(lines[1] ?? "", /12500 records .*unclean leader election/);
  const { code, repairs } = await host.verify("--repair");
  assert.deepEqual([code, repairs.rounds.length, repairs.duplicates], [0, 2, 0]);
  assert.deepEqual(await host.now(), host.before);
});

test("an inexact repair of an exactly-once entry needs a flag, and counts its duplicates", async () => {
  await using host = await routedHost(100);
  await fleet.keepOnly(host.errors, (await everything(host.errors)).slice(10));
  // With another filter, the agent can't say which records the segment had.
  await host.collect({ ...host.entry, exclude: ["n=0$"] });
  const refused = await host.verify("--repair");
  assert.partialDeepStrictEqual(refused, { code: 1, repair: null, topics: [{ topics: [host.errors] }] });
  assert.match(refused.repairs.withheld.join(), /10 records .* 40 duplicates/);
  assert.equal((await everything(host.errors)).length, 40);

  const allowed = await host.verify("--repair", "--allow-duplicates");
  assert.partialDeepStrictEqual(allowed, { code: 0, repairs: { duplicates: 40 } });
  const { main, errors } = await host.now();
  assert.deepEqual([main, errors.length, [...new Set(errors)]], [host.before.main, 90, host.before.errors]);
});

test("an inexact repair of an at-least-once entry says how many duplicates it causes", async () => {
  await using host = await fleet.host();
  const [topic, log] = [await fleet.topic(), path.join(host.logs, "app.log")];
  await host.collect({ path: log, topic, exclude: ["line 0"] });
  writeLines(log, numbered(0, 31));
  await host.drained();
  await fleet.keepOnly(topic, (await fleet.records(topic, 30)).slice(5));
  await host.collect({ path: log, topic });
  const { stdout } = await verifyAsText(host.ip, "--repair");
  assert.match(stdout, /sending 5 missing records, with 25 duplicates/);
  const texts = await sortedTexts(topic);
  assert.equal(texts.length - new Set(texts).size, 25);
});

test("a repair does not copy the intact topic's records after the routes have changed", async () => {
  await using host = await routedHost(100);
  await fleet.keepOnly(host.errors, []);
  await host.collect({ ...host.entry, ...routedTo(host.errors, ["error", "info"]) });
  const { code, repair } = await host.verify("--repair");
  assert.deepEqual([code, repair.records], [1, 0]);
  assert.match(repair.hosts[0].problems.join(), /lacks 50 records, but the entry's current rules make 100/);

  // A route that only has another topic still has the same records.
  await host.collect({ ...host.entry, ...routedTo(await fleet.topic()) });
  assert.partialDeepStrictEqual(await host.verify("--repair"), { code: 0 });
  assert.deepEqual(await host.now(), host.before);
});

test("verify names the topic and the number of its missing records, even if the file and the topic are gone", async () => {
  await using host = await routedHost(100);
  rmSync(host.log);
  await host.running().stop();
  await host.restart();
  await withAdmin(fleet.brokers, (admin) => admin.deleteTopics({ topics: [host.errors] }));
  await eventually(async () => {
    assert.deepEqual((await host.verify()).topics, [
      { topics: [host.errors], result: "missing", records: 50, isExact: true, hosts: 1, cause: "no-topic" },
    ]);
  }, PATIENT);
});

test("neither a second repair nor a crash of the agent duplicates exactly-once records", async () => {
  await using host = await routedHost(4_000);
  await fleet.keepOnly(host.errors, []);
  const repairing = host.verify("--repair", "--rate", "2kB");
  await fleet.records(host.errors, 1);
  const second = await verifyAsText(host.ip, "--repair");
  assert.match(second.stderr, /may be sending the same records/);
  await host.kill();
  assert.ok((await everything(host.errors)).length < 2_000, "the agent was killed in the middle");
  await host.restart();
  const { code, repairs } = await repairing;
  assert.deepEqual(
    [code, repairs.rounds.map(({ state }: { state: string }) => state)],
    [0, ["incomplete", "done"]],
  );
  assert.deepEqual(await host.now(), host.before);
});

test("a repair sends just the rejected records, once the topic accepts them", async () => {
  await using host = await fleet.host({ compression: "none" });
  const topic = await fleet.topic({ configs: { "max.message.bytes": "2000" } });
  const entry = { path: path.join(host.logs, "app.log"), topic };
  const lines = numbered(0, 10, (n) => `line ${n}`.padEnd(n % 4 === 3 ? 3_000 : 0, "x"));
  await host.collect(entry);
  writeLines(entry.path, lines);
  const lost = { code: 1, result: "lost", hosts: [{ files: [{ records: 8, rejected: 2, duplicates: 0 }] }] };
  await eventually(async () => assert.partialDeepStrictEqual(await host.verify(), lost), PATIENT);
  const tooEarly = await host.verify("--repair");
  assert.partialDeepStrictEqual(tooEarly, lost);
  assert.match(tooEarly.repair.hosts[0].problems.join(), /rejected records/);
  const deadLetters = readFileSync(
    path.join(host.configFile, "../data/dead-letters", `${topic}.jsonl`),
    "utf8",
  );
  assert.equal(deadLetters.trimEnd().split("\n").length, 2);

  const configEntries = [{ name: "max.message.bytes", value: "10000" }];
  const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: topic, configEntries }];
  await withAdmin(fleet.brokers, (admin) => admin.alterConfigs({ validateOnly: false, resources }));
  // With another filter, the agent can't say which records the segment had.
  await host.collect({ ...entry, exclude: ["line 0"] });
  assert.partialDeepStrictEqual(await host.verify("--repair"), { ...lost, repair: null });

  await host.collect(entry);
  await eventually(async () => assert.equal((await host.verify("--repair")).code, 0), PATIENT);
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, result: "complete" });
  assert.deepEqual(await sortedTexts(topic), lines);
});

test("retention.ms explains absent records only in the topics whose policy deletes", async () => {
  await using host = await routedHost(10);
  await fleet.keepOnly(host.errors, [], { configs: { "cleanup.policy": "compact", "retention.ms": "1" } });
  assert.partialDeepStrictEqual(await host.verify(), { code: 3, result: "unknown" });
  await fleet.keepOnly(host.errors, [], {
    configs: { "cleanup.policy": "compact,delete", "retention.ms": "1" },
  });
  assert.partialDeepStrictEqual(await host.verify(), { code: 0, result: "expired" });

  await fleet.keepOnly(host.main, []);
  assert.partialDeepStrictEqual(await host.verify("--repair"), {
    code: 0,
    result: "expired",
    repair: { records: 5 },
  });
  assert.deepEqual(await host.now(), { main: host.before.main, errors: [] });
});
