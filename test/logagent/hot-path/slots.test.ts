import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@node-rs/crc32";
import { seededRandom } from "../../../base/random.ts";
import { checksum } from "../../../logagent/hot-path/checksum.ts";
import { returnSlot, SLOT_BYTES, stopLendingSlots, takeSlot } from "../../../logagent/hot-path/slots.ts";
import { RecordBuffers } from "../../../logagent/sink/kafka/records/record-buffers.ts";
import { ChunkPool } from "../../../logagent/source/shared/chunk-pool.ts";

const SLOTS = 10;

test("checksum() of a slot's bytes is their CRC-32C at each length around a fold's limits, and leaves them as they are", () => {
  const random = seededRandom(1);
  const below = (limit: number) => Math.floor(random.next() * limit);
  const slot = takeSlot(SLOT_BYTES) ?? assert.fail("no slot");
  const bytes = Buffer.from(Uint8Array.from(slot, () => below(256)));
  bytes.copy(slot);
  for (const limit of [32, 256, 288, 1000].map((kib) => kib * 1024))
    for (let length = limit - 20; length < limit + 20; length += 1) {
      const [from, before] = [below(64), below(2 ** 32)];
      assert.equal(
        checksum(slot.subarray(from, from + length), before),
        crc32c(bytes.subarray(from, from + length), before),
      );
    }
  assert.ok(slot.equals(bytes));
  returnSlot(slot);
});

test("chunks and batches never share a slot, and give all of them back", async () => {
  const [chunks, batches] = [new ChunkPool(), new RecordBuffers()];
  const { signal } = new AbortController();
  const taken = await Promise.all([1, 2, 3].map(() => chunks.acquire(SLOT_BYTES, { signal })));
  const buffers = Array.from({ length: SLOTS }, () => batches.acquire(SLOT_BYTES));
  assert.equal(takeSlot(SLOT_BYTES), undefined);
  const all = [...taken.map(({ bytes }) => bytes), ...buffers].map((buffer, mark) => buffer.fill(mark));
  assert.ok(all.every((buffer, mark) => buffer.equals(Buffer.alloc(SLOT_BYTES, mark))));

  for (const chunk of taken) chunks.release(chunk);
  for (const buffer of buffers) batches.release(buffer);
  chunks.resize(0);
  const slots = Array.from({ length: SLOTS }, () => takeSlot(SLOT_BYTES) ?? assert.fail("a slot is missing"));
  assert.ok(slots.every(returnSlot));
});

test("takeSlot() gives none after stopLendingSlots()", () => {
  stopLendingSlots();
  assert.equal(takeSlot(SLOT_BYTES), undefined);
});
