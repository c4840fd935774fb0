// journald moves its entries from /run to /var at each boot, and gives them new sequence numbers.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readSync } from "node:fs";
import fs from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { compileAllowList } from "../../../../logagent/files/open.ts";
import { HEADER_BYTES, parseHeader } from "../../../../logagent/inputs/journal/file-header.ts";
import { JournalScanner } from "../../../../logagent/inputs/journal/journal-scanner.ts";
import { JOURNAL_ENV, JOURNAL_TOOLS, numbered, TestJournal } from "../../../support/journal.ts";
import { inNamespace } from "../../../support/namespace.ts";
import { journalFixture, soon } from "./journal-fixture.ts";
import { log, MACHINE, print, restartJournald, startJournald } from "./journald.ts";

const ENTRY = { journal: { identifiers: ["test"] } };

/** Runs journalctl, which waits until journald has done what it asks for. */
function journalctl(...args: readonly string[]): string {
  const options = { env: JOURNAL_ENV, encoding: "utf8", timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync(JOURNAL_TOOLS.journalctl, args, options);
  assert.equal(status, 0, stderr);
  return stdout;
}

function flush(): void {
  mkdirSync("/var/log/journal", { recursive: true });
  journalctl("--flush");
}

function untilStored(message: string): Promise<void> {
  return soon(() => assert.equal(journalctl("-t", "test", "-n", "1", "-o", "cat"), `${message}\n`));
}

function untilFlushed(): Promise<void> {
  return soon(() => assert.ok(!existsSync(`/run/log/journal/${MACHINE}`)));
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
    const { sink, ships, losses, problems } = start(ENTRY);
    log(numbered("m", 0, 5));
    await later(() => assert.deepEqual(sink.lines(), numbered("m", 0, 5)));

    new TestJournal("/var/log/journal/remote").write([{ MESSAGE: "foreign", SYSLOG_IDENTIFIER: "test" }]);
    process.kill(journald.pid, "SIGUSR1");
    await untilFlushed();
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
    const first = start(ENTRY);
    print(numbered("m", 0, 20_000));
    await later(() => assert.equal(first.sink.lines().length, 20_000));
    await first.hasReadAll();
    await first.stop();

    pauseInFlush(journald.pid);
    const { sink, runs, losses, problems } = start(ENTRY);
    await runs().finally(() => process.kill(journald.pid, "SIGCONT"));
    await untilFlushed();
    log(["last"]);
    await later(() => assert.equal(sink.lines().at(-1), "last"));
    assert.deepEqual([sink.lines().length, losses(), problems()], [1, [], ""]);
  });

  test("a watermark that is asked for in the middle of a flush passes once the copies are shipped", async (t) => {
    await using journald = await startJournald();
    print(numbered("m", 0, 20_000));
    await untilStored("m19999");
    pauseInFlush(journald.pid);
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const { task, sink, runs } = start(ENTRY, { autoAck: false });
    const barrier = { wallMs: 0, monotonicMs: 0, isUrgent: true };
    try {
      await runs();
      await soon(() => assert.equal(task.watermark!(barrier).scanned, barrier));
    } finally {
      process.kill(journald.pid, "SIGCONT");
    }
    await untilFlushed();
    assert.equal(task.watermark!(barrier).lags.length, 1);
    await later(() => {
      sink.ackAll();
      assert.deepEqual(task.watermark!(barrier).lags, []);
    });
    assert.equal(sink.lines().length, 20_000);
  });

  test("a flush that dies with journald holds up nothing", async (t) => {
    await using crashing = await startJournald();
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const { task, sink, hasReadAll, losses } = start(ENTRY);
    print(numbered("m", 0, 20_000));
    await later(() => assert.equal(sink.lines().length, 20_000));
    await hasReadAll();
    pauseInFlush(crashing.pid);
    await crashing.kill();
    await using _ = await restartJournald();
    await soon(() => log(["last"]));
    await later(() => assert.equal(sink.lines().at(-1), "last"));
    const barrier = { wallMs: 0, monotonicMs: 0, isUrgent: true };
    await later(() => assert.deepEqual(task.watermark!(barrier), { scanned: barrier, lags: [] }));
    assert.deepEqual([sink.lines().length, losses()], [20_001, []]);
  });

  test("a flush between the scans of the two directories hides no file", async ({ mock }) => {
    await using _ = await startJournald();
    const { readdir } = fs;
    let firstRoot: string | undefined;
    const listing = mock.method(fs, "readdir", (...args: Parameters<typeof readdir>) => {
      const root = String(args[0]).slice(0, "/run".length);
      firstRoot ??= root;
      if (root !== firstRoot) flush();
      return readdir(...args);
    });
    syncBuiltinESMExports();
    const { files } = await new JournalScanner(undefined, compileAllowList([])).scan().finally(() => {
      listing.mock.restore();
      syncBuiltinESMExports();
    });
    assert.equal(files[0]?.directory, `/var/log/journal/${MACHINE}`);
  });

  for (const isRestarted of [false, true])
    test(`a write that ends as it began is not repeated by a flush${isRestarted ? " in a stop" : ""}`, async (t) => {
      await using _ = await startJournald();
      const { start, later } = journalFixture(t, new TestJournal(), null);
      const first = start(ENTRY);
      const banner = ["---", "started", "---"];
      print(banner);
      await first.ships(banner);
      await first.hasReadAll();
      if (isRestarted) await first.stop();
      flush();
      log(["last"]);
      const { sink } = isRestarted ? start(ENTRY) : first;
      await later(() => assert.equal(sink.lines().at(-1), "last"));
      assert.deepEqual(sink.lines(), isRestarted ? ["last"] : [...banner, "last"]);
    });

  test("a flush does not bring back the lines that from: end has skipped", async (t) => {
    await using _ = await startJournald();
    print(numbered("old", 0, 5));
    await untilStored("old4");
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const { sink, runs } = start({ ...ENTRY, from: "end" });
    await runs();
    flush();
    log(["new"]);
    await later(() => assert.equal(sink.lines().at(-1), "new"));
    assert.deepEqual(sink.lines(), ["new"]);
  });

  test("what journald writes to /var is shipped before the file in /run that it begins after a crash", async (t) => {
    await using crashing = await startJournald();
    const { start, later } = journalFixture(t, new TestJournal(), null);
    const { sink, ships, losses } = start(ENTRY);
    log(["in /run"]);
    await ships(["in /run"]);
    flush();
    log(["in /var"]);
    await untilStored("in /var");
    journalctl("--relinquish-var");
    await crashing.kill();
    await using _ = await restartJournald();
    await soon(() => log(["in /run again"]));
    // Without the periodic scan, only journalctl shows the new file.
    await soon(() => assert.ok(sink.lines().length > 1));
    await later(() => assert.equal(sink.lines().at(-1), "in /run again"));
    assert.deepEqual([sink.lines(), losses()], [["in /run", "in /var", "in /run again"], []]);
  });
});
