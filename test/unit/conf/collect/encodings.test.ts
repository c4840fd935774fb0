import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { encodingNamed } from "../../../../conf/collect/encodings.ts";

suite("encodingNamed()", () => {
  test("distinguishes UTF-16 labels with a byte order from those without", () => {
    for (const label of ["utf-16", " UTF-16\n", "unicode", "ucs-2"])
      assert.equal(encodingNamed(label), "utf-16");
    for (const label of ["utf-16le", "UTF-16LE", "unicodefeff"])
      assert.equal(encodingNamed(label), "utf-16le");
    for (const label of ["utf-16be", "unicodefffe"]) assert.equal(encodingNamed(label), "utf-16be");
    // The canonical name maps to itself.
    assert.equal(encodingNamed("utf-16"), "utf-16");
  });

  test("returns the canonical name, or undefined for an encoding that cannot be split into lines", () => {
    assert.equal(encodingNamed("latin1"), "windows-1252");
    assert.equal(encodingNamed("utf8"), "utf-8");
    assert.equal(encodingNamed("iso-2022-jp"), undefined);
    assert.equal(encodingNamed("klingon"), undefined);
  });
});
