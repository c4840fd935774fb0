import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@node-rs/crc32";
import { simdModule } from "../../../../../base/simd/module.ts";
import { checksum } from "../../../../../kafka/records/checksum.ts";
import { ChunkPool } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { RecordBuffers } from "../../../../../logagent/outputs/batching/record-buffers.ts";
import {
  CHUNK_SLOTS,
  fitSlotsTo,
  returnSlot,
  SLOT_BYTES,
  takeSlot,
} from "../../../../../logagent/pipeline/encode/slots.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const simd = simdModule() ?? assert.fail("no module");

test("checksum() of slot bytes matches CRC-32C around each fold boundary, and does not modify them", () => {
  const random = seededRandom(1);
  const below = (limit: number) => Math.floor(random.next() * limit);
  const slot = takeSlot("batch", SLOT_BYTES) ?? assert.fail("no slot");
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

test("each slot has the full size, followed by padding for the module's block reads", () => {
  for (const [at, { byteOffset, length }] of simd.slots.entries()) {
    const next = simd.slots[at + 1]?.byteOffset ?? simd.exports.memory.buffer.byteLength;
    assert.deepEqual([length, next - byteOffset - length >= 64], [SLOT_BYTES, true]);
  }
});

test("chunks and batches use separate slots, and all slots are returned", async () => {
  const [chunks, batches] = [new ChunkPool(), new RecordBuffers()];
  const { signal } = new AbortController();
  const inSlots: number[] = [];
  for (let round = 0; round < 2; round += 1) {
    const taken = await Promise.all(Array.from({ length: 12 }, () => chunks.acquire(SLOT_BYTES, { signal })));
    const buffers = Array.from({ length: 12 }, () => batches.acquire(SLOT_BYTES));
    const kinds = [taken.map(({ bytes }) => bytes), buffers];
    const all = kinds.flat().map((buffer, mark) => buffer.fill(mark));
    assert.ok(all.every((buffer, mark) => buffer.equals(Buffer.alloc(SLOT_BYTES, mark))));
    inSlots.push(...kinds.map((kind) => kind.filter(simd.holds).length));
    for (const chunk of taken) chunks.release(chunk);
    for (const buffer of buffers) batches.release(buffer);
  }
  const each = [CHUNK_SLOTS, simd.slots.length - CHUNK_SLOTS];
  assert.deepEqual(inSlots, [...each, ...each]);
});

test("returnSlot() throws if a slot is returned twice", () => {
  const slot = takeSlot("chunk", SLOT_BYTES) ?? assert.fail("no slot");
  returnSlot(slot);
  assert.throws(() => returnSlot(slot), /is released only once/);
});

test("takeSlot() returns no slot under a small memory limit", (t) => {
  t.after(() => fitSlotsTo(Number.POSITIVE_INFINITY));
  fitSlotsTo(200 * 1024 * 1024);
  assert.equal(takeSlot("chunk", SLOT_BYTES), undefined);
});
