import assert from "node:assert/strict";
import { linkSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { checkModes } from "../../../../../logagent/doctor/checks/limits.ts";
import { collectFileFacts } from "../../../../../logagent/doctor/facts/files.ts";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import { compileAllowList } from "../../../../../logagent/files/open.ts";
import { temporaryFolder } from "../../../../support/process.ts";

test("large entries that together have too many directories are not called watched", () => {
  const entry = (name: string, count: number) => ({
    pattern: `/${name}/**`,
    folders: Array.from({ length: count }, (_, i) => `/${name}/${i}`),
  });
  const modes = [entry("a", 1_500), entry("b", 1_500), entry("small", 10)];
  const textsAt = (foldersMax: number) =>
    checkModes(modes, { failure: undefined, foldersMax, ownFoldersMax: 1_024 }).map(
      ({ text }) => text.split(",")[0],
    );
  assert.deepEqual(textsAt(4_000), ["3 of 3 file entries can be watched"]);
  assert.deepEqual(textsAt(2_000), [
    "1 of 3 file entries can be watched",
    "/a/** may be polled",
    "/b/** may be polled",
  ]);
});

for (const [kind, pattern, link, target, makeLink] of [
  ["a symlink", "*/*.log", "logs/b.log", "other/file", symlinkSync],
  ["a symlink without wildcards", "logs/b.log", "logs/b.log", "other/file", symlinkSync],
  ["a symlink to a directory", "*/*.log", "current", "other", symlinkSync],
  ["a hard link", "*/*.log", "logs/b.log", "other/file", linkSync],
] as const)
  test(`collectFileFacts() names ${kind} that makes an entry polled`, async (t) => {
    const folder = temporaryFolder("modes");
    for (const name of ["logs", "other"]) mkdirSync(join(folder, name));
    for (const name of ["logs/a.log", "other/file"]) writeFileSync(join(folder, name), "line\n");
    makeLink(join(folder, target), join(folder, link));
    const limits = {
      allow: compileAllowList([join(folder, "**")]),
      mounts: new MountTable({ read: () => "" }),
    };
    const entry = { path: join(folder, pattern), topic: "t", fields: {}, excludePaths: [] };
    const { whyPolled } = await collectFileFacts(entry, { limits, seen: new Set(), signal: t.signal });
    assert.equal(whyPolled?.split(" ")[0], join(folder, link));
  });
