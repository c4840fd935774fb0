import assert from "node:assert/strict";
import { type KafkaServer, uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { INSTALL, namedBlocks } from "./doc-blocks.ts";
import { NumberedLog } from "./numbered-log.ts";
import { HOME, LONG_WAIT, type System } from "./system.ts";

const START = namedBlocks(INSTALL, "Start the services", ["store", "agent", "list"]);
export const BOTH = ["logagent", "logstore"] as const;

/** Runs the "Start the services" commands on a system with both programs, and checks that a line arrives. */
export async function startAsDocumented(system: System, kafka: KafkaServer): Promise<void> {
  const topic = "demo";
  if (!(await withAdmin(kafka.brokers, (admin) => admin.listTopics())).includes(topic))
    await kafka.createTopic(topic);
  const before = (await consumeAll({ brokers: kafka.brokers, topic })).length;
  for (const block of [START.store, START.agent, START.list]) await system.sh(block);
  const records = await consumeAll({
    brokers: kafka.brokers,
    topic,
    until: ({ length }) => length > before,
    ...LONG_WAIT,
  });
  assert.deepEqual(
    records.slice(before).map(({ value }) => value.toString()),
    ["a first line"],
  );
}

/** Sets the collect config of all agents. */
export async function collect(system: System, entries: readonly object[]): Promise<void> {
  system.write(`${HOME}/list.json`, JSON.stringify(entries));
  await eventually(
    () => system.sh("logctl put --force /logagent/groups/all/collect_config < list.json"),
    LONG_WAIT,
  );
}

/** Starts writing a log, makes it the agent's only entry, and waits until it is being shipped. */
export async function startLoad(system: System, kafka: KafkaServer): Promise<NumberedLog> {
  const topic = uniqueTopic("load");
  await kafka.createTopic(topic);
  const file = `/var/log/app/${topic}.log`;
  await collect(system, [{ path: file, topic }]);
  const log = new NumberedLog(system.at(file), { brokers: kafka.brokers, topic });
  await log.flows();
  return log;
}

/** The PIDs of the agent and the store, or "0" for one that is not running. */
export function processIds(system: System): Promise<string[]> {
  return Promise.all(BOTH.map((unit) => system.show(unit, "MainPID")));
}

/** Asserts that each of the units has a new process after `update`. */
export async function restarts(
  system: System,
  units: readonly string[],
  update: () => Promise<string>,
): Promise<void> {
  const ran = await Promise.all(units.map((unit) => system.show(unit, "MainPID")));
  const output = await update();
  for (const [index, unit] of units.entries()) {
    if (![ran[index], "0"].includes(await system.show(unit, "MainPID"))) continue;
    assert.fail(
      `${unit} has no new process.\n${output}\n${await system.sh(`journalctl --lines 25 --unit ${unit}`)}`,
    );
  }
}

export async function untilShown(
  system: System,
  unit: string,
  property: string,
  expected: RegExp,
): Promise<void> {
  await eventually(async () => assert.match(await system.show(unit, property), expected), LONG_WAIT);
}
