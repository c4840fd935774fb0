// Ships the same files to Kafka with a real Fluent Bit and with its imported config, and compares the records.
// Usage: FLUENT_BIT=/path/to/fluent-bit FLUENT_BIT_PARSERS=/path/to/its/parsers.conf node test/interop/fluent-bit-import/run.ts
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import {
  FLUENT_BIT_CASES,
  normalized,
  writeFluentBitConfig,
} from "../../integration/logagent/import/fluent-bit-cases.ts";
import { startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { runBin, spawnBin, startProcess, temporaryFolder } from "../../support/process.ts";

test("an imported config gives Fluent Bit's records", async (context) => {
  await using kafka = await startKafka();
  const folder = temporaryFolder("fluent-bit-import");
  const config = writeFluentBitConfig(folder, kafka.brokers.join(","));
  const [theirs, ours] = [uniqueTopic("fluent-bit"), uniqueTopic("logagent")];
  for (const { name } of FLUENT_BIT_CASES)
    for (const prefix of [theirs, ours]) await kafka.createTopic(prefix + name, { partitions: 1 });

  const imported = await runBin("logagent", ["import", "fluent-bit", config, "--out", folder], {
    env: { PREFIX: ours },
  });
  assert.equal(imported.code, 0, imported.stdout + imported.stderr);
  // The importer doesn't get this file, so that its own definitions of the stock parsers are compared.
  const stockParsers = process.env.FLUENT_BIT_PARSERS ?? "/etc/fluent-bit/parsers.conf";
  await using _fluentBit = await startProcess(
    process.env.FLUENT_BIT ?? "fluent-bit",
    ["-R", stockParsers, "-c", config],
    {
      env: { PREFIX: theirs },
      readyLine: "[output:kafka",
    },
  );
  await using _agent = await spawnBin("logagent", ["run", "--config", join(folder, "agent.yaml")], {
    env: { LOGAGENT_DATA_DIR: join(folder, "data"), LOGAGENT_HTTP: "off" },
    readyLine: "agent is ready",
  });

  for (const one of FLUENT_BIT_CASES)
    for (const [shipper, prefix, expected] of [
      ["Fluent Bit", theirs, one.records],
      ["logagent", ours, one.differently ?? one.records],
    ] as const)
      await context.test(`${one.name}: ${shipper}`, async () => {
        const until = (records: readonly unknown[]) => records.length >= expected.length;
        const records = await consumeAll({ brokers: kafka.brokers, topic: prefix + one.name, until });
        assert.deepEqual(
          records.map(({ value }) => normalized(String(value), folder, one)),
          expected,
        );
      });
});
