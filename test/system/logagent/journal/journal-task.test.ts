import assert from "node:assert/strict";
import { chmodSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { progressPath } from "../../../../logagent/inputs/journal/checkpointer.ts";
import {
  type Fields,
  numbered,
  REAL_JOURNALCTL,
  setJournalctl,
  TestJournal,
} from "../../../support/journal.ts";
import { journalFixture, soon } from "./journal-fixture.ts";

const NOBODY = 65_534;

test("a journal task ships binary, long and empty messages as they are, and follows across a rotation", async (t) => {
  const { journal, start } = journalFixture(t);
  const binary = Buffer.from([0, 255, 10, 27, 10]);
  const long = "x".repeat(300_000);
  journal.write(["one", "two\nlines", { MESSAGE: binary }, long, { NO_MESSAGE: "here" }, "one"]);
  const first = ["one", "two\nlines", binary.toString("latin1"), long, "", "one"];
  const { ships, losses } = start();
  await ships(first);
  journal.writeLastOfFile("last");
  journal.write(["next file"]);
  await ships([...first, "last", "next file"]);
  assert.deepEqual([journal.archived.length, losses()], [1, []]);
});

test("a JSON record has the time and the fields of its entry", async (t) => {
  const { journal, start } = journalFixture(t);
  const fields = {
    _SYSTEMD_UNIT: "a.service",
    _PID: "7",
    PRIORITY: "4",
    _COMM: "a",
    TAG: ["x", "y"],
    CORE: "z".repeat(20_000),
  };
  journal.write([{ MESSAGE: "m", _SOURCE_REALTIME_TIMESTAMP: "1600000000000042", ...fields }, "plain"]);
  const { sink } = start({ format: "json" });
  await soon(() => assert.equal(sink.arrived.length, 2));
  const [rich, plain] = sink.lines().map((line) => JSON.parse(line));
  assert.deepEqual([rich.time, plain.time], ["2020-09-13T12:26:40.000042Z", "2023-11-14T22:13:20.000001Z"]);
  assert.deepEqual(rich.attributes, {
    app: "a",
    pid: "7",
    priority: 4,
    unit: "a.service",
    bootId: `${"b".repeat(31)}1`,
    journal: { _COMM: "a", TAG: ["x", "y"], CORE: "[truncated]" },
  });
});

test("the filters select the same entries as journalctl's", async (t) => {
  const journal = new TestJournal();
  const writers: Fields[] = [
    { _SYSTEMD_UNIT: "web.service", _SYSTEMD_SLICE: "app.slice", SYSLOG_IDENTIFIER: "nginx" },
    { _SYSTEMD_UNIT: "web@2.service", SYSLOG_IDENTIFIER: ["other", "nginx"] },
    { _SYSTEMD_UNIT: "web.socket", SYSLOG_IDENTIFIER: "--since=$(x)" },
    { _PID: "1", UNIT: "web.service" },
    { _PID: "2", UNIT: "web.service" },
    { _UID: "0", OBJECT_SYSTEMD_UNIT: "web.service" },
    { _UID: "5", OBJECT_SYSTEMD_UNIT: "web.service" },
    { _UID: "0", COREDUMP_UNIT: "web.service", MESSAGE_ID: "fc2e22bc6ee647b6b90729ab34a250b1" },
    { _UID: "0", COREDUMP_UNIT: "web.service" },
  ];
  const priorities: Fields[] = [{}, { PRIORITY: "3" }, { PRIORITY: "6" }, { PRIORITY: "7" }];
  journal.write(
    writers.flatMap((writer, i) =>
      priorities.map((priority, j) => ({ MESSAGE: `${i}.${j}`, ...writer, ...priority })),
    ),
  );
  const cases: [object, string[]][] = [
    [{ units: ["web"] }, ["--unit=web"]],
    [{ units: ["web.socket", "app.slice"] }, ["--unit=web.socket", "--unit=app.slice"]],
    [{ units: ["web@[0-9].s*"] }, ["--unit=web@[0-9].s*"]],
    [{ units: ["web.service"], priority: "info" }, ["--unit=web.service", "--priority=info"]],
    [{ priority: "debug" }, ["--priority=debug"]],
    [{ identifiers: ["nginx"], priority: "err" }, ["--identifier=nginx", "--priority=err"]],
    [{ identifiers: ["--since=$(x)"] }, ["--identifier=--since=$(x)"]],
  ];
  for (const [filters, args] of cases) {
    const { sink, hasReadAll } = journalFixture(t, journal).start({ journal: filters });
    await hasReadAll();
    assert.notDeepEqual(sink.lines(), []);
    assert.deepEqual(sink.lines(), journal.shown(...args), args.join(" "));
  }
});

test("the stored cursor advances only over acknowledged entries, and a resent entry keeps its pos", async (t) => {
  const { journal, start, later, stored } = journalFixture(t);
  journal.write(["a", "b"]);
  const first = start({}, { autoAck: false });
  await first.ships(["a", "b"]);
  journal.write(["c"]);
  await first.ships(["a", "b", "c"]);
  while (first.sink.unackedDeliveries > 1) first.sink.ack(0);
  await later(async () => assert.equal((await stored())?.position?.last?.seqnum, 2));
  await first.stop();
  const second = start({ topic: "other" });
  await second.ships(["c"]);
  assert.deepEqual({ ...second.sink.arrived[0], topic: "t" }, first.sink.arrived[2]);
});

test("a named entry keeps its cursor when its filters change, and misses nothing after it", async (t) => {
  const { journal, start } = journalFixture(t);
  const of = (name: string, text: string) => ({ MESSAGE: text, SYSLOG_IDENTIFIER: name });
  journal.write([of("b", "old b"), of("a", "old a")]);
  const first = start({ journal: { identifiers: ["a"] } });
  await first.ships(["old a"]);
  await first.stop();
  journal.write([of("b", "new b"), of("a", "new a")]);
  await start({ journal: { identifiers: ["b"] } }).ships(["new b"]);
});

test("from: end means the end at the first start, even if nothing was shipped before a restart", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.writeLastOfFile("old");
  journal.write(["old too"]);
  const first = start({ from: "end" });
  await first.runs();
  await first.stop();
  journal.write(["while down"]);
  const second = start({ from: "end" });
  await second.ships(["while down"]);
  assert.deepEqual(second.losses(), []);
});

