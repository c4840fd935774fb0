import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import {
  LATE_MTIME_MS,
  REPORT_INTERVAL_MS,
  WRITE_TAKES_MS,
} from "../../../../../logagent/inputs/file/reader/same-size-write.ts";
import { kernelTick, losses, openCase, SETTLED_MS, whileDown } from "./reported-bugs/tail-case.ts";

const POSSIBLE_LOSS = [3, "unknown", "rewritten in place"];

/** `app.log` has one line, which is shipped. `zeros` are preallocated after it. */
async function shippedLog({ zeros = 0 } = {}) {
  const fixture = await openCase();
  const path = fixture.path("app.log");
  writeFileSync(path, "OK\n");
  truncateSync(path, 3 + zeros);
  let running = fixture.start({ path });
  await fixture.run(running, SETTLED_MS);
  return {
    fixture,
    path,
    /** Makes a change, and lets the agent run for `ms`. */
    async after(change: () => void, { isDown = false, ms = SETTLED_MS } = {}) {
      await kernelTick();
      if (isDown) running = await whileDown(fixture, running, change);
      else change();
      await fixture.run(running, ms);
      return [fixture.sink.lines(), losses(fixture)];
    },
    async [Symbol.asyncDispose]() {
      await fixture.stop(running);
      await fixture[Symbol.asyncDispose]();
    },
  };
}

function advanceMtime(path: string, ms: number): void {
  const seconds = (statSync(path).mtimeMs + ms) / 1000;
  utimesSync(path, seconds, seconds);
}

for (const isDown of [false, true])
  suite(`a write without growth while the agent ${isDown ? "is down" : "runs"}`, () => {
    test("is reported once if a job overwrites its log with the same line", async () => {
      await using log = await shippedLog();
      assert.deepEqual(await log.after(() => writeFileSync(log.path, "OK\n"), { isDown }), [
        ["OK"],
        [POSSIBLE_LOSS],
      ]);
      assert.deepEqual(await log.after(() => undefined, { isDown: true }), [["OK"], [POSSIBLE_LOSS]]);
    });

    test("is reported after a backup that keeps the mtime", async () => {
      await using log = await shippedLog();
      const backUpAndRun = () => {
        const seconds = Math.floor(statSync(log.path).mtimeMs) / 1000 - 1;
        copyFileSync(log.path, `${log.path}.1`);
        utimesSync(`${log.path}.1`, seconds, seconds);
        writeFileSync(log.path, "OK\n");
      };
      assert.deepEqual(await log.after(backUpAndRun, { isDown }), [["OK"], [POSSIBLE_LOSS]]);
    });

    test("is reported at most once per interval", async () => {
      await using log = await shippedLog();
      const touch = (ms: number) => log.after(() => advanceMtime(log.path, ms), { isDown });
      await touch(1_000);
      assert.deepEqual(await touch(REPORT_INTERVAL_MS / 2), [["OK"], [POSSIBLE_LOSS]]);
      assert.deepEqual(await touch(REPORT_INTERVAL_MS), [["OK"], [POSSIBLE_LOSS, POSSIBLE_LOSS]]);
    });

    test("is not reported if an mmap writer truncates its file to the text", async () => {
      await using log = await shippedLog({ zeros: 16_384 });
      await log.after(() => advanceMtime(log.path, 10), { isDown });
      assert.deepEqual(await log.after(() => truncateSync(log.path, 3), { isDown }), [["OK"], []]);
    });

    test("is not reported for a rotated file", async () => {
      await using log = await shippedLog();
      await log.after(() => renameSync(log.path, `${log.path}.1`));
      assert.deepEqual(await log.after(() => writeFileSync(`${log.path}.1`, "OK\n"), { isDown }), [
        ["OK"],
        [],
      ]);
    });

    test("is not reported if the mtime is set back, as by a restore that rounds it", async () => {
      await using log = await shippedLog();
      assert.deepEqual(await log.after(() => advanceMtime(log.path, -700), { isDown }), [["OK"], []]);
    });
  });

test("a write whose mtime shows before its size is not reported", async () => {
  await using log = await shippedLog();
  await log.after(() => advanceMtime(log.path, 10), { ms: WRITE_TAKES_MS / 2 });
  assert.deepEqual(await log.after(() => appendFileSync(log.path, "late\n")), [["OK", "late"], []]);
});

test("on NFS, a new mtime is reported only if it is too late to be that of the last write", async (t) => {
  await using log = await shippedLog();
  const { mounts } = log.fixture.deps.scans;
  t.mock.method(mounts, "mountOf", () => ({ at: "/", type: "nfs4", root: "/", options: "rw" }));
  t.mock.method(mounts, "refusal", () => undefined);
  assert.deepEqual(await log.after(() => advanceMtime(log.path, LATE_MTIME_MS / 2)), [["OK"], []]);
  assert.deepEqual(await log.after(() => advanceMtime(log.path, 2 * LATE_MTIME_MS)), [
    ["OK"],
    [POSSIBLE_LOSS],
  ]);
});

test("an archive with a later mtime than its log, as Log4j makes, is not reported", async () => {
  await using log = await shippedLog();
  log.fixture.sink.autoAck = false;
  await log.after(() => appendFileSync(log.path, `${"unacknowledged ".repeat(10)}\n`));
  const compress = () => {
    writeFileSync(log.fixture.path("2026-12-25-1.log.gz"), gzipSync(readFileSync(log.path)));
    rmSync(log.path);
  };
  await log.after(compress, { isDown: true });
  log.fixture.sink.ackAll();
  assert.ok(log.fixture.logged.some(({ msg }) => msg === "resuming in compressed file"));
  assert.deepEqual(losses(log.fixture), []);
});
