import assert from "node:assert/strict";
import { copyFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { listCandidates, openStored } from "../../../../logagent/history/stored-files.ts";
import { SourceFixture } from "../../../support/source-fixture.ts";

test("the copy of a deleted log has the log's file ID, although the glob matches it", async (t) => {
  await using fixture = await SourceFixture.open();
  const log = fixture.path("a.log");
  writeFileSync(log, "a line\n");
  const running = fixture.start({ path: `${log}*` });
  await fixture.step(running);
  copyFileSync(log, `${log}.1`);
  rmSync(log);
  const [candidate] = await listCandidates(running.context, () => true, { signal: t.signal });
  assert.ok(candidate);
  using file = await openStored(candidate, { signal: t.signal });
  await fixture.stop(running);
  assert.equal(file?.source?.checkpoint?.path, log);
});

test("a dated log is not compared with the checkpoints of the other days", async (t) => {
  await using fixture = await SourceFixture.open();
  for (const day of [1, 2, 3]) writeFileSync(fixture.path(`a-2027010${day}.log`), `day ${day}\n`);
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(running, 60_000);
  const candidates = await listCandidates(running.context, () => true, { signal: t.signal });
  await fixture.stop(running);
  assert.deepEqual(
    candidates.map(({ checkpoints }) => new Set(checkpoints).size),
    [1, 1, 1],
  );
});
