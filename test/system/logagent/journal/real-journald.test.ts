import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { HEADER_BYTES, parseHeader } from "../../../../logagent/inputs/journal/file-header.ts";
import { JOURNAL_ENV, JOURNAL_TOOLS, numbered, TestJournal } from "../../../support/journal.ts";
import { inNamespace, mustRun } from "../../../support/namespace.ts";
import { startProcess, temporaryFolder } from "../../../support/process.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

const MACHINE = "0123456789abcdef0123456789abcdef";

/** Gives journald a private /run, /var/log and /etc, and keeps it away from the kernel log. */
function makeMachine(): void {
  for (const folder of ["/run", "/var/log", "/etc"]) mustRun("mount", "-t", "tmpfs", "tmpfs", folder);
  mkdirSync("/etc/systemd");
  writeFileSync("/etc/machine-id", `${MACHINE}\n`);
  writeFileSync(
    "/etc/systemd/journald.conf",
    "[Journal]\nReadKMsg=no\nAudit=\nForwardToWall=no\nRateLimitBurst=0\n",
  );
}

async function startJournald() {
  makeMachine();
  const journald = await startProcess(JOURNAL_TOOLS.journald, [], {
    env: { ...JOURNAL_ENV, SYSTEMD_LOG_TARGET: "console" },
  });
  await soon(() => assert.ok(existsSync(`/run/log/journal/${MACHINE}/system.journal`)));
  return journald;
}

/** Writes to journald as a service's stdout does, with `SyslogLevelPrefix=yes`. */
function print(lines: readonly string[]): void {
  connect("/run/systemd/journal/stdout").end(`test\n\n6\n1\n0\n0\n0\n${lines.join("\n")}\n`);
}

/** Runs conmon with an OCI runtime whose container prints the text. */
function printInContainer(text: string): void {
  const cwd = temporaryFolder("conmon");
  const id = "c".repeat(64);
  writeFileSync(path.join(cwd, "text"), text);
  // The container must outlive the runtime, so that conmon reaps it.
  const runtime = `#!/bin/sh\n(while kill -0 $$ 2>/dev/null; do :; done; cat ${cwd}/text) &\nprintf $! >${cwd}/pid\n`;
  writeFileSync(path.join(cwd, "runtime"), runtime, { mode: 0o755 });
  const args = [
    ...[
      "--sync",
      "--cid",
      id,
      "--cuuid",
      id,
      "--name",
      "test",
      "--log-tag",
      "test",
      "--log-path",
      "journald:",
    ],
    ...["--runtime", `${cwd}/runtime`, "--container-pidfile", `${cwd}/pid`, "--socket-dir-path", "/run"],
  ];
  const { status, stderr } = spawnSync(JOURNAL_TOOLS.conmon, args, {
    cwd,
    env: JOURNAL_ENV,
    timeout: 30_000,
  });
  assert.equal(status, 0, String(stderr));
}

function log(messages: readonly string[]): void {
  const args = ["--socket=/run/systemd/journal/dev-log", "--socket-errors=on", "--tag=test"];
  const { status, stderr } = spawnSync("logger", args, { input: messages.join("\n"), encoding: "utf8" });
  assert.equal(status, 0, stderr);
}

/** Starts a flush, and pauses journald as soon as it has copied some entries. */
function pauseInFlush(pid: number): void {
  const directory = `/var/log/journal/${MACHINE}`;
  const header = Buffer.alloc(HEADER_BYTES);
  const copied = () => {
    if (!existsSync(`${directory}/system.journal`)) return 0;
    const fd = openSync(`${directory}/system.journal`, "r");
    readSync(fd, header, 0, HEADER_BYTES, 0);
    closeSync(fd);
    return parseHeader({ directory, name: "system.journal" }, header)?.entries ?? 0;
  };
  mkdirSync("/var/log/journal");
  process.kill(pid, "SIGUSR1");
  for (const endMs = Date.now() + 60_000; copied() < 10;) assert.ok(Date.now() < endMs, "no flush began");
  process.kill(pid, "SIGSTOP");
}

inNamespace(import.meta.filename, () => {
  test("the local journal is followed from /run to /var and through a rotation, excluding other machines' journals", async (t) => {
    await using journald = await startJournald();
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

  test("no line is repeated if the agent looks at /var in the middle of a flush", async (t) => {
    await using journald = await startJournald();
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const first = start({ journal: { identifiers: ["test"] } });
    print(numbered("m", 0, 20_000));
    await later(() => assert.equal(first.sink.lines().length, 20_000));
    await first.hasReadAll();
    await first.stop();

    pauseInFlush(journald.pid);
    const { sink, runs, losses, problems } = start({ journal: { identifiers: ["test"] } });
    await runs().finally(() => process.kill(journald.pid, "SIGCONT"));
    await soon(() => assert.ok(!existsSync(`/run/log/journal/${MACHINE}`)));
    log(["last"]);
    await later(() => assert.equal(sink.lines().at(-1), "last"));
    assert.deepEqual([sink.lines().length, losses(), problems()], [1, [], ""]);
  });

  test("rules that end in $ match the lines that conmon writes", async (t) => {
    await using _ = await startJournald();
    const long = "x".repeat(8182);
    printInContainer(`${long} token=madeup\nGET /healthz\nlogin token=madeup\r\nlast\n`);
    const { ships } = journalFixture(t, new TestJournal(), null).start({
      journal: { identifiers: ["test"] },
      exclude: ["healthz$"],
      redact: [{ pattern: "token=\\w+$" }],
    });
    await ships([`${long} ***`, "login ***", "last"]);
  });

  test("a line that journald splits is filtered and masked as a whole", async (t) => {
    await using _ = await startJournald();
    const upToSplit = (bytes: number) => "x".repeat(48 * 1024 - bytes);
    print([
      `${upToSplit(10)}Bearer madeup end`,
      `${upToSplit(7)}Bearer madeup end`,
      `<4>${upToSplit(13)}Bearer madeup end`,
      `<7>${upToSplit(13)}Bearer madeup end`,
      "last",
    ]);
    const { ships } = journalFixture(t, new TestJournal(), null).start({
      journal: { identifiers: ["test"], priority: "info" },
      redact: [{ pattern: "Bearer \\w+" }],
    });
    await ships([...[10, 7, 13].map((bytes) => `${upToSplit(bytes)}*** end`), "last"]);
  });
});