test("from: end ships all of a journal that had no file at first", async (t) => {
  const { journal, start, later } = journalFixture(t);
  const first = start({ from: "end" });
  await soon(() => assert.match(first.problems(), /there are no journal files in/));
  await first.stop();
  journal.write(["a", "b"]);
  const { sink, problems } = start({ from: "end" });
  await later(() => assert.deepEqual([sink.lines(), problems()], [["a", "b"], ""]));
});

test("a symlink out of allow is not read, and from: end refers to the time of the first attempt", async (t) => {
  const { journal, start, later, clock } = journalFixture(t);
  const outside = new TestJournal();
  outside.write(["outside"]);
  journal.write(["old"]);
  const link = path.join(journal.folder, "other.journal");
  symlinkSync(outside.active, link);
  const { sink, problems } = start({ from: "end" });
  await soon(() => assert.match(problems(), /is outside the allow list/));
  journal.timeUs = clock.wallMs() * 1000;
  journal.write(["meanwhile"]);
  rmSync(link);
  await later(() => assert.deepEqual([sink.lines(), problems()], [["meanwhile"], ""]));
});

test("all boots are shipped, even one whose clock is behind", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write(["boot 1"]);
  journal.reboot();
  journal.write(["boot 2"]);
  const first = start();
  await first.ships(["boot 1", "boot 2"]);
  await first.stop();
  journal.reboot();
  journal.timeUs -= 86_400e6;
  journal.write(["boot 3"]);
  const second = start();
  await second.ships(["boot 3"]);
  assert.deepEqual(second.losses(), []);
});

test("a series whose clock is behind is shipped, although journalctl skips it and continues with another", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(["first host"]);
  const { sink, ships, losses } = start();
  await ships(["first host"]);
  journal.reboot();
  journal.timeUs -= 86_400e6;
  journal.write(["late 1", "late 2"], path.join(journal.folder, "remote-b.journal"));
  journal.timeUs += 2 * 86_400e6;
  journal.reboot();
  await later(() => {
    journal.write(["first host"]);
    assert.deepEqual(
      sink.lines().filter((line) => line !== "first host"),
      ["late 1", "late 2"],
    );
  });
  assert.deepEqual(losses(), []);
});

test("entries whose sequence numbers were reused after a power failure are shipped", async (t) => {
  for (const after of [1, 5]) {
    const { journal, start } = journalFixture(t);
    journal.write(["synced"]);
    const synced = readFileSync(journal.active);
    journal.write(numbered("cached", 0, 3));
    const first = start();
    await first.ships(["synced", ...numbered("cached", 0, 3)]);
    await first.stop();
    writeFileSync(journal.active, synced);
    journal.reboot();
    journal.write(numbered("new", 0, after));
    await start().ships(numbered("new", 0, after));
  }
});

