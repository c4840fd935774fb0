import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("a deleted file that waits for its next task keeps its descriptor while other files take turns", async () => {
  await using fixture = await SourceFixture.open({ autoAck: false, openFilesMax: 2 });
  const path = fixture.path("deleted.txt");
  writeFileSync(path, "deleted\n");
  const first = fixture.start({ path });
  await fixture.step(first);
  rmSync(path);
  await fixture.step(first, 250);
  await fixture.stop(first);

  for (const name of ["a", "b"]) writeFileSync(fixture.path(`${name}.log`), `${name}\n`);
  const others = fixture.start({ path: fixture.path("*.log"), topic: "others" });
  await fixture.run(others, 10_000);
  assert.deepEqual(fixture.sink.lines("others").sort(), ["a", "b"]);
  await fixture.stop(others);

  const next = fixture.start({ path, topic: "next" });
  await fixture.run(next, 1_000);
  assert.deepEqual(fixture.sink.lines("next"), ["deleted"]);
  await fixture.stop(next);
});
