import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { zstdCompressSync } from "node:zlib";
import { nodeDisk } from "../../base/node-disk.ts";
import { lastGoodFile } from "../../logagent/control/config/last-good.ts";
import { runBin } from "../support/process.ts";
import type { SourceBed } from "../support/source-bed.ts";
import { compress, kernelTick, openCase, SETTLED_MS, whileDown } from "./peer-cases/tail-case.ts";

/** An agent that has seen `app.log` being rotated twice. `between` runs while it is down; a third file follows. */
async function rotatedLog(between: (bed: SourceBed) => void, pattern = "app.log") {
  const bed = await openCase();
  const log = bed.path("app.log");
  const entry = { path: bed.path(pattern), topic: "t" };
  const config = join(bed.folder, "agent.yaml");
  writeFileSync(
    config,
    JSON.stringify({ ip: "web1", sink: { type: "stdout" }, dataDir: bed.folder, allow: [bed.path("**")] }),
  );
  await lastGoodFile(nodeDisk, join(bed.folder, "last-good.json")).write({
    key: "k",
    revision: 1,
    value: JSON.stringify([entry]),
  });
  writeFileSync(log, "first\n");
  let running = bed.start(entry);
  await bed.step(running);
  running = await whileDown(bed, running, async () => {
    renameSync(log, bed.path("app.log.2"));
    await kernelTick();
    between(bed);
    await kernelTick();
    writeFileSync(log, "third\n");
  });
  await bed.run(running, SETTLED_MS);
  await bed.stop(running);
  await bed.checkpoints.close();
  return { bed, run: (...args: string[]) => runBin("logagent", [...args, "--config", config]) };
}

suite("logagent explain and audit", () => {
  test("list a log's files in order, find nothing missing, and write nothing", async () => {
    const { bed, run } = await rotatedLog((bed) => writeFileSync(bed.path("app.log.1"), "second\n"));
    await using _ = bed;
    appendFileSync(bed.path("app.log"), "new\n");
    compress(bed.path("app.log.1"), "gz");
    const checkpoints = () => readFileSync(join(bed.folder, "checkpoints", "checkpoints"));
    const before = checkpoints();
    const { stdout } = await run("explain", bed.path("app.log.2"));
    assert.match(
      stdout,
      /app.log goes to topic t.*\n.*\napp.log.2 +moved +6 of 6 +rest .*\n.* 7 of 7 +rest .*\napp.log +live +6 of 10 +open +it has bytes/,
    );
    assert.equal((await run("audit")).code, 0);
    writeFileSync(bed.path("other.txt"), "x\n");
    assert.match((await run("explain", bed.path("other.txt"))).stdout, /no entry matches it/);
    assert.deepEqual(checkpoints(), before);
  });

  test("name a file that may be another program's log", async () => {
    const { bed, run } = await rotatedLog((bed) => writeFileSync(bed.path("app.log.31337"), "secret\n"));
    await using _ = bed;
    assert.match(
      (await run("explain", bed.path("app.log.31337"))).stdout,
      /app.log.31337 +unclear +- +leave .* add \{"path"/,
    );
    const { code, stderr } = await run("audit");
    assert.equal(code, 1);
    assert.match(stderr, /Not shipped: \S+app.log.31337 may be a rotated/);
  });

  test("find nothing missing if a shipped generation is compressed anew", async () => {
    const { bed, run } = await rotatedLog((bed) => {
      writeFileSync(bed.path("app.log.1"), "second\n");
      compress(bed.path("app.log.1"), "gz");
    });
    await using _ = bed;
    writeFileSync(bed.path("app.log.1.zst"), zstdCompressSync("second\n"));
    unlinkSync(bed.path("app.log.1.gz"));
    const { code, stderr } = await run("audit");
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  });

  test("list all logs of an entry for its pattern", async () => {
    const { bed, run } = await rotatedLog(() => undefined, "*.log");
    await using _ = bed;
    assert.match((await run("explain", bed.path("*.log"))).stdout, /^\S+app.log goes to topic t/);
  });

  for (const pack of ["", ".gz"]) {
    test(`find app.log.1${pack}, which the agent never noticed`, async () => {
      const { bed, run } = await rotatedLog((bed) =>
        writeFileSync(join(bed.folder, "elsewhere"), "second\n"),
      );
      await using _ = bed;
      renameSync(join(bed.folder, "elsewhere"), bed.path("app.log.1"));
      if (pack !== "") compress(bed.path("app.log.1"), "gz");
      const { code, stderr } = await run("audit");
      assert.equal(code, 1);
      assert.match(stderr, /Not shipped: \S+app.log.1\S* is a rotated \S+ that the agent has missed/);
    });
  }
});
