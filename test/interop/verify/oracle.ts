/** What `verify` must report, from the lines that the test wrote and the records that kafkajs reads. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import { type Generation, RECORD_NAME } from "./app-log.ts";

export const PARTITIONS = 3;

/** The copies of each written record that Kafka has, by its name. */
export type Contents = ReadonlyMap<string, readonly ConsumedRecord[]>;

/** A file in the output of `verify -w json`. */
export interface ReportedFile {
  readonly id: string;
  readonly result: string;
  readonly records: number;
  readonly missing: readonly { from: number; to: number; records: number; isExact: boolean }[];
}

/** Reads up to a marker that it appends, because a partition may end with a control record, which a consumer never sees. */
export async function readContents(brokers: readonly string[], topics: readonly string[]): Promise<Contents> {
  const kafka = new Kafka({ brokers: [...brokers], logLevel: logLevel.NOTHING, retry: { retries: 10 } });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const value = randomUUID();
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value }));
  await producer.connect();
  try {
    for (const topic of topics) await producer.send({ topic, messages });
  } finally {
    await producer.disconnect();
  }
  const until = (all: readonly ConsumedRecord[]) =>
    new Set(all.flatMap((one) => (String(one.value) === value ? one.partition : []))).size === PARTITIONS;
  const read = topics.map((topic) => consumeAll({ brokers, topic, until, timeoutMs: 180_000 }));
  const records = (await Promise.all(read)).flat().filter(({ headers }) => headers.pos !== undefined);
  return Map.groupBy(
    records,
    (one) => RECORD_NAME.exec(String(one.value))?.[0] ?? assert.fail(`${one.value}`),
  );
}

/** The file ID in the `pos` headers of a generation's records. Their offsets must be where the test wrote them. */
export function fileIdOf(generation: Generation, contents: Contents): string {
  const ids = generation.flatMap(({ name, from }) =>
    (contents.get(name) ?? []).map(({ headers }) => {
      const [id = "", offset] = headers.pos?.split(":") ?? [];
      assert.equal(Number(offset), from, name);
      return id;
    }),
  );
  const [id, ...others] = new Set(ids);
  assert.ok(id !== undefined && others.length === 0, `${generation[0]?.name} has the IDs ${id} ${others}`);
  return id;
}

/**
 * Asserts that a file's ranges have all the records that Kafka had and has lost, and no other that was shipped. A range
 * may include filtered lines. Returns the number of lost records.
 */
export function assertExactRanges(
  file: ReportedFile,
  { generation, before, after }: { generation: Generation; before: Contents; after: Contents },
): number {
  const what = `${generation[0]?.name}: ${JSON.stringify(file)}`;
  const shipped = generation.filter(({ name }) => before.has(name) || after.has(name));
  const lost = shipped.filter(({ name }) => !after.has(name));
  const named = file.missing.flatMap(({ from, to, records, isExact }) => {
    const inside = shipped.filter((one) => one.to > from && one.from < to);
    assert.ok(generation.some((one) => one.from === from) && generation.some((one) => one.to === to), what);
    assert.deepEqual({ records, isExact }, { records: inside.length, isExact: true }, what);
    return inside;
  });
  assert.deepEqual(named, lost, what);
  assert.equal(file.records, shipped.length - lost.length, what);
  return lost.length;
}
