import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { JOURNAL_ENV, JOURNAL_TOOLS, TestJournal } from "../../../support/journal.ts";
import { inNamespace } from "../../../support/namespace.ts";
import { temporaryFolder } from "../../../support/process.ts";
import { journalFixture } from "./journal-fixture.ts";
import { print, startJournald } from "./journald.ts";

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

inNamespace(import.meta.filename, () => {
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
