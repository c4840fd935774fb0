import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { JOURNAL_ENV, JOURNAL_TOOLS, type TestJournal } from "../../support/journal.ts";
import { journalBed } from "./journal-bed.ts";

/** Makes the journal anew, with another series. Each group of messages has one time, as lines that journald has read at once. */
function rewrite(journal: TestJournal, groups: readonly (readonly string[])[]): void {
  const input = groups.flatMap((group, i) =>
    group.map(
      (message) =>
        `__REALTIME_TIMESTAMP=${journal.timeUs - 100 + i}\n__MONOTONIC_TIMESTAMP=${i + 1}\n_BOOT_ID=${"a".repeat(32)}\nMESSAGE=${message}\n\n`,
    ),
  );
  rmSync(journal.active, { force: true });
  const args = [`--output=${journal.active}`, "-"];
  assert.equal(spawnSync(JOURNAL_TOOLS.remote, args, { input: input.join(""), env: JOURNAL_ENV }).status, 0);
}

for (const [when, later] of [
  ["in this boot", []],
  ["before a reboot", ["next boot"]],
] as const)
  test(`entries that journald has moved ${when} do not come twice`, async (t) => {
    const { journal, start } = journalBed(t);
    rewrite(journal, [["a"], ["b", "c", "d"]]);
    const first = start();
    await first.ships(["a", "b", "c", "d"]);
    await first.stop();
    rewrite(journal, [["a"], ["b", "c", "d", "e"], ["f"]]);
    if (later.length > 0) journal.write(later);
    const second = start();
    await second.ships(["e", "f", ...later]);
    assert.deepEqual(second.losses(), []);
  });

test("entries around the time of the last one are shipped if they are no copies", async (t) => {
  const { journal, start } = journalBed(t);
  rewrite(journal, [["a"]]);
  const first = start();
  await first.ships(["a"]);
  await first.stop();
  rewrite(journal, [["b", "c"], ["d"]]);
  await start().ships(["b", "c", "d"]);
});
