import assert from "node:assert/strict";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../../../../logagent/inputs/file/disk/kernel-tick.ts";
import { Probe } from "../../../../../logagent/inputs/file/disk/probe.ts";
import { SeenFile } from "../../../../../logagent/inputs/file/held/seen-file.ts";
import { temporaryFolder } from "../../../../support/process.ts";

const LATER_MS = 2 * KERNEL_TICK_MS;

async function openFile({ isStill }: { readonly isStill: boolean }) {
  const path = join(temporaryFolder("still"), "a.log");
  writeFileSync(path, "first\n");
  await sleep(LATER_MS);
  const fd = openSync(path, "r");
  const file = new SeenFile({ probe: new Probe(fd), isStill }, 0);
  return { path, file, [Symbol.dispose]: () => closeSync(fd) };
}

suite("SeenFile", () => {
  test("has its content compared once more, unless it was still when it was opened", async () => {
    using fresh = await openFile({ isStill: false });
    using still = await openFile({ isStill: true });
    assert.deepEqual([fresh.file.look(LATER_MS).touched, still.file.look(LATER_MS).touched], [true, false]);
  });

  test("shows that a still file was overwritten with as many bytes", async () => {
    using opened = await openFile({ isStill: true });
    writeFileSync(opened.path, "other\n", { flag: "r+" });
    assert.equal(opened.file.look(1).touched, true);
  });

  test("has delivered bytes compared again only if they may have changed unseen", async () => {
    using opened = await openFile({ isStill: true });
    const { file, path } = opened;
    file.refresh();
    assert.equal(file.look(1).touched, false);

    writeFileSync(path, "other\n", { flag: "r+" });
    file.look(2);
    file.look(LATER_MS);
    assert.equal(file.showsChanges, true);
    file.refresh();
    assert.equal(file.look(2 * LATER_MS).touched, true);
  });
});