test("a journalctl that is missing, fails, dies or hangs is replaced without duplicates", async (t) => {
  const { journal, start, later } = journalFixture(t);
  journal.write(["a"]);
  const { PATH } = process.env;
  process.env.PATH = journal.folder;
  const { sink, problems, stop } = start();
  await soon(() => assert.match(problems(), /journalctl was not found in .* Install systemd/));
  setJournalctl("echo 'Failed to open files' >&2; exit 1");
  process.env.PATH = PATH;
  await later(() => assert.match(problems(), /journalctl exited with code 1: Failed to open files/));
  setJournalctl();
  await later(() => assert.deepEqual([sink.lines(), problems()], [["a"], ""]));
  for (const signal of ["SIGKILL", "SIGSTOP"]) {
    const lines = [...sink.lines(), signal];
    await later(() => assert.equal(journal.followers().length, 1));
    for (const pid of journal.followers()) process.kill(pid, signal);
    journal.write([signal]);
    await later(() => assert.deepEqual([sink.lines(), problems()], [lines, ""]));
  }
  await stop();
  await soon(() => assert.deepEqual(journal.followers(), []));
});

test("journalctl inherits only PATH from the agent's environment", async (t) => {
  const { journal, start, dataDir } = journalFixture(t);
  const printed = path.join(dataDir, "environment");
  Object.assign(process.env, { NOTIFY_SOCKET: path.join(dataDir, "none"), LOGAGENT_PASSWORD: "secret" });
  t.after(() => delete process.env.NOTIFY_SOCKET && delete process.env.LOGAGENT_PASSWORD);
  setJournalctl(`env > '${printed}'; exec ${REAL_JOURNALCTL} "$@"`);
  journal.write(["a"]);
  await start().ships(["a"]);
  assert.doesNotMatch(readFileSync(printed, "utf8"), /NOTIFY_SOCKET|secret/);
});

test("the agent's own log is shipped only on request, and never to its own output", async (t) => {
  const journal = new TestJournal();
  const _BOOT_ID = readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim().replaceAll("-", "");
  const agent = { _BOOT_ID, SYSLOG_IDENTIFIER: "logagent" };
  journal.write([
    { MESSAGE: "own", _PID: `${process.pid}`, ...agent },
    { MESSAGE: "other", _PID: "0", ...agent },
  ]);
  const named = { journal: { identifiers: ["logagent"] } };
  await journalFixture(t, journal).start().ships(["other"]);
  await journalFixture(t, journal).start(named).ships(["own", "other"]);
  await journalFixture(t, journal).start(named, { sinkType: "stdout" }).ships(["other"]);
});

test("a damaged cursor ships the journal again, and that of a newer agent is left alone", async (t) => {
  const { journal, start, dataDir } = journalFixture(t);
  journal.write(["a"]);
  const first = start({ from: "end" });
  await first.runs();
  await first.stop();
  const file = progressPath(dataDir, "journal:test");
  writeFileSync(file, "{");
  const second = start({ from: "end" });
  await second.ships(["a"]);
  await second.stop();
  writeFileSync(file, '{"version":2}');
  const third = start();
  await soon(() => assert.match(third.problems(), /format version 2/));
  await third.stop();
  assert.equal(readFileSync(file, "utf8"), '{"version":2}');
});

test("an unreadable journal is reported as a problem, although journalctl would stay silent", async (t) => {
  const { journal, start, later, dataDir } = journalFixture(t);
  journal.write(["a"]);
  chmodSync(journal.active, 0);
  for (const folder of [journal.folder, dataDir]) chmodSync(folder, 0o777);
  const user = process.geteuid?.() ?? 0;
  process.seteuid?.(user || NOBODY);
  const { sink, problems } = start();
  try {
    await soon(() => assert.match(problems(), /EACCES.*system\.journal.*group systemd-journal/));
  } finally {
    process.seteuid?.(user);
  }
  chmodSync(journal.active, 0o640);
  await later(() => assert.deepEqual([sink.lines(), problems()], [["a"], ""]));
});

test("the watermark passes filtered entries, and others once they are acknowledged", async (t) => {
  const { journal, start } = journalFixture(t);
  journal.write(["of no unit"]);
  const { task, sink, ships } = start({ journal: { units: ["web"] } }, { autoAck: false });
  const first = { wallMs: 1, monotonicMs: 1, isUrgent: false };
  const second = { ...first, monotonicMs: 2 };
  await soon(() => assert.deepEqual(task.watermark?.(first), { scanned: first, lags: [] }));
  journal.write([{ MESSAGE: "a", _SYSTEMD_UNIT: "web.service" }]);
  await ships(["a"]);
  await soon(() =>
    assert.deepEqual(task.watermark?.(second), { scanned: second, lags: [{ passed: first }] }),
  );
  sink.ackAll();
  await soon(() => assert.deepEqual(task.watermark?.(second).lags, []));
});
