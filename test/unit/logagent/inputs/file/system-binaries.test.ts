import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { collectFileFacts } from "../../../../../logagent/doctor/facts/files.ts";
import { inspect } from "../../../../../logagent/inputs/file/commands/inspect.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import type { SourceFixture } from "../../../../support/source-fixture.ts";
import { kernelTick, openCase } from "./reported-bugs/tail-case.ts";

/** Binary data has newline bytes here and there. */
const struct = (hex: string) => Buffer.concat([Buffer.from(hex, "hex"), Buffer.from("\npts/0")], 384);
const LOGIN = struct("07000000");
const BINARIES = {
  wtmp: LOGIN,
  "wtmp.1": LOGIN,
  "btmp-20270101.gz": gzipSync(LOGIN),
  "wtmp-20270101.xz": struct("fd377a585a00"),
  lastlog: Buffer.concat([Buffer.alloc(292_000), LOGIN]),
  faillog: Buffer.alloc(32_032),
  pacct: struct("02030000"),
  "system@0005-a1.journal~": struct("4c504b5348485248"),
  "wtmp.db": Buffer.from("SQLite format 3\0\nroot"),
  sa01: struct("96d57521"),
  atop_20270101: struct("efbeedfe"),
  "mysql-bin.000001": struct("fe62696e"),
  "binlog.000002": struct("fe62696e"),
  "faillock/ann": Buffer.concat([
    Buffer.from("sshd"),
    Buffer.alloc(50),
    Buffer.from("01000a0a496b00000000", "hex"),
  ]),
};

function assertNothingOwed({ checkpoints }: SourceFixture): void {
  assert.deepEqual(checkpoints.newestLosses, []);
  assert.deepEqual(
    [...checkpoints.all()].filter(({ seen, offset }) => seen > offset),
    [],
  );
}

