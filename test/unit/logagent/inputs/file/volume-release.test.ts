import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { scanOnceMore } from "../../../../../logagent/inputs/file/volumes/release.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("a volume stays linked until a file that grew just before it was closed is open again", async () => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("app.log");
  appendFileSync(path, "one\n");
  const running = fixture.start({ path });
  await fixture.run(running, 1_000);
  appendFileSync(path, "two\n");
  fixture.clock.advance(1_000);
  for (const file of running.source.files) file.givesWaySinceMs = 0;
  const readers = new Set([
    { streams: running.source.streams, wake: () => undefined, isStopping: () => false },
  ]);
  let openAtRelease: number | undefined;
  void scanOnceMore({ has: () => true }, () => [path], { ...fixture, readers }).then(() => {
    openAtRelease = running.source.openFiles;
  });
  while (openAtRelease === undefined) {
    await fixture.step(running, 50);
    await nextTurn();
  }
  assert.equal(openAtRelease, 1);
  await fixture.stop(running);
});
