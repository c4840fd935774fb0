import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { readNumber } from "../../../conf/schema/coerce.ts";
import { withoutLineEnd } from "../../../conf/schema/env-values.ts";
import { parseGoDuration } from "../../../conf/schema/go-parse.ts";

/** With a time that grows with the square of it, each of these takes minutes. */
const LENGTH = 500_000;

suite("A value as long as a config file may be is read at once", () => {
  test("parseGoDuration() and readNumber(): digits that are no number", () => {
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
