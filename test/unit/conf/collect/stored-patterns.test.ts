import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

suite("parseCollectConfig() with a list that an earlier version accepted", () => {
  const fields = {
    include: ["\bstart"],
    multiline: { start: "\b[A-Z]" },
    redact: [{ pattern: "\bpassword=\\S+", replacement: "\b" }],
  };
  const list = Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...fields }]));

  test("reads a backspace in a pattern as a word boundary, with a warning", () => {
    const { entries, warnings } = parseCollectConfig(list, { isStored: true });
    assert.deepEqual(entries[0]?.include, ["\\bstart"]);
    assert.equal(entries[0]?.multiline?.start, "\\b[A-Z]");
    assert.deepEqual(entries[0]?.redact, [{ pattern: "\\bpassword=\\S+", replacement: "\b" }]);
    assert.equal(warnings.length, 3);
    assert.equal(
      warnings[0],
      'entry 1 ("/a"): field "include" has a backspace character in a regular expression, which is treated as the word boundary \\b: write "\\\\b"',
    );
  });

  test("rejects the list if it is not stored yet", () => {
    assert.throws(
      () => parseCollectConfig(list),
      /"include\[0\]" is "\\bstart", expected a regular expression without/,
    );
  });
});
