import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../../scripts/build/dependency-cache.js";
import { manualFiles } from "../../../../scripts/package/document-files.ts";

test("manualFiles() contains each file of docs/ byte for byte, including images", () => {
  const packed = new Map(manualFiles({ name: "logagent" }).map((file) => [file.path, file.content]));
  const files = globSync("docs/**/*.*", { cwd: root });
  assert.ok(files.includes("docs/console.png"));
  for (const file of files)
    assert.deepEqual(
      packed.get(`/usr/share/doc/logagent/${file}`),
      readFileSync(path.join(root, file)),
      file,
    );
});
