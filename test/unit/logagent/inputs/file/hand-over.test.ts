import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { HeldFiles } from "../../../../../logagent/inputs/file/registry/held-files.ts";
import { holdForNextTask } from "../../../../../logagent/inputs/file/scan/hand-over.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

/** A task that has one log open, in a pod's volume. */
async function start() {
  const fixture = await SourceFixture.open();
  const holds = new Set<() => void>();
  const volumes = {
    isLink: () => false,
    leadsOutside: () => false,
    resolve: (real: string) => ({ linked: real, inContainer: real }),
    hold(_: string, close: () => void) {
      holds.add(close);
      return { [Symbol.dispose]: () => void holds.delete(close) };
    },
  };
  writeFileSync(fixture.path("a.log"), "1\n");
  const running = fixture.start({ path: fixture.path("*.log") }, { volumes });
  await fixture.run(running, 1_000);
  const held = new HeldFiles();
  async function dispose(): Promise<void> {
    held[Symbol.dispose]();
    await fixture.stop(running);
    await fixture[Symbol.asyncDispose]();
  }
  return { fixture, streams: running.source.streams, held, holds, [Symbol.asyncDispose]: dispose };
}

suite("a file in a pod's volume", () => {
  test("is held for the next task until the volume is to be unmounted", async () => {
    await using task = await start();
    const { held, holds, streams } = task;
    holdForNextTask(held, streams);
    assert.deepEqual([held.size, holds.size], [1, 1]);
    for (const close of holds) close();
    assert.deepEqual([held.size, holds.size], [0, 0]);
  });

  test("is not held once the unmount has begun", async () => {
    await using task = await start();
    const { fixture, held, streams } = task;
    for (const file of streams.files.values()) fixture.registry.evict(file, { kind: "reopen" });
    holdForNextTask(held, streams);
    assert.equal(held.size, 0);
  });
});

test("two restarting entries hand over all their files, although those are over half of the limit", async () => {
  await using fixture = await SourceFixture.open({ openFilesMax: 64 });
  using held = new HeldFiles();
  const globs = ["*.a", "*.b"];
  for (const glob of globs)
    for (let at = 0; at < 20; at += 1) writeFileSync(fixture.path(glob.replace("*", `${at}`)), "1\n");
  for (const heldAtStart of [0, 40]) {
    assert.equal(held.size, heldAtStart);
    const sources = globs.map((glob) => fixture.start({ path: fixture.path(glob) }, { held }));
    for (const running of sources) await fixture.step(running, 250);
    assert.deepEqual([held.size, fixture.registry.descriptors.inUse], [0, 40]);
    for (const { source } of sources) {
      await source.stop();
      holdForNextTask(held, source.streams);
      source.close();
    }
  }
});
