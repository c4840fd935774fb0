import assert from "node:assert/strict";
import { readFileSync, unlinkSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { LINGER_MS } from "../../../../../../logagent/inputs/file/reader/tailer.ts";
import { real } from "../../../../../simulation/file-input/watched-fs.ts";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";
import { Days } from "./days.ts";
import {
  kernelTick,
  losses,
  numbered,
  openCase,
  rotateTo,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

/** What a job prints each night. */
const REPORT = numbered("all is well, says", 0, 10);

function gzip(path: string): void {
  writeFileSync(`${path}.gz`, gzipSync(readFileSync(path)));
}

/** How a rotated file is compressed. */
const COMPRESSORS: Readonly<Record<string, (path: string) => void>> = {
  "gzip, which hands the times on": (path) => {
    // The real times, not those that the agent sees.
    const { atime, mtime } = real.statSync(path);
    gzip(path);
    utimesSync(`${path}.gz`, atime, mtime);
    unlinkSync(path);
  },
  "a logging library, which does not": (path) => {
    gzip(path);
    unlinkSync(path);
  },
};

/** Rotates last night's log. */
async function rotateOut(fixture: SourceFixture, pack: (path: string) => void): Promise<void> {
  await kernelTick();
  rotateTo(fixture, (nth) => `app.log.${nth}`);
  await kernelTick();
  pack(fixture.path("app.log.1"));
  await kernelTick();
}

suite("a job that prints the same text every night", () => {
  for (const [who, pack] of Object.entries(COMPRESSORS)) {
    test(`compressed by ${who}: every night during which the agent was down is shipped`, async () => {
      await using fixture = await openCase();
      using days = new Days(fixture);
      writeFileSync(fixture.path("app.log"), text(REPORT));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, async () => {
        for (let night = 0; night < 3; night += 1) {
          await kernelTick();
          days.pass();
          await rotateOut(fixture, pack);
          writeFileSync(fixture.path("app.log"), text(REPORT));
        }
      });
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), [...REPORT, ...REPORT, ...REPORT, ...REPORT]);
      running = await whileDown(fixture, running);
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), [...REPORT, ...REPORT, ...REPORT, ...REPORT]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test(`compressed by ${who} immediately: a night that the agent never saw is shipped`, async () => {
      await using fixture = await openCase();
      using days = new Days(fixture);
      writeFileSync(fixture.path("app.log"), text(REPORT));
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, SETTLED_MS);
      await rotateOut(fixture, pack);
      await fixture.run(running, LINGER_MS + 4 * SETTLED_MS);
      days.pass();
      // The kernel's clock lags slightly.
      await kernelTick();
      writeFileSync(fixture.path("app.log"), text(REPORT));
      await rotateOut(fixture, pack);
      await fixture.run(running, LINGER_MS + 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), [...REPORT, ...REPORT]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }
});
