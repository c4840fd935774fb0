import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { test } from "node:test";
import { host } from "../../../integration/logagent/standalone-host.ts";
import { numbered, setJournalctl, TestJournal } from "../../../support/journal.ts";

test("run --once ships the journal to its end, and fails if there is no journal", async () => {
  setJournalctl();
  const journal = new TestJournal();
  const { configure, command, shipped } = host();
  configure({
    allow: [`${journal.folder}/**`],
    collect: [{ journal: { directory: journal.folder }, topic: "j" }],
  });
  assert.equal((await command("run", "--once")).code, 1);
  for (const end of [1_000, 2_000]) {
    journal.write(numbered("m", end - 1_000, end));
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, 0, stderr);
    assert.deepEqual(shipped("j").trim().split("\n"), numbered("m", 0, end));
  }
});

for (const hasFailed of [false, true])
  test(`removing an entry after a run --once that has ${hasFailed ? "failed" : "passed"} leaves ${hasFailed ? "a" : "no"} gap`, async () => {
    setJournalctl();
    const journal = new TestJournal();
    const { configure, command } = host();
    const allow = [`${journal.folder}/**`];
    configure({ allow, collect: [{ journal: { directory: journal.folder }, topic: "j" }] });
    journal.write(["shipped"]);
    assert.equal((await command("run", "--once")).code, 0);
    journal.write(["unread"]);
    if (hasFailed) {
      renameSync(journal.folder, `${journal.folder}-away`);
      assert.equal((await command("run", "--once")).code, 1);
      renameSync(`${journal.folder}-away`, journal.folder);
    }
    configure({ allow, collect: [{ path: `${journal.folder}/*.log`, topic: "a" }] });
    await command("run", "--once");
    const { stdout } = await command("audit");
    assert.equal(stdout.includes("it has unread messages"), hasFailed, stdout);
  });
