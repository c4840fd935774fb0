import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { numbered, REAL_JOURNALCTL, setJournalctl, type TestJournal } from "../../../support/journal.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

function vacuum(journal: TestJournal): void {
  journal.shown("--vacuum-size=1");
  assert.deepEqual(journal.archived, []);
}

/** Zeroes the headers of the entry objects with these sequence numbers. */
function damage(file: string, isDamaged: (seqnum: number) => boolean): void {
  const bytes = readFileSync(file);
  const number = (at: number) => Number(bytes.readBigUInt64LE(at));
  for (let at = number(88); at <= number(136);) {
    const size = number(at + 8);
    if (bytes[at] === 3 && isDamaged(number(at + 16))) bytes.fill(0, at, at + 16);
    at += Math.ceil(size / 8) * 8;
  }
  writeFileSync(file, bytes);
}

test("entries vacuumed while the agent was offline are reported as one loss, with their count", async (t) => {
  const { journal, start, stored } = journalFixture(t);
  journal.write(["shipped"]);
  const first = start();
  await first.ships(["shipped"]);
  await first.stop();
  journal.write(numbered("lost", 0, 39));
  journal.writeLastOfFile("lost too");
  journal.write(["kept"]);
  vacuum(journal);
  // The first run stops without an acknowledgement.
  for (const autoAck of [false, true]) {
    const { ships, losses, task, stop } = start({}, { autoAck });
    await ships(["kept"]);
    assert.deepEqual(losses(), ["up to 40 entries vacuumed or deleted before they were read"]);
    assert.deepEqual([task.status.journal.entriesLost, task.status.lossesUnknown], [40, 1]);
    await stop();
  }
  assert.equal((await stored())?.losses.entries, 40);
});

test("vacuuming causes no loss for a quiet unit's last entry, or for entries from before the first start", async (t) => {
  const { journal, start } = journalFixture(t);
  const quiet = (MESSAGE: string) => ({ MESSAGE, _SYSTEMD_UNIT: "quiet.service" });
  journal.writeLastOfFile("before the first start");
  journal.write([quiet("long ago"), ...numbered("noise", 0, 50)]);
  vacuum(journal);
  journal.writeLastOfFile("noise");
  const first = start({ journal: { units: ["quiet"] } });
  await first.hasReadAll();
  await first.stop();
  journal.write([quiet("again")]);
  vacuum(journal);
  const second = start({ journal: { units: ["quiet"] } });
  await second.ships(["again"]);
  assert.deepEqual([first.sink.lines(), second.losses()], [["long ago"], []]);
});

test("while the topic is blocked, the backlog is reported, and each entry is shipped or counted as lost", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(["first"]);
  const { sink, task, ships } = start();
  await ships(["first"]);
  sink.closeTopic("t");
  for (const file of ["a", "b", "c"]) {
    journal.write(numbered(`${"x".repeat(300)}${file}`, 0, 1499));
    journal.writeLastOfFile(file);
  }
  journal.write(["last"]);
  await later(() => assert.ok(task.status.journal.entriesBehind > 4000 && task.status.bytesBehind > 1e6));
  assert.equal(task.status.state, "waiting");
  vacuum(journal);
  sink.openTopic("t");
  await later(() => assert.equal(sink.lines().at(-1), "last"));
  const { entriesLost, entriesBehind } = task.status.journal;
  assert.ok(entriesLost > 0);
  assert.deepEqual([new Set(sink.lines()).size + entriesLost, entriesBehind], [4502, 0]);
});

test("a file that is deleted between two others is a loss", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.writeLastOfFile("first");
  const first = start();
  await first.ships(["first"]);
  await first.stop();
  journal.writeLastOfFile("deleted");
  journal.write(["last"]);
  rmSync(journal.archived[1] ?? "");
  const second = start();
  await second.ships(["last"]);
  assert.equal(second.task.status.journal.entriesLost, 1);
});

test("a volatile journal lost in a reboot is a loss of unknown size, and the new one is shipped despite its clock", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write(["before"]);
  const first = start();
  await first.ships(["before"]);
  await first.stop();
  rmSync(journal.active);
  journal.reboot();
  journal.timeUs -= 3600e6;
  journal.write(["after 1", "after 2"]);
  const second = start();
  await second.ships(["after 1", "after 2"]);
  assert.deepEqual(second.losses(), ["entries gone with the journal of an earlier boot"]);
});

test("damaged entries are a loss, and those around them are shipped", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(["m1"]);
  const first = start();
  await first.ships(["m1"]);
  await first.stop();
  journal.write(numbered("m", 2, 21));
  journal.writeLastOfFile("m21");
  journal.write(["m22"]);
  damage(journal.archived[0] ?? "", (seqnum) => seqnum === 14 || seqnum === 15);
  const { sink, losses } = start();
  await later(() => assert.equal(sink.lines().at(-1), "m22"));
  assert.deepEqual(sink.lines(), [...numbered("m", 2, 14), ...numbered("m", 16, 23)]);
  assert.deepEqual(losses(), ["up to 2 entries in a file that is damaged, or that journalctl cannot read"]);
});

