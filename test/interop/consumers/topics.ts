import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { sharedKafka, uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { assertSameLines, asText, fileOf, joined, LAST_LINE, LINES } from "./lines.ts";
import type { TopicRef } from "./snippets.ts";

/** Allows for a busy machine. */
export const LONG_WAIT = { timeoutMs: 120_000 };
const KILLS_MAX = 20;

/** An entry of a collect config, without `path` and `topic`. */
export type Entry = Readonly<Record<string, unknown>>;

export interface Topic extends TopicRef {
  readonly records: readonly ConsumedRecord[];
}

/** Creates a topic with one partition, so that all consumers see the same order. It accepts a 1 MiB line unsplit. */
export async function newTopic(): Promise<TopicRef> {
  const kafka = await sharedKafka();
  const topic = uniqueTopic("readers");
  await kafka.createTopic(topic, { configs: { "max.message.bytes": "4194304" } });
  return { brokers: kafka.brokers, topic };
}

/** Ships one file of LINES per entry (`0.log`, `1.log` and so on), using an agent with default settings. */
export async function ship(entries: readonly Entry[]): Promise<Topic> {
  const place = await newTopic();
  await using store = await startLogstore();
  await using agent = await startAgent({ endpoint: store.endpoint, sink: sinkOf(place) });
  await using client = openClient(store.endpoint);
  const list = entries.map((entry, n) => ({ ...entry, path: `${agent.logs}/${n}.log`, topic: place.topic }));
  for (const entry of list) writeFileSync(entry.path, fileOf(LINES));
  await putConfig(client, agent, list);
  return { ...place, records: await recordsOf(place, entries.length) };
}

/** Waits until the last lines of `files` files have arrived. */
export function recordsOf(place: TopicRef, files: number): Promise<ConsumedRecord[]> {
  const until = (records: readonly ConsumedRecord[]) =>
    records.filter(({ value }) => value.includes(LAST_LINE)).length >= files;
  return consumeAll({ ...place, ...LONG_WAIT, until });
}

/** Ships LINES four ways (raw and split, raw and unsplit, as text, as JSON), and verifies the records. */
export async function shipMixed(more: Entry = {}): Promise<Topic> {
  const entries = [{}, { maxLineBytes: 2_097_152 }, { invalidUtf8: "replace" }, { format: "json" }];
  const topic = await ship(entries.map((entry) => ({ ...entry, ...more })));
  for (const [n, entry] of entries.entries()) {
    const pieces = topic.records
      .filter(({ headers }) => headers.path?.endsWith(`/${n}.log`))
      .map(({ value, headers }) => ({
        text: entry.format ? (JSON.parse(value.toString()) as { line: string }).line : value,
        part: headers.part,
      }));
    assertSameLines(
      joined(pieces),
      entry.format || entry.invalidUtf8 ? asText(fileOf(LINES)) : fileOf(LINES),
    );
    assert.equal(pieces.length > LINES.length, entry.maxLineBytes === undefined, `parts in ${n}.log`);
  }
  return topic;
}

export interface TopicWithRepeats extends Topic {
  /** The first record of each `pos`. */
  readonly firsts: readonly ConsumedRecord[];
  /** Everything written to the log, as text. */
  readonly written: Buffer;
}

/** Rotates the log and kills the agent until a kill lands before a checkpoint and causes duplicates. */
export async function shipWithRepeats(entry: Entry): Promise<TopicWithRepeats> {
  const place = await newTopic();
  await using store = await startLogstore();
  await using agent = await startAgent({ endpoint: store.endpoint, sink: sinkOf(place) });
  await using client = openClient(store.endpoint);
  const log = path.join(agent.logs, "app.log");
  const written: Buffer[] = [];
  const write = (lines: readonly (Buffer | string)[]) => {
    written.push(fileOf(lines));
    appendFileSync(log, fileOf(lines));
  };
  write(LINES);
  await putConfig(client, agent, [{ ...entry, path: log, topic: place.topic }]);
  let records = await recordsOf(place, 1);
  for (let kill = 1; kill <= KILLS_MAX; kill++) {
    renameSync(log, `${log}.${kill}`);
    write([`first of file ${kill}`, "same text", "same text"]);
    await growthBeyond(place, records.length);
    await agent.restart();
    const last = `after kill ${kill}`;
    write([last]);
    records = await consumeAll({
      ...place,
      ...LONG_WAIT,
      until: (all) => all.some(({ value }) => value.includes(last)),
    });
    const firsts = [...Map.groupBy(records, ({ headers }) => headers.pos).values()].flatMap((all) =>
      all.slice(0, 1),
    );
    if (firsts.length < records.length)
      return { ...place, records, firsts, written: asText(Buffer.concat(written)) };
  }
  return assert.fail(`${KILLS_MAX} kills left no repeat in the topic`);
}

export function sinkOf({ brokers }: TopicRef): Entry {
  return { type: "kafka", brokers };
}

function growthBeyond({ brokers, topic }: TopicRef, count: number): Promise<void> {
  return withAdmin(brokers, (admin) =>
    eventually(async () => assert.ok(Number((await admin.fetchTopicOffsets(topic))[0]?.high) > count), {
      ...LONG_WAIT,
      intervalMs: 2,
    }),
  );
}