suite("binary system files", () => {
  for (const glob of ["*.log", "**"])
    test(`include the dump that each run of apt replaces, under ${glob}`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("history.log"), "text\n");
      const running = fixture.start({ path: fixture.path(glob) });
      for (let run = 0; run < 3; run += 1) {
        await fixture.run(running, 12_000);
        await kernelTick();
        rmSync(fixture.path("eipp.log.xz"), { force: true });
        writeFileSync(fixture.path("eipp.log.xz"), "");
        await fixture.run(running, run * 1_000);
        writeFileSync(fixture.path("eipp.log.xz"), struct("fd377a585a00"));
      }
      await fixture.run(running, 80_000);
      const { problems } = tailStatus("running", running.context, running.source);
      await fixture.stop(running);
      assert.deepEqual([fixture.sink.lines(), problems], [["text"], []]);
      assertNothingOwed(fixture);
    });

  test("include systemd's link to its README, but no other link out of allow", async () => {
    await using fixture = await openCase();
    const outside = temporaryFolder("doc");
    mkdirSync(`${outside}/systemd`);
    for (const [link, target] of Object.entries({ README: "systemd/README.logs", "app.log": "app.log" })) {
      writeFileSync(`${outside}/${target}`, "text\n");
      symlinkSync(`${outside}/${target}`, fixture.path(link));
    }
    const running = fixture.start({ path: fixture.path("**") });
    await fixture.run(running, 2_000);
    const { problems } = tailStatus("running", running.context, running.source);
    await fixture.stop(running);
    assert.partialDeepStrictEqual(problems, [
      { code: "path-not-allowed", params: { path: fixture.path("app.log") } },
    ]);
    assert.equal(problems.length, 1);
  });

  test("are skipped, with the same note from the task, explain and the doctor", async () => {
    await using fixture = await openCase();
    mkdirSync(fixture.path("faillock"));
    for (const [name, bytes] of Object.entries({ ...BINARIES, syslog: "text\n" }))
      writeFileSync(fixture.path(name), bytes);
    const running = fixture.start({ path: fixture.path("**") });
    await fixture.run(running, 2_000);
    writeFileSync(fixture.path("lastlog"), LOGIN, { flag: "r+" });
    await fixture.run(running, 12_000);
    const { context, source } = running;
    const { problems, notes } = tailStatus("running", context, source);
    await fixture.stop(running);
    assert.deepEqual([fixture.sink.lines(), problems], [["text"], []]);
    assert.partialDeepStrictEqual(notes, [{ params: { count: Object.keys(BINARIES).length } }]);
    assertNothingOwed(fixture);
    const inspection = await inspect(context.entry, fixture.deps);
    assert.deepEqual([inspection.problems, inspection.missed, inspection.unclear], [notes, [], []]);
    const probe = {
      limits: context.openLimits,
      seen: new Set<string>(),
      signal: new AbortController().signal,
    };
    assert.partialDeepStrictEqual(await collectFileFacts(context.entry, probe), { readable: 1, notes });
  });

  test("are not taken for rotated logs if they appear later", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("syslog"), "text\n");
    const running = fixture.start({ path: fixture.path("**") });
    await fixture.run(running, 2_000);
    await fixture.waitForKernelClock();
    mkdirSync(fixture.path("faillock"));
    for (const [name, bytes] of Object.entries(BINARIES)) writeFileSync(fixture.path(name), bytes);
    await fixture.run(running, 22_000);
    assert.deepEqual([fixture.sink.lines(), running.context.problems.list()], [["text"], []]);
    await fixture.stop(running);
    assertNothingOwed(fixture);
  });

  for (const glob of ["*", "btmp"])
    for (const pauseMs of [0, 250, 3_000])
      test(`that start empty are skipped by ${glob}, if rotated ${pauseMs} ms after a login`, async () => {
        await using fixture = await openCase();
        const path = fixture.path("btmp");
        writeFileSync(path, "");
        const running = fixture.start({ path: fixture.path(glob) });
        for (let month = 0; month < 3; month += 1) {
          await fixture.run(running, 2_000);
          appendFileSync(path, LOGIN);
          await fixture.run(running, pauseMs);
          renameSync(path, `${path}.1`);
          writeFileSync(path, "");
        }
        await fixture.run(running, 12_000);
        assert.deepEqual([fixture.sink.lines(), running.context.problems.list()], [[], []]);
        await fixture.stop(running);
        assertNothingOwed(fixture);
      });

  for (const nowAt of ["wtmp", "wtmp.1"])
    test(`leave no backlog if an earlier version has shipped a part of ${nowAt}`, async () => {
      await using fixture = await openCase();
      const path = fixture.path("wtmp");
      writeFileSync(fixture.path("other"), LOGIN);
      const before = fixture.start({ path: fixture.path("*") });
      await fixture.run(before, 1_000);
      await fixture.stop(before);
      for (const checkpoint of [...fixture.checkpoints.all()]) {
        assert.ok(checkpoint.seen > checkpoint.offset);
        fixture.checkpoints.remove(checkpoint);
        fixture.checkpoints.adopt({ ...checkpoint, path });
      }
      writeFileSync(path, "");
      renameSync(fixture.path("other"), fixture.path(nowAt));
      fixture.sink.arrived.length = 0;
      const running = fixture.start({ path: fixture.path("*") });
      await fixture.run(running, 3_000);
      rmSync(fixture.path(nowAt));
      await fixture.run(running, 12_000);
      await fixture.stop(running);
      assert.deepEqual(fixture.sink.lines(), []);
      assertNothingOwed(fixture);
    });
});

suite("a text log is shipped", () => {
  for (const [name, start] of [
    ["messages", LOGIN],
    ["lastlog", ""],
    ["faillog", "\0\0\0\0\x01"],
    ["orders.journal", Buffer.alloc(8192)],
    ["sa01", ""],
  ] as const)
    test(`if it is named ${name}, and starts with ${start.length} binary bytes`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path(name), start);
      appendFileSync(fixture.path(name), "\ntext\n");
      const running = fixture.start({ path: fixture.path("*") });
      await fixture.run(running, 10_000);
      await fixture.stop(running);
      assert.equal(fixture.sink.lines().at(-1), "text");
    });

  test("from its copy, if it has the name of a binary file and is empty now", async () => {
    await using fixture = await openCase();
    const path = fixture.path("faillog");
    writeFileSync(path, "one\n");
    const running = fixture.start({ path });
    await fixture.run(running, 1_000);
    await fixture.waitForKernelClock();
    appendFileSync(path, "two\n");
    copyFileSync(path, `${path}.1`);
    writeFileSync(path, "");
    await fixture.run(running, 5_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["one", "two"]);
  });
});
