import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { host } from "./standalone-host.ts";

function job(path = "logs/*", fields = {}) {
  const { at, configure, command, shipped } = host();
  mkdirSync(at("logs"));
  writeFileSync(at("logs/a.log"), "a\n");
  configure({ collect: [{ path: at(path), topic: "a", ...fields }], allow: [at("logs"), at("logs/**")] });
  /** Runs `--once`, which must fail for this reason, or else succeed. */
  const run = async (reason?: RegExp) => {
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, reason === undefined ? 0 : 1, stderr);
    if (reason !== undefined) assert.match(stderr, reason);
    return stderr;
  };
  return { log: (name: string) => at(`logs/${name}`), run, shipped };
}

suite("run --once", () => {
  test("fails for a path that is a directory", async () => {
    await job("logs").run(/it is a directory/);
    await job("logs/").run(/directory/);
  });

  test("succeeds for a glob that also matches a directory, a FIFO and a device", async () => {
    const { log, run } = job();
    mkdirSync(log("sub"));
    execFileSync("mkfifo", [log("pipe")]);
    symlinkSync("/dev/null", log("off.log"));
    await run();
  });

  test("fails for an archive until it is decompressed, also if it is renamed [slow]", async () => {
    const { log, run, shipped } = job();
    writeFileSync(log("a.log.1.gz"), gzipSync("old\n"));
    await run(/1\.gz is compressed/);
    renameSync(log("a.log.1.gz"), log("a.log.2.gz"));
    await run(/2\.gz is compressed/);
    rmSync(log("a.log.2.gz"));
    writeFileSync(log("old.log"), "old\n");
    await run();
    assert.equal(shipped("a"), "a\nold\n");
  });

  test("with `archives`, ships each archive once, and fails for one that it cannot read [slow]", async () => {
    const { log, run, shipped } = job("logs/*", { archives: true });
    const lines = Array.from({ length: 150 }, (_, index) => `old ${index}`);
    for (const [index, line] of lines.entries()) writeFileSync(log(`a.log.${index + 1}.gz`), gzipSync(line));
    await run();
    writeFileSync(log("export.xz"), Buffer.from("fd377a585a000004e6d6b446", "hex"));
    await run(/archive-unsupported/);
    await run(/archive-unsupported/);
    assert.deepEqual(shipped("a").trimEnd().split("\n").sort(), ["a", ...lines].sort());
  });

  test("with `archives`, counts a shipped archive as a matching file [slow]", async () => {
    const { log, run } = job("logs/*.gz", { archives: true });
    writeFileSync(log("export.gz"), gzipSync("export\n"));
    await run();
    assert.doesNotMatch(await run(), /no file matches/);
  });

  test("accepts the archives of a rotation, but not an unrelated one that appears later [slow]", async () => {
    const { log, run, shipped } = job();
    await run();
    writeFileSync(log("a.log.1.gz"), gzipSync("a\nb\n"));
    writeFileSync(log("new"), "c\n");
    renameSync(log("new"), log("a.log"));
    await run();
    await run();
    assert.equal(shipped("a"), "a\nb\nc\n");
    writeFileSync(log("export.log"), gzipSync("export\n"));
    await run(/export\.log is compressed/);
    await run(/export\.log is compressed/);
  });

  test("ships a large new log that equals the start of its neighbor [slow]", async () => {
    const { log, run, shipped } = job();
    const start = "a line that both logs have\n".repeat(400);
    writeFileSync(log("app.log"), `${start}1\n`);
    await run();
    writeFileSync(log("app2.log"), start);
    await run();
    assert.ok(shipped("a").endsWith(`${start}1\n${start}`));
  });

  test("fails again for a file that it has read in the wrong encoding [slow]", async () => {
    const { log, run } = job();
    writeFileSync(log("b.log"), Buffer.from("a line of text\n".repeat(10), "utf16le").swap16());
    await run(/wrong-encoding/);
    await run(/wrong-encoding/);
  });
});
