import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { isFileEntry } from "../../../../conf/collect/entry.ts";
import { excludedPatterns } from "../../../../conf/collect/list-checks.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

const parse = (path: string, ...excludePaths: readonly string[]) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ path, topic: "t", excludePaths }])), {
    checks: [(entry) => (isFileEntry(entry) ? excludedPatterns(entry) : {})],
  });

suite("excludePaths of a collect config", () => {
  test("is a list of patterns", () => {
    const { entries, warnings } = parse("/x/*.log", "/x/debug.log", "/**/*.gz");
    assert.deepEqual(entries[0]?.excludePaths, ["/x/debug.log", "/**/*.gz"]);
    assert.deepEqual(warnings, []);
  });

  test("rejects a bare file name pattern and suggests the full form", () => {
    assert.throws(() => parse("/x/*.log", "*.gz"), {
      message:
        'Cannot use collect config: entry 1 ("/x/*.log"): field "excludePaths[0]" is "*.gz", ' +
        'expected a glob for absolute paths (such as "/**/*.gz" for all .gz files)',
    });
  });

  test("rejects an invalid pattern", () => {
    assert.throws(() => parse("/x/*.log", "/x/a", "/x/[a"), {
      message:
        'Cannot use collect config: entry 1 ("/x/*.log"): excludePaths[1] is "/x/[a": it has a "[" without "]" at character 4, ' +
        'expected "[a-z]", or "\\[" to match the character itself',
    });
  });

  test("warns about a pattern that excludes nothing or everything", () => {
    const warningsOf = (path: string, excluded: string) => parse(path, excluded).warnings;
    assert.deepEqual(warningsOf("/x/*.log", "/y/debug.log"), [
      'entry 1 ("/x/*.log"): excludePaths[0] is "/y/debug.log", which excludes nothing because it does not overlap the path',
    ]);
    assert.deepEqual(warningsOf("/x/a.log", "/x/*"), [
      'entry 1 ("/x/a.log"): excludePaths[0] is "/x/*", which excludes the path itself: nothing is shipped',
    ]);
  });
});
