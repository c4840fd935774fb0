import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32c } from "@node-rs/crc32";
import { SECTOR_BYTES } from "../../../store/wal/format.ts";
import { FRAME_HEADER_BYTES, paddedFrameBytes } from "../../../store/wal/frame.ts";
import { entry, FOLDER, hardState, texts, WalFixture } from "../../unit/store/wal/wal-fixture.ts";
import { fuzz, mutated, overwritten, readOrRefused } from "./fuzz.ts";
import { below, pick } from "./seeds.ts";

const WAL_ERRORS = /^EWAL(CORRUPT|VERSION|MISMATCH)$/;
const ENTRIES = Array.from({ length: 24 }, (_, i) => entry(i + 1, 1 + (i >> 3), `e${i} `.repeat(i * 9)));
const ENTRIES_PER_FRAME = 2;

/** Writes a WAL of several segments, and returns their paths and contents. */
async function writtenLog(): Promise<readonly (readonly [string, Buffer])[]> {
  const fixture = new WalFixture();
  const { wal } = await fixture.open({ segmentBytes: 6 * 1024 });
  for (let at = 0; at < ENTRIES.length; at += ENTRIES_PER_FRAME)
    await wal.append({ hardState: hardState(3, at), entries: ENTRIES.slice(at, at + ENTRIES_PER_FRAME) });
  await wal.close();
  return (await fixture.segments()).map((path) => [path, Buffer.from(fixture.disk.bytes(path))]);
}
const LOG = await writtenLog();

/** Opens the WAL with one segment replaced. If it opens, an append must also survive a reopen. */
async function openChanged(segmentIndex: number, bytes: Buffer): Promise<readonly string[]> {
  const fixture = new WalFixture();
  fixture.disk.turn = () => Promise.resolve();
  await fixture.disk.makeFolder(FOLDER);
  for (const [index, [path, original]] of LOG.entries()) {
    await (await fixture.disk.open(path, { create: true })).close();
    fixture.disk.overwrite(path, Buffer.from(index === segmentIndex ? bytes : original));
  }
  const opened = await fixture.open();
  const last = opened.entries.at(-1) ?? entry(0, 1);
  const entries = [entry(last.index + 1, last.term)];
  await opened.wal.append({ hardState: opened.hardState, entries });
  await opened.wal.close();
  const again = await fixture.open();
  await again.wal.close();
  assert.deepEqual(texts(again.entries), texts([...opened.entries, ...entries]));
  return texts(opened.entries);
}

/** Returns the offsets of the frames in an intact segment. */
function frameStarts(segment: Buffer): number[] {
  const starts: number[] = [];
  for (let at = SECTOR_BYTES; at < segment.length && segment[at] !== 0;) {
    starts.push(at);
    at += paddedFrameBytes(segment.readUInt32LE(at + 16));
  }
  return starts;
}

test("Wal.open() returns every entry of a damaged log or reports the damage, and treats only the tail as torn", (report) =>
  fuzz({ count: 400, expected: ["read", "refused"], report }, (random) => {
    const segmentIndex = below(random, LOG.length);
    const segment = LOG[segmentIndex]?.[1] ?? assert.fail();
    const sector = below(random, segment.length / SECTOR_BYTES) * SECTOR_BYTES;
    // A synced write that the disk lost reads as zeros.
    const isLost = random.next() < 0.3;
    const bytes = isLost
      ? Buffer.from(segment).fill(0, sector, sector + SECTOR_BYTES)
      : mutated(segment, random);
    const isTruncated = bytes.length !== segment.length;
    const lostMax =
      segmentIndex < LOG.length - 1 ? 0 : isTruncated ? ENTRIES.length : isLost ? ENTRIES_PER_FRAME : 0;
    return readOrRefused(WAL_ERRORS, async () => {
      const found = await openChanged(segmentIndex, bytes);
      assert.deepEqual(found, texts(ENTRIES.slice(0, Math.max(found.length, ENTRIES.length - lostMax))));
    });
  }));

test("Wal.open() reads or rejects garbage with valid CRCs", (report) =>
  fuzz({ count: 400, expected: ["read", "refused"], report }, (random) => {
    const isHeader = random.next() < 0.3;
    const segmentIndex = isHeader ? pick(random, [0, LOG.length - 1]) : LOG.length - 1;
    const segment = LOG[segmentIndex]?.[1] ?? assert.fail();
    if (isHeader) {
      const bytes = overwritten(segment, random, () => 16 + below(random, 76));
      bytes.writeUInt32LE(crc32c(bytes.subarray(0, 92)), 92);
      return readOrRefused(WAL_ERRORS, () => openChanged(segmentIndex, bytes));
    }
    const [before, at = 0] = [undefined, ...frameStarts(segment)].slice(-2);
    const bytes = overwritten(segment, random, () => at + 8 + below(random, FRAME_HEADER_BYTES + 16));
    const chain = segment.readUInt32LE(before === undefined ? 88 : before + 4);
    const payload = bytes.subarray(at + FRAME_HEADER_BYTES).subarray(0, bytes.readUInt32LE(at + 16));
    bytes.writeUInt32LE(crc32c(payload, chain), at + 20);
    bytes.writeUInt32LE(
      crc32c(bytes.subarray(at + 8, at + FRAME_HEADER_BYTES), segment.readUInt32LE(12)),
      at + 4,
    );
    return readOrRefused(WAL_ERRORS, () => openChanged(segmentIndex, bytes));
  }));
