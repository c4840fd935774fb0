import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { createTopic, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { numbered, PATIENT, startFleet, textOf, writeLines } from "./fixture.ts";

const HEALTHY_HOSTS = 16;
/** At one line per second, these outlast the test's timeout. */
const LINES = 1_000;

type Named = { readonly agent: string; readonly result: string; readonly cause: string };

test("logctl watermark names the three of 20 hosts that are behind, and passes once Kafka has their lines", async () => {
  await using stack = new AsyncDisposableStack();
  const fleet = stack.use(await startFleet());
  const [topic, missingTopic] = [await fleet.topic(), uniqueTopic("missing")];
  const start = async (config: object = {}) => {
    const host = stack.use(await fleet.host({}, config));
    const entry = { path: path.join(host.logs, "app.log"), topic };
    writeLines(entry.path, []);
    await host.collect(entry);
    return { ...host, entry, lines: numbered(0, LINES, (n) => `${host.ip} ${n}`) };
  };
  const [limited, withoutTopic, killed, finished] = await Promise.all([
    start(),
    start(),
    start(),
    start({ shutdown: { final: true, drainMs: 60_000 } }),
  ]);
  const hosts = [limited, withoutTopic, killed, finished];
  for (let count = 0; count < HEALTHY_HOSTS; count += 2)
    hosts.push(...(await Promise.all([start(), start()])));
  assert.partialDeepStrictEqual(await fleet.json("watermark", "--wait", "90s"), { code: 0, hostCount: 20 });

  await limited.collect({ ...limited.entry, rateLimit: { linesPerSecond: 1 } });
  await withoutTopic.collect({ ...withoutTopic.entry, topic: missingTopic });
  await killed.kill();
  for (const { entry, lines } of hosts) writeLines(entry.path, lines);
  assert.equal((await finished.running().stop(PATIENT)).code, 0);
  // This is after the final stop, so that host passes only because it has finished.
  const until = new Date().toISOString();

  await eventually(async () => {
    const report = await fleet.json("watermark", "--until", until);
    const named: readonly Named[] = report.hosts;
    assert.partialDeepStrictEqual(report, { code: 4, result: "late", hostCount: 20 });
    assert.deepEqual(
      named.map(({ agent, result }) => [agent, result]).sort(),
      [limited, withoutTopic, killed].map(({ ip }) => [ip, "late"]).sort(),
    );
    const causeOf = (ip: string) => named.find(({ agent }) => agent === ip)?.cause ?? "";
    assert.match(causeOf(limited.ip), /rate limit/);
    assert.match(causeOf(withoutTopic.ip), new RegExp(missingTopic));
    assert.match(causeOf(killed.ip), /does not respond|offline/);
  }, PATIENT);

  await Promise.all([
    limited.collect(limited.entry),
    createTopic(fleet.brokers, missingTopic, {}),
    killed.restart(),
  ]);
  const report = await fleet.json("watermark", "--until", until, "--wait", "90s");
  // No line may arrive between the result and the reading of the topics.
  await Promise.all(hosts.map((host) => host.kill()));
  assert.deepEqual([report.code, report.result, report.hostCount, report.hosts], [0, "complete", 20, []]);
  assert.ok(report.completeThrough >= until, report.completeThrough);
  const linesIn = async (name: string) =>
    new Set((await consumeAll({ brokers: fleet.brokers, topic: name, ...PATIENT })).map(textOf));
  assert.deepEqual(await linesIn(missingTopic), new Set(withoutTopic.lines));
  assert.deepEqual(
    await linesIn(topic),
    new Set(hosts.flatMap((host) => (host === withoutTopic ? [] : host.lines))),
  );
});
