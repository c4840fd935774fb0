import assert from "node:assert/strict";
import { test } from "node:test";
import { prose, table } from "../../../../scripts/generate/markdown.ts";

test("table() keeps pipes and line breaks from ending a cell, and omits empty columns", () => {
  assert.equal(
    table(["A", "B", "C"], [["`l|s`", "", "one\ntwo"]]),
    "| A | C |\n|---|---|\n| `l\\|s` | one two |",
  );
  assert.equal(table(["A"], []), "");
});

test("prose() escapes placeholders and wildcards outside code spans", () => {
  assert.equal(prose("<name>.etcd, *.log and `<a>*`"), "\\<name>.etcd, \\*.log and `<a>*`");
});
