import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { Random } from "../../../../../../base/random.ts";
import { DiskBuffer } from "../../../../../../logagent/inputs/syslog/buffer/disk-buffer.ts";
import { MemoryDisk } from "../../../../../support/fakes/memory-disk.ts";
import { recordedLog } from "../../../../../support/fakes/recorded-log.ts";
import { TEST_SEED } from "../../../../../support/seed.ts";
import { seededRandom } from "../../../../../support/simulation/seeded-random.ts";
import { seedsFrom } from "../../../../../support/simulation/seeds-from.ts";

const FOLDER = "/data/buffers/one";
const LIMIT_BYTES = 16 * 1024;
const SEEDS = process.env.FUZZ_SEED
  ? [Number(process.env.FUZZ_SEED)]
  : seedsFrom(TEST_SEED, 60 * Number(process.env.FUZZ_TIMES ?? 1));
const { log: logger } = recordedLog();
/** One second passes in twenty turns of the event loop. */
const clock = {
  async sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }) {
    for (let left = ms; left > 0 && !options?.signal?.aborted; left -= 50) await turn();
  },
};

async function open(disk: MemoryDisk, random: Random): Promise<DiskBuffer> {
  const buffer = await DiskBuffer.open({
    disk: disk.forProcess(),
    folder: FOLDER,
    clock,
    random,
    logger,
    onChange: () => undefined,
  });
  await buffer.configure({ limitBytes: LIMIT_BYTES, entry: {} });
  return buffer;
}

function add(buffer: DiskBuffer, text: string): void {
  buffer.add(Buffer.from(text), { peer: { address: "127.0.0.1", port: 9 }, atMs: 5, isContinuation: false });
}

async function addSynced(buffer: DiskBuffer, texts: readonly string[]): Promise<void> {
  for (const text of texts) {
    add(buffer, text);
    while (buffer.unsyncedBytes > 0) await turn();
  }
}

/** All unacknowledged messages. A damaged range has the text "lost". */
async function contentOf(buffer: DiskBuffer) {
  const { acked, frame, synced } = buffer.state;
  const found: { text: string; pos: string; to: number; frame: number }[] = [];
  for (let at = frame; at < synced;) {
    const reading = await buffer.read(at);
    if (reading.kind === "damaged") found.push({ text: "lost", pos: "", to: reading.to, frame: reading.to });
    else
      found.push(
        ...reading.messages.map((one) => ({
          ...one,
          text: String(one.bytes),
          pos: `${reading.id}:${one.from}`,
        })),
      );
    at = reading.to;
  }
  return found.filter(({ to }) => to > acked);
}

const textsOf = async (buffer: DiskBuffer) => (await contentOf(buffer)).map(({ text }) => text);
const segmentsOf = async (disk: MemoryDisk) =>
  (await disk.list(FOLDER)).filter((name) => name.endsWith(".seg")).map((name) => `${FOLDER}/${name}`);

test("DiskBuffer keeps every synced message, its order and its pos across power losses and I/O errors [slow]", async () => {
  for (const seed of SEEDS)
    await simulate(seed).catch((cause: unknown) => assert.fail(new Error(`FUZZ_SEED=${seed}`, { cause })));
});

async function simulate(seed: number): Promise<void> {
  const random = seededRandom(seed);
  const pick = (count: number) => Math.floor(random.next() * count);
  const disk = new MemoryDisk();
  const owed = new Set<string>();
  const textAt = new Map<string, string>();
  const posOf = new Map<string, string>();
  let next = 0;
  const verify = async (buffer: DiskBuffer) => {
    const content = await contentOf(buffer);
    const numbers = content.map(({ text }) => Number.parseInt(text, 10));
    assert.ok(
      numbers.every((number, index) => number > (numbers[index - 1] ?? -1)),
      `in order, once and undamaged: ${numbers}`,
    );
    for (const { text, pos } of content) {
      assert.deepEqual([textAt.get(pos) ?? text, posOf.get(text) ?? pos], [text, pos]);
      textAt.set(pos, text);
      posOf.set(text, pos);
    }
    return content;
  };
  for (let run = 0; run < 6; run++) {
    disk.powerOffAfter(pick(120));
    let buffer: DiskBuffer | undefined;
    try {
      buffer = await open(disk, random);
      const there = new Set((await verify(buffer)).map(({ text }) => text));
      assert.deepEqual([...owed.difference(there)], []);
      for (let step = 0; step < 60 && !disk.isPowerOff; step++) {
        for (let count = pick(4); count > 0 && buffer.freeBytes > 0; count--)
          add(buffer, `${next++} ${"x".repeat(pick(900))}`);
        if (pick(25) === 0)
          disk.failNth(pick(2) === 0 ? "write" : "sync", 1, pick(2) === 0 ? "ENOSPC" : "EIO");
        await turn();
        if (pick(3) > 0) continue;
        const content = await verify(buffer);
        for (const { text } of content) owed.add(text);
        for (const { text, to, frame } of content.slice(0, pick(content.length + 2))) {
          buffer.acknowledge({ acked: to, frame });
          owed.delete(text);
        }
      }
    } catch (error) {
      if (error instanceof assert.AssertionError || !/power|injected/.test(String(error))) throw error;
    }
    disk.crash({ random });
    await buffer?.close();
  }
}

