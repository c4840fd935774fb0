import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { JOURNAL_ENV, JOURNAL_TOOLS, numbered, TestJournal } from "../../../support/journal.ts";
import { inNamespace, mustRun } from "../../../support/namespace.ts";
import { startProcess, temporaryFolder } from "../../../support/process.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

const MACHINE = "0123456789abcdef0123456789abcdef";

/** Gives journald a private /run, /var/log and /etc, and keeps it away from the kernel log. */
function makeMachine(): void {
  for (const folder of ["/run", "/var/log"]) mustRun("mount", "-t", "tmpfs", "tmpfs", folder);
  const etc = temporaryFolder("etc");
  mkdirSync(path.join(etc, "systemd"));
  writeFileSync(path.join(etc, "machine-id"), `${MACHINE}\n`);
  writeFileSync(
    path.join(etc, "systemd", "journald.conf"),
    "[Journal]\nReadKMsg=no\nAudit=\nForwardToWall=no\n",
  );
  mustRun("mount", "--bind", etc, "/etc");
}

function log(messages: readonly string[]): void {
  const args = ["--socket=/run/systemd/journal/dev-log", "--socket-errors=on", "--tag=test"];
  const { status, stderr } = spawnSync("logger", args, { input: messages.join("\n"), encoding: "utf8" });
  assert.equal(status, 0, stderr);
}

inNamespace(import.meta.filename, () => {
  test("the local journal is followed from /run to /var and through a rotation, excluding other machines' journals", async (t) => {
    makeMachine();
    await using journald = await startProcess(JOURNAL_TOOLS.journald, [], {
      env: { ...JOURNAL_ENV, SYSTEMD_LOG_TARGET: "console" },
    });
    await soon(() => assert.ok(existsSync(`/run/log/journal/${MACHINE}/system.journal`)));
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const { sink, ships, losses, problems } = start({ journal: { identifiers: ["test"] } });
    log(numbered("m", 0, 5));
    await later(() => assert.deepEqual(sink.lines(), numbered("m", 0, 5)));

    new TestJournal("/var/log/journal/remote").write([{ MESSAGE: "foreign", SYSLOG_IDENTIFIER: "test" }]);
    process.kill(journald.pid, "SIGUSR1");
    await soon(() => assert.ok(!existsSync(`/run/log/journal/${MACHINE}`)));
    log(numbered("m", 5, 10));
    await later(() => assert.deepEqual(sink.lines(), numbered("m", 0, 10)));

    process.kill(journald.pid, "SIGUSR2");
    await soon(() => assert.equal(readdirSync(`/var/log/journal/${MACHINE}`).length, 2));
    log(numbered("m", 10, 15));
    await ships(numbered("m", 0, 15));
    assert.deepEqual([losses(), problems()], [[], ""]);
  });
});
