import assert from "node:assert/strict";
import { renameSync, symlinkSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { parseEntry } from "../../../../conf/collect/parse-entry.ts";
import { TestJournal } from "../../../support/journal.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

test("a symlink out of allow that is created while journalctl runs is not shipped", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write(["inside"]);
  const { sink, ships, problems } = start();
  await ships(["inside"]);
  const outside = new TestJournal();
  outside.timeUs = journal.timeUs + 1e6;
  outside.reboot();
  outside.write(["outside"]);
  symlinkSync(outside.active, path.join(journal.folder, "other.journal"));
  await soon(() => assert.ok(problems() !== "" || sink.lines().length > 1));
  assert.deepEqual(sink.lines(), ["inside"]);
  assert.match(problems(), /is outside the allow list/);
});

test("a symlink out of allow is not read under any spelling of a machine ID", async (t) => {
  const outside = new TestJournal();
  outside.write(["outside"]);
  for (const name of ["A".repeat(32), "01234567-89ab-cdef-0123-456789abcdef"]) {
    const { journal, start } = journalFixture(t);
    journal.write(["inside"]);
    symlinkSync(outside.folder, path.join(journal.folder, name));
    const { sink, problems } = start();
    await soon(() => assert.ok(problems() !== "" || sink.lines().length > 0));
    assert.deepEqual(sink.lines(), []);
    assert.match(problems(), /is outside the allow list/);
  }
});

test("a secret that redact hides in the message is not shipped in SYSLOG_RAW", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write([{ MESSAGE: "token abc123", SYSLOG_RAW: "<13>app: token abc123\n" }]);
  const { sink } = start({ format: "json", redact: [{ pattern: "^token .*" }] });
  await soon(() => assert.equal(sink.lines().length, 1));
  assert.doesNotMatch(sink.lines().join(), /token/);
});

test("a unit pattern with a descending range is rejected", () => {
  const parsed = (unit: string) => parseEntry({ journal: { units: [unit] }, topic: "t" });
  assert.match(JSON.stringify(parsed("tty[9-1]*")), /ascending character ranges/);
  for (const unit of ["tty[1-9]*", "[!a-z0-9-]", "web-a[xy]"]) assert.equal(parsed(unit).kind, "valid");
});

test("a temporarily unreadable file is not shipped again afterwards", async (t) => {
  const { journal, dataDir, start } = journalFixture(t);
  const old = path.join(journal.folder, "remote-a.journal");
  const aside = path.join(dataDir, "aside");
  journal.write(["old"], old);
  journal.reboot();
  journal.write(["a"]);
  const first = start();
  await first.ships(["old", "a"]);
  await first.stop();

  renameSync(old, aside);
  symlinkSync(old, old);
  journal.write(["b"]);
  const second = start();
  await second.ships(["b"]);
  await second.stop();

  renameSync(aside, old);
  journal.write(["c"]);
  const third = start();
  await third.hasReadAll();
  await third.ships(["c"]);
});
