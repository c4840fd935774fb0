import assert from "node:assert/strict";
import { appendFileSync, existsSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import {
  REST_MAX_MS,
  ScanSchedule,
  SEARCH_MS,
} from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { real, watchFs } from "../../../../../simulation/file-input/watched-fs.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import {
  compress,
  copyTruncate,
  kernelTick,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

const HOUR_MS = 3_600_000;

/** A log whose last line is an hour old. Returns that time. */
function writeIdleLog(fixture: SourceFixture): Date {
  // Only whole seconds pass through `utimes` unchanged.
  const writtenAt = new Date(Math.floor(Date.now() / 1000) * 1000 - HOUR_MS);
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  utimesSync(fixture.path("app.log"), writtenAt, writtenAt);
  return writtenAt;
}

/** logrotate gives the compressed file the time that the log had when the rotation began. */
async function compressAsLogrotate(fixture: SourceFixture, writtenAt: Date): Promise<void> {
  await kernelTick();
  compress(fixture.path("app.log.1"), "gz");
  utimesSync(fixture.path("app.log.1.gz"), writtenAt, writtenAt);
}

suite("an archive with the mtime that its log had before the rotation", () => {
  for (const isDown of [false, true]) {
    const when = isDown ? "while the agent is down" : "while the agent runs";

    test(`has a line that was written on reopening, ${when}: each line arrives once`, async () => {
      await using fixture = await openCase();
      const writtenAt = writeIdleLog(fixture);
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, 1_000);
      const rotate = async () => {
        renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
        writeFileSync(fixture.path("app.log"), text(numbered("app", 11, 2)));
        appendFileSync(fixture.path("app.log.1"), text(numbered("app", 10, 1)));
        await compressAsLogrotate(fixture, writtenAt);
      };
      if (isDown) running = await whileDown(fixture, running, rotate);
      else await rotate();
      await fixture.run(running, SEARCH_MS + SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 13));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test(`is made from a copy that is not shipped yet, ${when}: each line arrives once`, async () => {
      await using fixture = await openCase();
      const writtenAt = writeIdleLog(fixture);
      fixture.sink.closeTopic("t");
      let running = fixture.start({ path: fixture.path("app.log") });
      const poll = async () => {
        for (let polls = 0; polls < 8; polls += 1) {
          fixture.clock.advance(250);
          await running.source.poll();
        }
      };
      await poll();
      running = await whileDown(fixture, running, () =>
        copyTruncate(fixture.path("app.log"), fixture.path("app.log.1")),
      );
      await poll();
      if (isDown) running = await whileDown(fixture, running, () => compressAsLogrotate(fixture, writtenAt));
      else await compressAsLogrotate(fixture, writtenAt);
      appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 3)));
      fixture.sink.openTopic("t");
      await fixture.run(running, SEARCH_MS + SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 13));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }

  test("follows the previous file, if a stalled agent finds that each has only a line from its reopening", async () => {
    await using fixture = await openCase();
    const log = fixture.path("app.log");
    writeFileSync(log, "");
    const running = fixture.start({ path: log });
    await fixture.run(running, 1_000);
    for (const line of numbered("app", 0, 2)) {
      await kernelTick();
      const writtenAt = new Date(Math.floor(statSync(log).mtimeMs));
      if (existsSync(`${log}.1.gz`)) renameSync(`${log}.1.gz`, `${log}.2.gz`);
      renameSync(log, `${log}.1`);
      writeFileSync(log, "");
      await kernelTick();
      appendFileSync(`${log}.1`, text([line]));
      await compressAsLogrotate(fixture, writtenAt);
    }
    await fixture.run(running, SEARCH_MS + SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 2));
    await fixture.stop(running);
  });

  test("precedes the next file, if its compressor finishes while it is being compared", async (t) => {
    await using fixture = await openCase();
    const log = fixture.path("app.log");
    const [copy, archive] = [`${log}.1`, `${log}.1.gz`];
    writeFileSync(log, "");
    const running = fixture.start({ path: log });
    await fixture.run(running, 1_000);
    await kernelTick();
    appendFileSync(log, "first\n");
    copyTruncate(log, copy);
    await kernelTick();
    appendFileSync(log, "second\n");
    await kernelTick();
    // The compressor has written only gzip's header, so the archive starts like any file.
    const compressed = gzipSync("first\n");
    writeFileSync(archive, compressed.subarray(0, 10));
    const finishAndRotate = () => {
      watchFs(undefined);
      appendFileSync(archive, compressed.subarray(10));
      const { atime, mtime } = statSync(copy);
      utimesSync(archive, atime, mtime);
      rmSync(copy);
      renameSync(archive, `${log}.2.gz`);
      copyTruncate(log, copy);
      appendFileSync(log, "third\n");
      // A poll notices this truncation before the scan has ended.
      setImmediate(() => {
        fixture.clock.advance(1_000);
        void running.source.pollDuringScan();
      });
    };
    const isFile = (fd: number, path: string) => real.fstatSync(fd).ino === real.statSync(path).ino;
    let hasReadArchive = false;
    t.after(() => watchFs(undefined));
    watchFs({
      read: (fd) => {
        hasReadArchive ||= isFile(fd, archive);
      },
      closes: (fd) => {
        if (hasReadArchive && isFile(fd, copy)) finishAndRotate();
      },
    });
    await fixture.run(running, SEARCH_MS + SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["first", "second", "third"]);
    await fixture.stop(running);
  });
});

suite("an empty log that is written, copied and truncated between two polls", () => {
  async function lookAfterRotation(fixture: SourceFixture): Promise<Running> {
    writeFileSync(fixture.path("app.log"), "");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1_000);
    await kernelTick();
    appendFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    await kernelTick();
    appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await fixture.step(running);
    return running;
  }

  test("ships its copy first", async () => {
    await using fixture = await openCase();
    const running = await lookAfterRotation(fixture);
    await fixture.run(running, SEARCH_MS + SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    await fixture.stop(running);
  });

  test("loses no line if it is deleted while it waits for the search", async () => {
    await using fixture = await openCase();
    const running = await lookAfterRotation(fixture);
    rmSync(fixture.path("app.log"));
    await fixture.run(running, SEARCH_MS + SETTLED_MS);
    assert.deepEqual(fixture.sink.lines().toSorted(), numbered("app", 0, 20).toSorted());
    await fixture.stop(running);
  });
});

suite("a log with only a header that is written, copied and truncated between two polls", () => {
  for (const later of [0, 3]) {
    test(`ships its copy, if it has the header again and ${later} more lines`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), "reopened\n");
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, 1_000);
      await kernelTick();
      appendFileSync(fixture.path("app.log"), text(numbered("app", 0, 3)));
      copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
      appendFileSync(fixture.path("app.log"), text(["reopened", ...numbered("app", 3, later)]));
      await fixture.run(running, SEARCH_MS + SETTLED_MS);
      assert.deepEqual(fixture.sink.lines().toSorted(), [
        ...numbered("app", 0, 3 + later),
        "reopened",
        "reopened",
      ]);
      await fixture.stop(running);
    });
  }
});

test("ScanSchedule.scanned() limits the pause after a scan during which the agent was suspended for an hour", () => {
  const timing = new ScanSchedule();
  timing.scanned({ beganAtMs: 0, endedAtMs: HOUR_MS, isStale: false });
  assert.equal(timing.nextMs, HOUR_MS + REST_MAX_MS);
});
