import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Random } from "../../../base/random.ts";
import { below, forSeeds, pick } from "../../simulation/fuzz/seeds.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { openBytes } from "./backend-fixture.ts";
import { type DiskEvent, readJournal, watchedDiskEnv } from "./watched-disk.ts";

const SECTOR_BYTES = 512;

// The real LMDB runs once. From the journal of its writes, each seed builds a file that a power failure could leave.
const folder = temporaryFolder("power-cut");
const [original, journal] = [join(folder, "original"), join(folder, "journal")];
const writer = await run(process.execPath, [join(import.meta.dirname, "write-backend.ts")], {
  env: { ...watchedDiskEnv(`${original}-db`), WRITES_JOURNAL: journal },
});
assert.equal(writer.code, 0, writer.stderr);
const hashes = writer.stdout.trim().split("\n");
const events = readJournal(journal);

/** `isKept` is called for each sector of each write. */
function fileAfter(done: readonly DiskEvent[], isKept: (event: DiskEvent, index: number) => boolean): Buffer {
  const file = Buffer.alloc(Math.max(...done.map(({ position, bytes }) => position + bytes.length)));
  for (const [index, event] of done.entries()) {
    for (let at = 0; at < event.bytes.length; at += SECTOR_BYTES)
      if (isKept(event, index)) event.bytes.copy(file, event.position + at, at, at + SECTOR_BYTES);
  }
  return file;
}

/** Picks a random moment after the first commit. Returns the events before it, and the last acknowledged commit. */
function cutAt(random: Random): { done: DiskEvent[]; acknowledged: number } {
  const first = events.findIndex(({ kind }) => kind === "acknowledged") + 1;
  const done = events.slice(0, first + below(random, events.length - first + 1));
  return { done, acknowledged: done.filter(({ kind }) => kind === "acknowledged").length - 1 };
}

test("the journal has every write of LMDB", () => {
  assert.ok(fileAfter(events, () => true).equals(readFileSync(`${original}-db`)));
});

test("LmdbBackend keeps every acknowledged commit, whichever sectors a power failure drops (etcd#11949)", async (report) => {
  await forSeeds({ count: 80, expected: ["the last commit"], report }, async (random) => {
    const { done, acknowledged } = cutAt(random);
    const synced = done.findLastIndex(({ kind }) => kind === "synced");
    const share = pick(random, [0, 0.5, 0.9, 1]);
    const isKept = ({ kind }: DiskEvent, index: number) =>
      index < synced || kind === "writtenThrough" || random.next() < share;
    const hash = await openBytes(fileAfter(done, isKept), folder);
    if (hash === hashes[acknowledged]) return "the last commit";
    assert.equal(hash ?? "refused", hashes[acknowledged + 1]);
    return "the commit under way";
  });
});

test("LmdbBackend opens at a whole commit or reports corruption if the disk ignored syncs", async (report) => {
  await forSeeds({ count: 120, expected: ["named", "a whole commit"], report }, async (random) => {
    const { done } = cutAt(random);
    const from = Math.max(
      done.findIndex(({ kind }) => kind === "acknowledged"),
      done.length - 1 - below(random, 60),
    );
    const share = pick(random, [0.5, 0.9, 0.99]);
    const lostWrites = new Set(done.filter(() => random.next() > share));
    const isBySector = random.next() < 0.5;
    const isKept = (event: DiskEvent, index: number) =>
      index < from || (isBySector ? random.next() < share : !lostWrites.has(event));
    const hash = await openBytes(fileAfter(done, isKept), folder);
    if (hash === undefined) return "named";
    assert.ok(hashes.includes(hash), "the content is that of one commit");
    return "a whole commit";
  });
});