/** Twelve messages in three segments. */
async function filled() {
  const random = seededRandom(1);
  const disk = new MemoryDisk();
  const texts = Array.from({ length: 12 }, (_, number) => `${number} `.padEnd(500, "x"));
  const buffer = await open(disk, random);
  await addSynced(buffer, texts);
  await buffer.close();
  const numbersAfterStart = async () => {
    const again = await open(disk, random);
    await addSynced(again, ["new"]);
    const content = await textsOf(again);
    await again.close();
    return content.map((text) => text.split(" ")[0]).join(" ");
  };
  return { disk, segments: await segmentsOf(disk), numbersAfterStart };
}

const flip = (at: number) => (disk: MemoryDisk, path: string) => {
  const bytes = Buffer.from(disk.bytes(path));
  const index = (bytes.length + at) % bytes.length;
  bytes.writeUInt8(bytes.readUInt8(index) ^ 0x40, index);
  disk.overwrite(path, bytes);
};
const DAMAGES: readonly (readonly [string, number, (disk: MemoryDisk, path: string) => unknown, string])[] = [
  ["a changed byte", 1, flip(700), "0 1 2 3 4 lost 6 7 8 9 10 11 new"],
  ["a changed length", 0, flip(9), "lost 1 2 3 4 5 6 7 8 9 10 11 new"],
  ["a changed last byte, which is no torn end", 2, flip(-1), "0 1 2 3 4 5 6 7 8 9 10 lost new"],
  [
    "a shortened segment",
    2,
    (disk, path) => disk.overwrite(path, disk.bytes(path).subarray(0, 600)),
    "0 1 2 3 4 5 6 7 8 lost new",
  ],
  ["a missing first segment", 0, (disk, path) => disk.remove(path), "lost 4 5 6 7 8 9 10 11 new"],
  ["a missing segment", 1, (disk, path) => disk.remove(path), "0 1 2 3 lost 8 9 10 11 new"],
  ["a missing last segment", 2, (disk, path) => disk.remove(path), "0 1 2 3 4 5 6 7 lost new"],
];

for (const [name, index, damage, expected] of DAMAGES) {
  test(`DiskBuffer.read() reports ${name}, and recovers the messages after it`, async () => {
    const { disk, segments, numbersAfterStart } = await filled();
    await damage(disk, segments[index] as string);
    assert.equal(await numbersAfterStart(), expected);
  });
}

test("DiskBuffer.open() recovers without its state file, and treats a bad frame before valid ones as damage", async () => {
  const { disk, segments, numbersAfterStart } = await filled();
  disk.overwrite(`${FOLDER}/state.json`, Buffer.from("{"));
  flip(700)(disk, segments[2] as string);
  assert.equal(await numbersAfterStart(), "0 1 2 3 4 5 6 7 8 lost 10 11 new");
});

test("DiskBuffer.open() leaves the folder of a newer agent alone", async () => {
  const { disk, segments } = await filled();
  disk.overwrite(`${FOLDER}/state.json`, Buffer.from('{"version":2}'));
  await assert.rejects(open(disk, seededRandom(2)), { code: "EVERSION" });
  assert.deepEqual(await segmentsOf(disk), segments);
});

test("DiskBuffer deletes all acknowledged messages when it is idle", async () => {
  const { disk } = await filled();
  const buffer = await open(disk, seededRandom(2));
  await addSynced(buffer, ["new"]);
  buffer.acknowledge({ acked: buffer.state.synced, frame: buffer.state.synced });
  while (buffer.freeBytes < LIMIT_BYTES) await turn();
  assert.deepEqual(await segmentsOf(disk), []);
  await buffer.close();
});

test("DiskBuffer.close() returns the number of bytes that it could not write", async () => {
  const disk = new MemoryDisk();
  const buffer = await open(disk, seededRandom(1));
  disk.powerOffAfter(0);
  add(buffer, "seven b");
  assert.equal(await buffer.close(), 7);
});
