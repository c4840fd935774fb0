// The real journald. Use it only in `inNamespace`.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { JOURNAL_ENV, JOURNAL_TOOLS } from "../../../support/journal.ts";
import { mustRun } from "../../../support/namespace.ts";
import { startProcess } from "../../../support/process.ts";
import { soon } from "./journal-fixture.ts";

export const MACHINE = "0123456789abcdef0123456789abcdef";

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

export async function startJournald() {
  makeMachine();
  const journald = await restartJournald();
  await soon(() => assert.ok(existsSync(`/run/log/journal/${MACHINE}/system.journal`)));
  return journald;
}

/** Doesn't wait until it accepts messages. */
export function restartJournald() {
  return startProcess(JOURNAL_TOOLS.journald, [], { env: { ...JOURNAL_ENV, SYSTEMD_LOG_TARGET: "console" } });
}

/** Writes to journald as a service's stdout does, with `SyslogLevelPrefix=yes`. */
export function print(lines: readonly string[]): void {
  connect("/run/systemd/journal/stdout").end(`test\n\n6\n1\n0\n0\n0\n${lines.join("\n")}\n`);
}

export function log(messages: readonly string[]): void {
  const args = ["--socket=/run/systemd/journal/dev-log", "--socket-errors=on", "--tag=test"];
  const { status, stderr } = spawnSync("logger", args, { input: messages.join("\n"), encoding: "utf8" });
  assert.equal(status, 0, stderr);
}
