import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import type { FileEntry } from "../../../../../conf/collect/entry.ts";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { kernelTick, losses, openCase, SETTLED_MS } from "./reported-bugs/tail-case.ts";

const TEXT = gzipSync("archived\n", { level: 0 });
const TAR = gzipSync(Buffer.alloc(1_024).fill("ustar", 257, 262));
const EXCLUDED = { excludePaths: ["/**/*.gz"] };
const CASES: readonly [title: string, Partial<FileEntry>, name: string, Buffer, lines: string[]][] = [
  ["an excluded archive is not shipped", EXCLUDED, "dump.sql.gz", TEXT, []],
  [
    "an excluded archive is not shipped with `archives`",
    { ...EXCLUDED, archives: true },
    "dump.sql.gz",
    TEXT,
    [],
  ],
  ["an archive is not shipped with `archives: false`", { archives: false }, "dump.sql.gz", TEXT, []],
  ["a tarball is no loss", {}, "backup.tar.gz", TAR, []],
  ["an empty file that gets compressed bytes is not shipped", {}, "empty", TEXT, []],
  ["a dated log that was compressed unseen is shipped", EXCLUDED, "app-20270102.log.gz", TEXT, ["archived"]],
];

for (const [title, fields, name, bytes, lines] of CASES)
  test(`under \`*\`, ${title}`, async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app-20270101.log"), "first\n");
    writeFileSync(fixture.path("empty"), "");
    fixture.owners.add({ path: fixture.path("*"), ...fields });
    const running = fixture.start({ path: fixture.path("*"), ...fields });
    await fixture.run(running, SETTLED_MS);
    await kernelTick();
    appendFileSync(fixture.path(name), bytes);
    await kernelTick();
    await fixture.run(running, SEARCH_MS + SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual([fixture.sink.lines(), losses(fixture)], [["first", ...lines], []]);
  });
