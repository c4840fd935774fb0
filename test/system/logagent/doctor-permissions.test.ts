import assert from "node:assert/strict";
import { appendFileSync, chmodSync, mkdirSync, renameSync, utimesSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { command } from "../../../logagent/doctor/checks/format.ts";
import { DoctorFixture } from "../../e2e/doctor/doctor-fixture.ts";
import { startLogstore } from "../../support/harness.ts";
import { inNamespace, mustRun } from "../../support/namespace.ts";
import { eventually } from "../../support/process.ts";

inNamespace(import.meta.filename, () => {
  test("logagent doctor uses the running agent's capabilities, mounts, limits and environment, not root's", async () => {
    await using store = await startLogstore();
    const fixture = new DoctorFixture(store.endpoint);
    const [closed, covered] = [fixture.log("closed.log", 0o000), fixture.log("covered/app.log")];
    for (let number = 0; number < 60; number += 1) fixture.log(`many/${number}.log`);
    const paths = [closed, covered, `${fixture.logs}/many/*.log`];
    await fixture.put(paths.map((one) => ({ path: one, topic: "app" })));
    fixture.configure({ ip: "overridden" });
    const cover = `${command("mount", "-t", "tmpfs", "none", path.dirname(covered))} && exec "$@"`;
    await using _agent = await fixture.startAgent(
      [
        ...["unshare", "--mount", "sh", "-c", cover, "sh"],
        ...["prlimit", "--nofile=100"],
        ...["setpriv", "--bounding-set=-dac_override,-dac_read_search"],
      ],
      { LOGAGENT_IP: "web1" },
    );
    // This limit is local to the user namespace.
    writeFileSync("/proc/sys/user/max_inotify_watches", "1");
    const report = await fixture.doctor();
    report.has("agent", "ok", /checks ran as user root .* from process \d+, in its mount namespace/);
    report.has("config", "ok", /variables? from process/);
    report.has(
      "sources",
      "failed",
      /closed.log: user root cannot read it: it has owner root:root and mode 0000/,
    );
    report.has("sources", "warning", /covered\/app.log: no file matches/);
    report.has(
      "open-files",
      "warning",
      /matches 60 files, but the agent keeps at most 50 open.* limit of 100 open files/,
    );
    report.has("inotify", "ok", /closed.log is polled, because .* (contains a mount point|is on )/);
    report.has("inotify", "ok", /[12] of 3 file entries can be watched/);
    // Three directories, and the 50 open files.
    const [raise] = report.has("inotify", "warning", /1 of 1 watches left, but the agent needs 53/).commands;
    assert.equal(raise, "sysctl -w user.max_inotify_watches=106");
    await fixture.sh([`${raise}`]);
    (await fixture.doctor()).all("ok", "inotify");
    writeFileSync("/proc/sys/user/max_inotify_instances", "2");
    (await fixture.doctor()).has("inotify", "warning", /2 of 2 instances left, but the agent needs 3/);
    writeFileSync("/proc/sys/user/max_inotify_instances", "128");
  });

  test("logagent doctor reports unreadable rotated files, unless they are shipped or predate the agent", async () => {
    await using store = await startLogstore();
    const fixture = new DoctorFixture(store.endpoint);
    const [behind, done, missed] = [
      fixture.log("behind.log"),
      fixture.log("done.log"),
      fixture.log("missed.log"),
    ];
    utimesSync(fixture.log("done.log.9", 0o000), 1e9, 1e9);
    await fixture.put([behind, done, missed].map((one) => ({ path: one, topic: "app" })));
    {
      await using agent = await fixture.startAgent();
      await eventually(() => assert.equal(agent.output().match(/^a line$/gm)?.length, 3));
      await agent.stop();
    }
    await using agent = await fixture.startAgent([
      "setpriv",
      "--bounding-set=-dac_override,-dac_read_search",
    ]);
    // The doctor takes its permissions from this process, which must not see the rotations.
    process.kill(agent.pid, "SIGSTOP");
    using _resume = { [Symbol.dispose]: () => process.kill(agent.pid, "SIGCONT") };
    appendFileSync(behind, "unshipped\n");
    for (const log of [behind, done]) {
      renameSync(log, `${log}.1`);
      chmodSync(`${log}.1`, 0o000);
      writeFileSync(log, "");
    }
    // This file was created and rotated while the agent was paused.
    renameSync(missed, `${missed}.2`);
    fixture.log("missed.log.1", 0o000);
    writeFileSync(missed, "");
    const report = await fixture.doctor();
    report.has("sources", "failed", /cannot read \S+behind.log.1: .*mode 0000.*have unshipped lines/);
    report.has("sources", "warning", /cannot read \S+missed.log.1: .*may have unshipped lines/);
    report.has("sources", "ok", /done.log: 1 file, readable/);
    for (const log of [behind, missed]) chmodSync(`${log}.1`, 0o644);
    (await fixture.doctor()).all("ok", "sources");
  });

  test("logagent doctor reports unreadable files in the directory of a rotated glob", async () => {
    await using store = await startLogstore();
    const fixture = new DoctorFixture(store.endpoint);
    const log = fixture.log("live/app.log");
    utimesSync(fixture.log("archive/older", 0o000), 1e9, 1e9);
    await fixture.put([{ path: log, topic: "app", rotated: "../archive/*" }]);
    {
      await using agent = await fixture.startAgent();
      await eventually(() => assert.match(agent.output(), /^a line$/m));
      await agent.stop();
    }
    await using agent = await fixture.startAgent([
      "setpriv",
      "--bounding-set=-dac_override,-dac_read_search",
    ]);
    process.kill(agent.pid, "SIGSTOP");
    using _resume = { [Symbol.dispose]: () => process.kill(agent.pid, "SIGCONT") };
    (await fixture.doctor()).all("ok", "sources");
    appendFileSync(log, "unshipped\n");
    chmodSync(log, 0o000);
    renameSync(log, `${fixture.logs}/archive/behind`);
    fixture.log("archive/missed", 0o000);
    writeFileSync(log, "");
    const report = await fixture.doctor();
    report.has("sources", "failed", /cannot read \S+archive\/behind: .*have unshipped lines/);
    report.has("sources", "warning", /cannot read \S+archive\/missed: .*may have unshipped lines/);
  });

  test("logagent doctor detects a data folder that is read-only and short of inodes", async () => {
    const fixture = new DoctorFixture("http://127.0.0.1:1");
    mkdirSync(fixture.dataDir);
    mustRun("mount", "-t", "tmpfs", "-o", "size=200m,nr_inodes=4,ro", "none", fixture.dataDir);
    try {
      const report = await fixture.doctor();
      report.has("data", "failed", /read-only mount/);
      await fixture.sh(report.has("disk", "failed", /200 MiB and 3 inodes/).commands);
      report.has("store", "failed", /ECONNREFUSED/);
    } finally {
      mustRun("umount", fixture.dataDir);
    }
  });
});
