// Ships the same files to Kafka with a real shipper and with its imported config, and compares the records.
// The variables in SHIPPERS name the programs. FLUENT_BIT_PARSERS names Fluent Bit's stock parsers.conf.
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import type { Comparison } from "../../integration/logagent/import/comparison.ts";
import { FILEBEAT } from "../../integration/logagent/import/filebeat-cases.ts";
import { FLUENT_BIT } from "../../integration/logagent/import/fluent-bit-cases.ts";
import { VECTOR } from "../../integration/logagent/import/vector-cases.ts";
import { startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { runBin, spawnBin, startProcess, temporaryFolder } from "../../support/process.ts";

interface Shipper {
  readonly variable: string;
  readonly comparison: Comparison;
  args(config: string): readonly string[];
}

const SHIPPERS: readonly Shipper[] = [
  {
    variable: "FILEBEAT",
    comparison: FILEBEAT,
    args: (config) => ["-e", "--path.home", dirname(config), "-c", config],
  },
  {
    variable: "FLUENT_BIT",
    comparison: FLUENT_BIT,
    // The importer doesn't get the stock parsers, so that its own definitions of them are compared.
    args: (config) => ["-R", process.env.FLUENT_BIT_PARSERS ?? "/etc/fluent-bit/parsers.conf", "-c", config],
  },
  { variable: "VECTOR", comparison: VECTOR, args: (config) => ["--config", config] },
];

const supplied = SHIPPERS.flatMap((one) => {
  const program = process.env[one.variable];
  return program === undefined ? [] : { ...one, program };
});
assert.ok(supplied.length > 0, `Set one of ${SHIPPERS.map(({ variable }) => variable).join(", ")}`);
const kafka = await startKafka();
after(() => kafka.stop());

for (const { program, args, comparison } of supplied) {
  const { shipper, cases, writeConfig, normalized } = comparison;
  test(`an imported config gives the records of ${shipper}`, async (context) => {
    const folder = temporaryFolder("import");
    const config = writeConfig(folder, kafka.brokers.join(","));
    const [theirs, ours] = [uniqueTopic(shipper), uniqueTopic("logagent")];
    for (const { name } of cases)
      for (const prefix of [theirs, ours]) await kafka.createTopic(prefix + name, { partitions: 1 });

    const imported = await runBin("logagent", ["import", shipper, config, "--out", folder], {
      env: { PREFIX: ours },
    });
    assert.equal(imported.code, 0, imported.stdout + imported.stderr);
    await using _shipper = await startProcess(program, args(config), { env: { PREFIX: theirs } });
    await using _agent = await spawnBin("logagent", ["run", "--config", join(folder, "agent.yaml")], {
      env: { LOGAGENT_DATA_DIR: join(folder, "agent-data"), LOGAGENT_HTTP: "off" },
      readyLine: "agent is ready",
    });

    for (const one of cases)
      for (const [sender, prefix, expected] of [
        [shipper, theirs, one.records],
        ["logagent", ours, one.differently ?? one.records],
      ] as const)
        await context.test(`${one.name}: ${sender}`, async () => {
          const until = (records: readonly unknown[]) => records.length >= expected.length;
          const records = await consumeAll({ brokers: kafka.brokers, topic: prefix + one.name, until });
          assert.deepEqual(
            records.map(({ value }) => normalized(String(value), folder, one)),
            expected,
          );
        });
  });
}
