import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { GROUPS_MAX, parseGroupNames } from "../../../../conf/fleet/group-names.ts";

const namesOf = (text: string) => parseGroupNames(Buffer.from(text));

suite("parseGroupNames()", () => {
  test("accepts JSON, commas and line breaks, and keeps the order", () => {
    for (const text of [
      '["web","eu-1"]',
      ' [ "web", "eu-1" ]\n',
      "web,eu-1",
      "web, eu-1,",
      "\ufeffweb\r\neu-1\r\n",
    ])
      assert.deepEqual(namesOf(text), ["web", "eu-1"], text);
  });

  test("reads an empty value as no groups", () => {
    for (const text of ["", "\n", "[]"]) assert.deepEqual(namesOf(text), []);
  });

  test("rejects an invalid name and quotes it", () => {
    for (const [text, message] of [
      ["web/eu", /"web\/eu" is invalid, expected a name/],
      ["..", /"\.\." is invalid/],
      ['["web", 7]', /: 7 is invalid/],
      ['[""]', /"" is invalid/],
      ["x".repeat(64), /up to 63/],
      ["[web, eu]", /invalid JSON at line 1, column 2/],
    ] as const)
      assert.throws(() => namesOf(text), { code: "EBADCONFIG", message });
  });

  test("rejects more groups than one transaction can read", () => {
    const names = Array.from({ length: GROUPS_MAX }, (_, index) => `g${index}`);
    assert.deepEqual(namesOf(names.join()), names);
    assert.throws(() => namesOf(`${names},more`), /there are 33 groups, expected at most 32/);
  });
});
