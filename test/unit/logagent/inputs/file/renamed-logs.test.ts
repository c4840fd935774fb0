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

/** Each changes how the link `links/one.log` leads to `red/app.log`, and returns the log's new path. */
const CHANGES: Record<string, (at: (name: string) => string) => string> = {
  "no change": (at) => at("red/app.log"),
  "a rename of the link": (at) => {
    renameSync(at("links/one.log"), at("links/two.log"));
    return at("red/app.log");
  },
  "a rename of the target's directory": (at) => {
    renameSync(at("red"), at("blue"));
    rmSync(at("links/one.log"));
    symlinkSync(at("blue/app.log"), at("links/one.log"));
    return at("blue/app.log");
  },
};

for (const [name, change] of Object.entries(CHANGES))
  for (const waitMs of [0, SEARCH_MS + 1_000, 80_000])
    for (const isStopped of [false, true])
      test(`a symlink's target loses nothing to copytruncate ${waitMs} ms after ${name}${isStopped ? ", while no task runs" : ""}`, async () => {
        await using fixture = await SourceFixture.open();
        fixture.clock.wallOffsetMs = Date.now() - 120_000;
        for (const folder of ["links", "red"]) mkdirSync(fixture.path(folder));
        writeFileSync(fixture.path("red/app.log"), "first\n");
        symlinkSync(fixture.path("red/app.log"), fixture.path("links/one.log"));
        const start = () => fixture.start({ path: fixture.path("links/*.log") });
        let running = start();
        await fixture.run(running, 1_000);
        const log = change((path) => fixture.path(path));
        if (waitMs > 0) await fixture.run(running, waitMs);

        for (const round of [1, 2]) {
          if (isStopped) await fixture.stop(running);
          if (round === 2) renameSync(`${log}.1`, `${log}.2`);
          appendFileSync(log, `only in copy ${round}\n`);
          copyFileSync(log, `${log}.1`);
          writeFileSync(log, `new ${round}\n`);
          if (isStopped) running = start();
          await fixture.run(running, 5_000);
        }
        await fixture.stop(running);
        assert.deepEqual(fixture.sink.lines(), [
          "first",
          "only in copy 1",
          "new 1",
          "only in copy 2",
          "new 2",
        ]);
      });
