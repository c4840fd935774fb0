import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { zstdCompressSync } from "node:zlib";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { lastGoodFile } from "../../../logagent/control/config/last-good.ts";
import { runBin } from "../../support/process.ts";
import type { SourceFixture } from "../../support/source-fixture.ts";
import {
  compress,
  kernelTick,
  openCase,
  SETTLED_MS,
  whileDown,
} from "../../unit/logagent/inputs/file/reported-bugs/tail-case.ts";

/** Sets up an agent that has seen `app.log` rotate twice. `between` runs while it is offline, before the third file. */
async function rotatedLog(between: (fixture: SourceFixture) => void, pattern = "app.log") {
  const fixture = await openCase();
  const log = fixture.path("app.log");
  const entry = { path: fixture.path(pattern), topic: "t" };
  const config = join(fixture.folder, "agent.yaml");
  writeFileSync(
    config,
    JSON.stringify({
      ip: "web1",
      sink: { type: "stdout" },
      dataDir: fixture.folder,
      allow: [fixture.path("**")],
    }),
  );
  await lastGoodFile(nodeDisk, join(fixture.folder, "last-good.json")).write({
    key: "k",
    revision: 1,
    value: JSON.stringify([entry]),
  });
  writeFileSync(log, "first\n");
  let running = fixture.start(entry);
  await fixture.step(running);
  running = await whileDown(fixture, running, async () => {
    renameSync(log, fixture.path("app.log.2"));
    await kernelTick();
    between(fixture);
    await kernelTick();
    writeFileSync(log, "third\n");
  });
  await fixture.run(running, SETTLED_MS);
  await fixture.stop(running);
  await fixture.checkpoints.close();
  return { fixture, run: (...args: string[]) => runBin("logagent", [...args, "--config", config]) };
}

suite("logagent explain and audit", () => {
  test("list a log's files in order, find nothing missing, and write nothing", async () => {
    const { fixture, run } = await rotatedLog((fixture) =>
      writeFileSync(fixture.path("app.log.1"), "second\n"),
    );
    await using _ = fixture;
    appendFileSync(fixture.path("app.log"), "new\n");
    compress(fixture.path("app.log.1"), "gz");
    const checkpoints = () => readFileSync(join(fixture.folder, "checkpoints", "checkpoints"));
    const before = checkpoints();
    const { stdout } = await run("explain", fixture.path("app.log.2"));
    assert.match(
      stdout,
      /app.log is shipped to topic t.*\n.*\napp.log.2 +rotated +6 of 6 +none .*\n.* 7 of 7 +none .*\napp.log +active +6 of 10 +read +has unshipped bytes/,
    );
    assert.equal((await run("audit")).code, 0);
    writeFileSync(fixture.path("other.txt"), "x\n");
    assert.match((await run("explain", fixture.path("other.txt"))).stdout, /no entry matches it/);
    assert.deepEqual(checkpoints(), before);
  });

  test("say that an archive is skipped, and name the option that ships it", async () => {
    const { fixture, run } = await rotatedLog(
      (fixture) => writeFileSync(fixture.path("cdn.zst"), zstdCompressSync("a\n")),
      "*.zst",
    );
    await using _ = fixture;
    assert.match((await run("explain", fixture.path("cdn.zst"))).stdout, /but is skipped.*"archives": true/s);
  });

  test("report a file that may be another program's log", async () => {
    const { fixture, run } = await rotatedLog((fixture) =>
      writeFileSync(fixture.path("app.log.31337"), "secret\n"),
    );
    await using _ = fixture;
    assert.match(
      (await run("explain", fixture.path("app.log.31337"))).stdout,
      /app.log.31337 +ambiguous +- +skip .* add the entry \{"path"/,
    );
    const { code, stderr } = await run("audit");
    assert.equal(code, 1);
    assert.match(stderr, /Not shipped: \S+app.log.31337 may be a rotated/);
  });

  test("find nothing missing if a shipped generation is recompressed", async () => {
    const { fixture, run } = await rotatedLog((fixture) => {
      writeFileSync(fixture.path("app.log.1"), "second\n");
      compress(fixture.path("app.log.1"), "gz");
    });
    await using _ = fixture;
    writeFileSync(fixture.path("app.log.1.zst"), zstdCompressSync("second\n"));
    unlinkSync(fixture.path("app.log.1.gz"));
    const { code, stderr } = await run("audit");
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  });

  test("don't call a backup by cp -p a missed file", async () => {
    const { fixture, run } = await rotatedLog((fixture) => {
      writeFileSync(fixture.path("app.log.20261228"), "first\n");
      utimesSync(fixture.path("app.log.20261228"), 1, 1);
    });
    await using _ = fixture;
    const { code, stderr } = await run("audit");
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  });

  test("count the lost bytes of a file that is gone", async () => {
    const { fixture, run } = await rotatedLog(() => undefined);
    await using _ = fixture;
    const log = fixture.path("app.log");
    await fixture.openCheckpoints();
    let running = fixture.start({ path: log, topic: "t" });
    appendFileSync(log, "no newline");
    await fixture.step(running);
    running = await whileDown(fixture, running, () => unlinkSync(log));
    await fixture.run(running, SETTLED_MS);
    await fixture.stop(running);
    await fixture.checkpoints.close();
    assert.match((await run("explain", log)).stdout, /missing +6 of 16/);
  });

  test("name the other sink's entry that reaches a log through a directory symlink", async () => {
    await using fixture = await openCase();
    const { folder } = fixture;
    writeFileSync(fixture.path("pay.log"), "secret\n");
    symlinkSync(fixture.path("."), join(folder, "current"));
    const config = join(folder, "agent.yaml");
    const sinks = { sink: { type: "stdout" }, sinks: { vault: { brokers: ["127.0.0.1:1"] } } };
    writeFileSync(
      config,
      JSON.stringify({ ip: "web1", ...sinks, dataDir: join(folder, "data"), allow: ["/**"] }),
    );
    const entries = [
      { path: join(folder, "current/pay.log"), topic: "pay", sinks: ["vault"] },
      { path: fixture.path("*.log"), topic: "rest" },
    ];
    mkdirSync(join(folder, "data"));
    const lastGood = lastGoodFile(nodeDisk, join(folder, "data/last-good.json"));
    await lastGood.write({ key: "k", revision: 1, value: JSON.stringify(entries) });
    const { stdout } = await runBin("logagent", ["explain", fixture.path("pay.log"), "--config", config]);
    assert.match(stdout, /matches entry \S+current\/pay.log, which ships to vault/);
  });

  test("list all logs of an entry for its pattern", async () => {
    const { fixture, run } = await rotatedLog(() => undefined, "*.log");
    await using _ = fixture;
    assert.match((await run("explain", fixture.path("*.log"))).stdout, /^\S+app.log is shipped to topic t/);
  });

  for (const suffix of ["", ".gz"]) {
    test(`find app.log.1${suffix}, which the agent missed`, async () => {
      const { fixture, run } = await rotatedLog((fixture) =>
        writeFileSync(join(fixture.folder, "elsewhere"), "second\n"),
      );
      await using _ = fixture;
      renameSync(join(fixture.folder, "elsewhere"), fixture.path("app.log.1"));
      if (suffix !== "") compress(fixture.path("app.log.1"), "gz");
      const { code, stderr } = await run("audit");
      assert.equal(code, 1);
      assert.match(stderr, /Not shipped: \S+app.log.1\S* is a rotated file of \S+ that the agent missed/);
    });
  }
});
