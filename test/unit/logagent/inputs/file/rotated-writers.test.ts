import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { suite, type TestContext, test } from "node:test";
import { openInotify } from "../../../../../logagent/files/inotify.ts";
import {
  CHECKPOINT_RETENTION_MS,
  PRUNE_INTERVAL_MS,
} from "../../../../../logagent/inputs/file/registry/pruner.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { eventually } from "../../../../support/process.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

/** The agent has shipped and closed `app.log.1`, and a program still has it open as `fd`. */
async function closedUnderWriter(t: TestContext) {
  const fixture = await SourceFixture.open({ openInotify });
  fixture.clock.wallMs = Date.now;
  const path = fixture.path("app.log");
  const fd = openSync(path, "a");
  writeSync(fd, "first\n");
  const running = fixture.start({ path });
  t.after(async () => {
    await fixture.stop(running);
    await fixture.registry.shutDown();
    await fixture[Symbol.asyncDispose]();
  });
  const wait = async (seconds: number) => {
    for (let passed = 0; passed < seconds; passed += 1) await fixture.step(running, 1_000);
  };
  await wait(2);
  renameSync(path, `${path}.1`);
  appendFileSync(path, "second\n");
  await wait(80);
  const status = () => tailStatus("running", running.context, running.source);
  assert.equal(status().openFiles, 1);
  // The kernel's instance opens in real time.
  await openInotify().then((inotify) => inotify.close());
  await wait(1);
  const reports = () => [
    ...fixture.checkpoints.newestLosses.map(({ reason }) => reason),
    ...status().problems.map(({ code }) => code),
  ];
  return { fixture, fd, rotated: `${path}.1`, wait, reports };
}

const LOSS = "deleted, and still open in another program";

suite("a rotated file that the agent has closed", () => {
  test("is reported while its program writes to it after its deletion", async (t) => {
    const { fd, rotated, wait, reports } = await closedUnderWriter(t);
    rmSync(rotated);
    await wait(15);
    assert.deepEqual(reports(), []);
    writeSync(fd, "lost\n");
    await eventually(() => assert.deepEqual(reports(), [LOSS, "deleted-file-in-use"]));
    closeSync(fd);
    await eventually(() => assert.deepEqual(reports(), [LOSS]));
  });

  test("gets a loss record even if that write comes days later", async (t) => {
    const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
    rmSync(rotated);
    await wait(15);
    fixture.clock.wallMs = () => Date.now() + 2 * CHECKPOINT_RETENTION_MS;
    fixture.clock.advance(PRUNE_INTERVAL_MS);
    appendFileSync(fixture.path("app.log"), "third\n");
    await wait(15);
    writeSync(fd, "lost\n");
    await eventually(() => assert.deepEqual(reports(), [LOSS, "deleted-file-in-use"]));
    closeSync(fd);
  });

  test("is reported until its program closes it, if it was moved out of sight", async (t) => {
    const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
    mkdirSync(`${fixture.folder}/far`);
    renameSync(rotated, `${fixture.folder}/far/away`);
    writeSync(fd, "lost\n");
    await wait(15);
    assert.deepEqual(reports(), [LOSS, "deleted-file-in-use"]);
    closeSync(fd);
    await eventually(() => assert.deepEqual(reports(), [LOSS]));
  });

  for (const order of [
    ["backup", "write"],
    ["write", "backup"],
    ["touch", "write"],
  ])
    test(`is reported if it is moved out of sight, and then has a ${order.join(" and a ")}`, async (t) => {
      const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
      renameSync(rotated, `${fixture.folder}/archived`);
      await wait(15);
      for (const step of order)
        if (step === "write") writeSync(fd, "lost\n");
        else closeSync(openSync(`${fixture.folder}/archived`, step === "touch" ? "a" : "r"));
      await eventually(() => assert.deepEqual(reports(), [LOSS, "deleted-file-in-use"]));
      closeSync(fd);
    });

  for (const end of ["the program exits", "the agent stops"])
    test(`is reported if it is written while a backup has it open, and ${end}`, async (t) => {
      const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
      renameSync(rotated, `${fixture.folder}/archived`);
      await wait(15);
      const backup = openSync(`${fixture.folder}/archived`, "r");
      writeSync(fd, "lost\n");
      if (end === "the agent stops") await fixture.registry.lateWrites.rotated.close();
      closeSync(fd);
      closeSync(backup);
      await eventually(() => assert.equal(reports()[0], LOSS));
    });

  test("is not reported if it is moved out of sight, and a backup reads it while a tool overwrites it", async (t) => {
    const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
    closeSync(fd);
    renameSync(rotated, `${fixture.folder}/archived`);
    await wait(15);
    const tool = openSync(`${fixture.folder}/archived`, "r+");
    writeSync(tool, "noise");
    readFileSync(`${fixture.folder}/archived`);
    writeSync(tool, "noise");
    closeSync(tool);
    await fixture.registry.lateWrites.rotated.close();
    assert.deepEqual(reports(), []);
  });

  for (const flag of ["w", "r+"])
    test(`is not reported if it is moved out of sight, and later opened with ${flag} and overwritten`, async (t) => {
      const { fixture, fd, rotated, wait, reports } = await closedUnderWriter(t);
      closeSync(fd);
      renameSync(rotated, `${fixture.folder}/archived`);
      await wait(15);
      writeFileSync(`${fixture.folder}/archived`, "noise", { flag });
      await fixture.registry.lateWrites.rotated.close();
      assert.deepEqual(reports(), []);
    });

  test("is not reported while a script writes another file over it", async (t) => {
    const { fd, rotated, wait, reports } = await closedUnderWriter(t);
    writeFileSync(rotated, "");
    for (let step = 0; step < 3; step += 1) {
      writeSync(fd, "other content\n");
      await wait(15);
    }
    assert.ok(!reports().includes(LOSS), `${reports()}`);
    closeSync(fd);
  });
});
