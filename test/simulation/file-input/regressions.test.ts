import { suite, test } from "node:test";
import type { Settings } from "./scenario.ts";
import {
  ackAll,
  append,
  assertHolds,
  copytruncate,
  poll,
  rotate,
  shipped,
  start,
  stop,
  truncate,
} from "./scenario-test.ts";

const remove = { op: "delete" } as const;

suite("the file input", () => {
  for (const naming of ["numbered", "dated", "cyclic", "subfolder"] satisfies Settings["naming"][])
    test(`catches up on two rotations to ${naming} names, and a compression`, () =>
      assertHolds({
        naming,
        ops: [...shipped, stop, append, rotate, append, rotate, append, { op: "compress", file: 1 }],
      }));

  test("resumes in a copytruncate copy, in a large folder", () =>
    assertHolds({ otherFiles: 600, ops: [...shipped, append, copytruncate, append] }));

  test("keeps an unreadable file open, and ships it although it is deleted", () =>
    assertHolds({ ops: [append, { op: "fail reads" }, ...Array.from({ length: 7 }, () => poll), remove] }));

  test("ships each of two files with the same lines", () =>
    assertHolds({ ops: [...shipped, { op: "rotate", repeat: true }] }));

  test("ships no other program's file that reuses a log's inode number, without creation times", async () => {
    const foreign = { op: "append to foreign", name: "a.log.6380" } as const;
    for (const before of [[{ op: "create" } as const, poll], shipped])
      await assertHolds({ hasBirthTimes: false, ops: [...before, stop, remove, foreign] });
  });
});

suite("an exactly-once entry", () => {
  const delivery = "exactly-once";
  const [freeze, thaw] = [{ op: "freeze" }, { op: "thaw" }] as const;

  test("counts a loss once, although the deletion of its position was not committed", () =>
    assertHolds({
      delivery,
      ops: [...shipped, append, poll, stop, remove, start, poll, poll, poll, { op: "crash" }],
    }));

  test("does not ship a deleted file again that its replacement has shipped", () =>
    assertHolds({
      delivery,
      ops: [append, poll, freeze, poll, ackAll, remove, poll, { op: "poll", ms: 70_000 }, ackAll, thaw],
    }));

  test("reports the rest of a deleted file that only the fenced agent has open", () =>
    assertHolds({ delivery, ops: [poll, ackAll, append, poll, remove, freeze, poll, ackAll, thaw] }));

  test("takes no checkpoint from a stale data directory that the topic has dropped", () =>
    assertHolds({
      delivery,
      ops: [
        append,
        poll,
        poll,
        { op: "back up data" },
        ackAll,
        truncate,
        append,
        poll,
        ackAll,
        poll,
        ackAll,
        { op: "restore data" },
      ],
    }));

  test("resumes a deleted file at its newest position after it was fenced", () =>
    assertHolds({ delivery, ops: [...shipped, append, freeze, poll, ackAll, append, remove, thaw] }));
});
