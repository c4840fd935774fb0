import assert from "node:assert/strict";
import type { Random } from "../../../../base/random.ts";
import type { BackendPair } from "../../../../store/backend/backend.ts";
import { openBolt } from "../../../../store/backup/bolt-reader.ts";
import { type BoltBucket, boltPages, measureBolt } from "../../../../store/backup/bolt-writer.ts";
import type { Content } from "../../../../store/backup/content.ts";
import type { ReadOnlyFile } from "../../../../store/backup/read-only-file.ts";

/** Pairs by bucket name. */
export type Buckets = Readonly<Record<string, readonly BackendPair[]>>;

/** An in-memory file that fails the test on a read past its end. */
export function fileOf(bytes: Buffer): ReadOnlyFile {
  return {
    path: "the-file",
    bytes: bytes.length,
    read: async (position, length) => {
      assert.ok(position + length <= bytes.length, `${length} bytes at ${position} are in the file`);
      return Buffer.from(bytes.subarray(position, position + length));
    },
  };
}

export function pair(key: string | Buffer, value: string | Buffer = ""): BackendPair {
  return { key: Buffer.from(key), value: Buffer.from(value) };
}

export function boltFile(buckets: Buckets): Buffer {
  const list = Object.entries(buckets).map(([name, pairs]): BoltBucket => ({ name, pairs: () => pairs }));
  const steps = measureBolt(list);
  for (;;) {
    const step = steps.next();
    if (step.done !== true) continue;
    const bytes = Buffer.concat([...boltPages(list, step.value)]);
    assert.equal(bytes.length, step.value.totalBytes);
    return bytes;
  }
}

export function contentOf(buckets: Buckets): Promise<Content> {
  return openBolt(fileOf(boltFile(buckets)));
}

export async function readAll(bytes: Buffer): Promise<Buckets> {
  const content = await openBolt(fileOf(bytes));
  const buckets = new Map<string, BackendPair[]>();
  for (const name of content.buckets) {
    const pairs: BackendPair[] = [];
    for await (const batch of content.batches(name))
      pairs.push(...batch.map(({ key, value }) => ({ key, value })));
    buckets.set(name, pairs);
  }
  return Object.fromEntries(buckets);
}

export function below(random: Random, limit: number): number {
  return Math.floor(random.next() * limit);
}

/** A copy with one random corruption, usually in the header of a 4,096-byte page. */
export function damage(file: Buffer, random: Random): Buffer {
  const bytes = Buffer.from(file);
  const page = () => below(random, Math.floor(bytes.length / 4096)) * 4096;
  const offset = () => page() + below(random, random.next() < 0.7 ? 96 : 4096);
  const at = offset();
  switch (below(random, 6)) {
    case 0:
      return bytes.subarray(0, below(random, bytes.length));
    case 1:
      return bytes.fill(0, at, Math.min(bytes.length, at + 512));
    case 2:
      return bytes.fill(0xff, at, Math.min(bytes.length, at + 4));
    case 3: {
      const from = page();
      file.copy(bytes, page() + 8, from + 8, from + 4096);
      return bytes;
    }
    default:
      bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << below(random, 8)), at);
      return bytes;
  }
}
