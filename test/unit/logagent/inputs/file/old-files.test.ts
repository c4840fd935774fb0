import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { compileGlob } from "../../../../../base/patterns/glob.ts";
import { findFiles } from "../../../../../logagent/files/glob-walk.ts";
import { KEPT_MATCHES, withoutOldFiles } from "../../../../../logagent/files/old-files.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const ENTRY = { ignoreOlderThanSeconds: 86_400 };

for (const glob of ["*x.log", "*/app.log"])
  test(`old files of ${glob} use up no limit, and ship when they are written again [slow]`, async () => {
    await using fixture = await SourceFixture.open();
    fixture.clock.wallOffsetMs = Date.now();
    const paths = Array.from({ length: KEPT_MATCHES + 50 }, (_, at) =>
      fixture.path(glob.replace("*", `${10_000 + at}`)),
    );
    const today = paths.at(-1) ?? "";
    for (const path of paths) {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, path === today ? "new\n" : "old\n");
      if (path !== today) utimesSync(path, 1_000, 1_000);
    }
    const found = await findFiles(compileGlob(fixture.path(glob)), {
      ...withoutOldFiles(ENTRY, ({ stats }) => stats.mtimeNs === 1_000_000_000_000n),
      signal: new AbortController().signal,
      mounts: fixture.scans.mounts,
      filesMax: KEPT_MATCHES + 1,
    });
    assert.deepEqual([found.problems, found.paths.includes(today)], [[], true]);

    const running = fixture.start({ path: fixture.path(glob), ...ENTRY });
    await fixture.run(running, 1_000);
    const skipped = paths.find((path) => !found.paths.includes(path)) ?? "";
    appendFileSync(skipped, "again\n");
    await fixture.run(running, 1_000);
    // A known file stays active when it gets old.
    fixture.clock.advance(2 * 86_400_000);
    await fixture.run(running, 1_000);
    assert.deepEqual(
      [...running.source.files].map(({ stream }) => stream.isActive),
      [true, true],
    );
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), ["new", "old", "again"]);
  });
