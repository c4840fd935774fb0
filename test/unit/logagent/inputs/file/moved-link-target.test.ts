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
import { test } from "node:test";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("a copytruncate loses nothing after the directory of a symlink's target was renamed", async () => {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallOffsetMs = Date.now() - 60_000;
  const [link, log] = [fixture.path("links/one.log"), fixture.path("blue/app.log")];
  for (const folder of ["links", "red"]) mkdirSync(fixture.path(folder));
  writeFileSync(fixture.path("red/app.log"), "first\n");
  symlinkSync(fixture.path("red/app.log"), link);
  const running = fixture.start({ path: fixture.path("links/*.log") });
  await fixture.run(running, 1_000);
  renameSync(fixture.path("red"), fixture.path("blue"));
  rmSync(link);
  symlinkSync(log, link);
  await fixture.run(running, SEARCH_MS + 1_000);

  appendFileSync(log, "only in the copy\n");
  copyFileSync(log, `${log}.1`);
  writeFileSync(log, "new\n");
  await fixture.run(running, 5_000);
  await fixture.stop(running);
  assert.deepEqual(fixture.sink.lines(), ["first", "only in the copy", "new"]);
});
