import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { closeSync, openSync, writeSync } from "node:fs";
import { test } from "node:test";
import { inspect } from "../../../../../logagent/inputs/file/commands/inspect.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("the archive of a log whose program wrote on after the compression is no missed file", async () => {
  await using fixture = await SourceFixture.open();
  fixture.clock.wallMs = Date.now;
  const path = fixture.path("a.log");
  const fd = openSync(path, "a");
  const running = fixture.start({ path });
  for (const command of [":", "mv a.log a.log.1; : > a.log", "gzip a.log.1"]) {
    execSync(`sleep 0.02; ${command}; sleep 0.02`, { cwd: fixture.path("") });
    await fixture.run(running, 12_000);
    writeSync(fd, `${command.padEnd(600)}\n`);
    await fixture.run(running, 12_000);
  }
  await fixture.stop(running);
  closeSync(fd);
  assert.equal(fixture.sink.lines().length, 3);
  // The agent does not always link an archive to a stream whose deleted file it still has open.
  for (const checkpoint of fixture.checkpoints.all()) Object.assign(checkpoint, { archiveKey: undefined });
  const { missed } = await inspect(running.context.entry, fixture.deps);
  assert.deepEqual(missed, []);
});
