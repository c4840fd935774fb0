import assert from "node:assert/strict";
import { chmodSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const nextFileTime = () => sleep(3 * KERNEL_TICK_MS);

test("a search ships the rotated file of an empty path, and no other file with such a name", async () => {
  await using fixture = await SourceFixture.open();
  // The search compares its times with those of the files.
  fixture.clock.wallMs = Date.now;
  const entry = { path: fixture.path("*.log"), excludePaths: [fixture.path("export.log")] };
  fixture.owners.add(entry);
  const first = fixture.start(entry);
  await fixture.run(first, 1_000);
  await fixture.stop(first);
  await nextFileTime();
  for (const name of ["app.log", "export.log", "rotatelogs.log.20270101"])
    writeFileSync(fixture.path(name), `${name}\n`);
  writeFileSync(fixture.path("download.log.3.gz"), gzipSync("download\n"));
  await nextFileTime();
  for (const name of ["app.log", "export.log"])
    renameSync(fixture.path(name), fixture.path(`${name}-20270101`));
  await nextFileTime();
  chmodSync(fixture.path("rotatelogs.log.20270101"), 0o640);

  const second = fixture.start(entry);
  await fixture.run(second, SEARCH_MS + 5_000);
  await fixture.stop(second);
  assert.deepEqual(fixture.sink.lines(), ["app.log"]);
});

for (const [name, lines, rotated] of [
  ["app.1.log", ["line"]],
  ["app-20270101.log", ["line"]],
  ["prev/app.log.1", ["line"], "prev/app.log.*"],
  ["app-2.log", []],
] as const)
  test(`a search ${lines.length > 0 ? "ships" : "leaves"} ${name} while app.log is missing`, async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallMs = Date.now;
    mkdirSync(fixture.path("prev"));
    const path = fixture.path("app.log");
    const running = fixture.start({ path, ...(rotated && { rotated: fixture.path(rotated) }) });
    await fixture.run(running, 1_000);
    await nextFileTime();
    writeFileSync(path, "line\n");
    await nextFileTime();
    renameSync(path, fixture.path(name));
    await fixture.run(running, SEARCH_MS + 5_000);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), lines);
  });
