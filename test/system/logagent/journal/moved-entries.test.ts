import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { JOURNAL_ENV, JOURNAL_TOOLS, type TestJournal } from "../../../support/journal.ts";
import { journalFixture } from "./journal-fixture.ts";

const TIME_US = 1_600_000_000_000_000;

/** Each group of messages shares one timestamp, like lines that journald read in one go. */
function write(journal: TestJournal, groups: readonly (readonly string[])[]): void {
  const input = groups.flatMap((group, i) =>
    group.map(
      (message) =>
        `__REALTIME_TIMESTAMP=${TIME_US + i}\n__MONOTONIC_TIMESTAMP=${i + 1}\n_BOOT_ID=${"a".repeat(32)}\nMESSAGE=${message}\n\n`,
    ),
  );
  const args = [`--output=${journal.active}`, "-"];
  assert.equal(spawnSync(JOURNAL_TOOLS.remote, args, { input: input.join(""), env: JOURNAL_ENV }).status, 0);
}

for (const [when, later] of [
  ["in this boot", []],
  ["before a reboot", ["next boot"]],
] as const)
  test(`entries that journald moved ${when} are not duplicated`, async (t) => {
    const { journal, start } = journalFixture(t);
    write(journal, [["a"], ["b", "c", "d"]]);
    const first = start();
    await first.ships(["a", "b", "c", "d"]);
    await first.stop();
    rmSync(journal.active);
    write(journal, [["a"], ["b", "c", "d", "e"], ["f"]]);
    if (later.length > 0) journal.write(later);
    const second = start();
    await second.ships(["e", "f", ...later]);
    assert.deepEqual(second.losses(), []);
  });

test("entries near the last one's timestamp are shipped if they are not copies", async (t) => {
  const { journal, start } = journalFixture(t);
  write(journal, [["a"]]);
  const first = start();
  await first.ships(["a"]);
  await first.stop();
  rmSync(journal.active);
  write(journal, [["b", "c"], ["d"]]);
  await start().ships(["b", "c", "d"]);
});

test("entries that journald moved within their series are not duplicated, but identical later lines are all shipped", async (t) => {
  const { journal, start } = journalFixture(t);
  write(journal, [["a"], ["b", "c"]]);
  const first = start();
  await first.ships(["a", "b", "c"]);
  await first.stop();
  journal.writeLastOfFile("ends the file");
  write(journal, [["a"], ["b", "c"], ["d", "d"]]);
  for (const file of journal.archived) rmSync(file);
  const second = start();
  await second.ships(["d", "d"]);
  assert.deepEqual(second.losses(), []);
});