for (const kind of ["quiet", "busy"])
  test(`the damaged end of a file that a crash left is one loss, in a ${kind} journal`, async (t) => {
    const { journal, start, later } = journalFixture(t);
    journal.write(numbered("m", 1, 11));
    damage(journal.active, (seqnum) => seqnum > 7);
    writeFileSync(
      journal.active.replace(".journal", "@0005f5e100000000-0123456789abcdef.journal~"),
      readFileSync(journal.active),
    );
    rmSync(journal.active);
    journal.reboot();
    journal.write(["next boot"]);
    const first = start();
    await first.ships([...numbered("m", 1, 8), "next boot"]);
    await later(() => {
      if (kind === "busy") journal.write(["more"]);
      assert.equal(first.task.status.journal.entriesLost, 3);
    });
    await first.stop();
    const second = start();
    await second.hasReadAll();
    assert.deepEqual(
      [second.sink.lines().filter((line) => line !== "more"), second.losses().length],
      [[], 1],
    );
  });

test("the damaged end of a file that keeps its name is one loss, and no lasting problem", async (t) => {
  const { journal, start, later } = journalFixture(t);
  const ofUser = path.join(journal.folder, "user-1000.journal");
  journal.write(numbered("m", 1, 11), ofUser);
  damage(ofUser, (seqnum) => seqnum > 7);
  journal.reboot();
  journal.write(["next boot"]);
  const { ships, task, problems } = start();
  await ships([...numbered("m", 1, 8), "next boot"]);
  await later(() => {
    const { entriesLost, entriesBehind } = task.status.journal;
    assert.deepEqual([entriesLost, entriesBehind, problems()], [3, 0, ""]);
  });
});

test("a file that journalctl cannot read at all is one loss, and does not block other folders", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(numbered("m", 0, 5));
  truncateSync(journal.active, 4096);
  const { task, problems } = start();
  await later(() => {
    const { entriesLost, entriesBehind } = task.status.journal;
    assert.deepEqual([entriesLost, entriesBehind, problems()], [5, 0, ""]);
  });
});

test("messages that journald has suppressed are a loss of their unit", async (t) => {
  const { journal, start } = journalFixture(t);
  const note = (MESSAGE: string, _TRANSPORT = "driver") => ({
    MESSAGE,
    _TRANSPORT,
    MESSAGE_ID: "a596d6fe7bfa4994828e72309e95d61e",
  });
  journal.write([
    note("Suppressed 12 messages from web.service"),
    note("Suppressed 500 messages from db.service"),
    note("Suppressed 7 messages from web.service", "journal"),
    note("Suppressed 3 messages from web.service"),
  ]);
  const { hasReadAll, losses } = start({ journal: { units: ["web"] } });
  await hasReadAll();
  assert.deepEqual(losses(), ["up to 15 entries suppressed by the rate limit of journald"]);
});

test("entries that one journalctl skips are fetched by the next", async (t) => {
  const { journal, start, dataDir } = journalFixture(t);
  journal.write([{ MESSAGE: "a", SKIP: "no" }, "passed over", { MESSAGE: "c", SKIP: "no" }]);
  const once = `[ "$1" = --follow ] && mkdir '${dataDir}/once' 2>/dev/null && set -- "$@" SKIP=no`;
  setJournalctl(`${once}; exec ${REAL_JOURNALCTL} "$@"`);
  const { ships, losses } = start();
  await ships(["a", "passed over", "c"]);
  assert.deepEqual([losses(), existsSync(`${dataDir}/once`)], [[], true]);
});

test("an entry that journalctl shows without its message, because it is being written, is read again", async (t) => {
  const { journal, start, dataDir, clock } = journalFixture(t);
  journal.write(["a"]);
  const pipe = `'${dataDir}/pipe'`;
  const hide = `grep --line-buffered -v '^MESSAGE=b$' <${pipe} & exec >${pipe}`;
  setJournalctl(`if [ "$1" = --follow ] && mkfifo ${pipe}; then ${hide}; fi; exec ${REAL_JOURNALCTL} "$@"`);
  const { sink, ships, losses } = start();
  const shipsAfterPause = (lines: readonly string[]) =>
    soon(() => {
      clock.advance(100);
      assert.deepEqual(sink.lines(), lines);
    });
  await ships(["a"]);
  journal.write(["b", "c"]);
  await shipsAfterPause(["a", "b", "c"]);
  journal.write([{ NO_MESSAGE: "at all" }, "d"]);
  await shipsAfterPause(["a", "b", "c", "", "d"]);
  assert.deepEqual(losses(), []);
});
