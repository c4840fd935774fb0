import assert from "node:assert/strict";
import { test } from "node:test";
import { checkModes } from "../../../../../logagent/doctor/checks/limits.ts";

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
