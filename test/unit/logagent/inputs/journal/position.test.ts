import assert from "node:assert/strict";
import { test } from "node:test";
import { cursorAt } from "../../../../../logagent/inputs/journal/cursor.ts";
import type { JournalFile } from "../../../../../logagent/inputs/journal/file-header.ts";
import { classifyGap } from "../../../../../logagent/inputs/journal/gaps.ts";
import {
  advancedTo,
  filesToFollow,
  initialPosition,
  pendingFiles,
  unreadFiles,
} from "../../../../../logagent/inputs/journal/position.ts";

const [RUNTIME, SYSTEM, BOOT] = ["a".repeat(32), "c".repeat(32), "b".repeat(32)];

/** Has one entry for each microsecond. */
function file(
  directory: string,
  seqnumId: string,
  [fromUs, toUs]: [number, number],
  firstSeqnum = 1,
): JournalFile {
  const entries = toUs - fromUs + 1;
  return {
    id: `${directory}${fromUs}`,
    directory,
    seqnumId,
    isUserJournal: false,
    isArchived: false,
    entries,
    bytes: 0,
    head: { seqnum: firstSeqnum, timeUs: fromUs },
    tail: { seqnum: firstSeqnum + entries - 1, timeUs: toUs, bootId: BOOT, monotonicUs: toUs },
  };
}

const runtime = file("/run", RUNTIME, [100, 199]);
const followed = (files: JournalFile[]) =>
  filesToFollow(initialPosition([runtime], "end"), files)[0]?.directory;

// systemd 254 and later keep the seqnum ID in a flush.
for (const [version, seqnumId, firstSeqnum] of [
  [252, SYSTEM, 1],
  [254, RUNTIME, 101],
] as const)
  test(`/var is followed once a flush by systemd ${version} has copied the last entry read`, () => {
    const copiedTo = (timeUs: number) =>
      followed([file("/var", seqnumId, [100, timeUs], firstSeqnum), runtime]);
    assert.deepEqual([100, 198, 199, 250].map(copiedTo), ["/run", "/run", "/var", "/var"]);
  });

test("the seqnums that a failed flush by systemd 254 has used up are no loss, but later ones are", () => {
  const files = [file("/var", RUNTIME, [100, 119], 101), runtime, file("/run", RUNTIME, [300, 309], 121)];
  const gapBefore = (seqnum: number) => {
    const cursor = cursorAt({ seqnumId: RUNTIME, seqnum, timeUs: 300 }, { bootId: BOOT, monotonicUs: 300 });
    return classifyGap(initialPosition([runtime], "end"), { cursor, missing: seqnum - 101 }, files);
  };
  assert.deepEqual([followed(files), gapBefore(121), gapBefore(122)], ["/run", "harmless", "not shown"]);
});

test("the copies of a failed flush stay read after journald has begun another file in /run", () => {
  const next = file("/run", "e".repeat(32), [300, 309]);
  const position = initialPosition([runtime, next], "end");
  assert.deepEqual(unreadFiles(position, [file("/var", SYSTEM, [100, 119]), runtime, next]), []);
});

test("a leftover in /run neither hides entries in /var after the clock is set back, nor is followed", () => {
  const read = file("/var", RUNTIME, [200, 299], 101);
  const afterStep = file("/var", RUNTIME, [150, 159], 201);
  const position = initialPosition([read, runtime], "end");
  assert.deepEqual(unreadFiles(position, [read, afterStep, runtime]), [afterStep]);
  assert.deepEqual(filesToFollow(position, [read, runtime]), [read]);
});

test("unread entries in /var from before the boot are not taken for a flush", () => {
  assert.equal(followed([file("/var", SYSTEM, [1, 50]), runtime]), "/var");
});

test("new entries in /var end the wait for a flush that has failed", () => {
  const rotated = [file("/var", SYSTEM, [100, 150]), file("/var", SYSTEM, [200, 201], 52)];
  assert.equal(followed([...rotated, runtime]), "/var");
});

test("a flushed file is passed only once it is gone, and a later entry of its boot is read", () => {
  const copy = file("/var", SYSTEM, [100, 250]);
  const isPending = (monotonicUs: number, present: JournalFile[], bootId = BOOT) => {
    const cursor = cursorAt({ seqnumId: SYSTEM, seqnum: 1, timeUs: 500 }, { bootId, monotonicUs });
    const position = advancedTo(initialPosition([runtime], "beginning"), cursor);
    return pendingFiles(position, { earlier: [runtime], present }).length > 0;
  };
  assert.equal(isPending(200, [copy]), false);
  assert.equal(isPending(199, [copy]), true);
  assert.equal(isPending(200, [copy, runtime]), true);
  assert.equal(isPending(200, [copy], "d".repeat(32)), true);
});
