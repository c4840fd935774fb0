import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { readNumber } from "../../../../conf/schema/coerce.ts";
import { withoutLineEnd } from "../../../../conf/schema/env-values.ts";
import { parseGoDuration } from "../../../../conf/schema/go-parse.ts";

/** Long enough that a quadratic algorithm would take minutes. */
const LENGTH = 500_000;

suite("values as long as a whole config file are parsed in linear time", () => {
  test("parseGoDuration() and readNumber(): digits followed by a letter", () => {
    const text = `${"1".repeat(LENGTH)}x`;
    assert.equal(parseGoDuration(text), undefined);
    assert.equal(readNumber(text), undefined);
    assert.equal(readNumber(text, "ms"), undefined);
  });

  test("withoutLineEnd(): empty lines within a text", () => {
    const text = `a${"\n".repeat(LENGTH)}b`;
    assert.equal(withoutLineEnd(`${text}\r\n`), text);
  });
});
