import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { SEARCH_MS } from "../../logagent/inputs/file/context/scan-timing.ts";
import { LOOK_MS } from "../../logagent/inputs/file/held/look-times.ts";
import { FINGERPRINT_BYTES } from "../../logagent/inputs/file/identity/file-hash.ts";
import { SourceBed } from "../support/source-bed.ts";

const BANNER = `${"#".repeat(FINGERPRINT_BYTES)}\n`;

test("a file that is overwritten behind its banner between the last look and the read gets a loss record", async ({
  mock,
}) => {
  await using bed = await SourceBed.open();
  writeFileSync(bed.path("a.log"), `${BANNER}old\n`);
  const written = Promise.withResolvers<void>();
  const isDurable = mock.method(bed.checkpoints, "isDurable", () => false).mock;
  const persisted = mock.method(bed.checkpoints, "persisted", () => written.promise).mock;
  const running = bed.start({ path: bed.path("a.log") });
  await running.source.poll();
  bed.clock.advance(LOOK_MS);
  await running.source.poll();

  writeFileSync(bed.path("a.log"), `${BANNER}new\n`, { flag: "r+" });
  isDurable.restore();
  persisted.restore();
  written.resolve();
  await running.source.idle();
  await bed.run(running, 2 * SEARCH_MS);

  assert.deepEqual(bed.sink.lines(), [BANNER.trimEnd(), "new"]);
  assert.ok(
    bed.checkpoints.newestLosses.some(({ from, to }) => from === 0 && to === `${BANNER}old\n`.length),
  );
  await bed.stop(running);
});
