import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { entryOf, ship } from "./pipeline-fixture.ts";

const some = (...texts: string[]) => fc.constantFrom(...texts);
/** In Latin-1, so that a text can have valid and invalid UTF-8. */
const key = some(
  "a",
  "b",
  "ab",
  "",
  "time",
  "host",
  "user",
  "id",
  "n",
  "\\u0061",
  'a\\"',
  "a.b",
  "\xc3\xa9",
  "\xff",
);
const scalar = some(
  "1",
  "-0.5e3",
  "true",
  "null",
  '""',
  '"7"',
  '"a b\\n\\"c"',
  '"caf\xc3\xa9 ok"',
  '"\xe4\xb8"',
  "[]",
  "{}",
  "[1,{}]",
  "[1,\r2]",
);
const objectOf = (value: fc.Arbitrary<string>) =>
  fc
    .array(fc.tuple(key, value), { maxLength: 6 })
    .map((all) => `{${all.map(([name, json]) => `"${name}":${json}`).join(",")}}`);
const line = objectOf(fc.oneof({ arbitrary: scalar, weight: 4 }, { arbitrary: objectOf(scalar), weight: 1 }));
const rules = fc.constantFrom<Record<string, unknown>>(
  { parse: { preset: "json" } },
  { parse: { preset: "json", target: "app" } },
  { parse: { preset: "json", types: { n: "string", "user.n": "string" } } },
  { parse: { preset: "json" }, dropFields: ["b", "user.id"] },
  { parse: { preset: "json" }, renameFields: { a: "b", user: "" } },
  { parse: { preset: "json" }, schema: "ecs" },
  { parse: { preset: "json" }, schema: "otel" },
  { parse: { preset: "json" }, schema: "fluent-bit" },
);

test("a compact JSON line, which is copied in ranges, gives the same record as one that is written field by field [slow]", async () => {
  await fc.assert(
    fc.property(rules, fc.array(line, { minLength: 1 }), (fields, lines) => {
      const shipped = (change: (text: string) => string) =>
        ship(entryOf(fields), Buffer.from([...lines, ...lines].map(change).join(""), "latin1")).records;
      // A space outside the object keeps the offsets equal, and leaves the line compact.
      assert.deepEqual(
        shipped((text) => `${text} \n`),
        shipped((text) => `{ ${text.slice(1)}\n`),
      );
    }),
    { numRuns: 500 },
  );
});

test("a key that an earlier line had is not taken for a longer, shorter or unfinished one", () => {
  const lines = [
    '{"ab":1}',
    '{"abc":1}',
    '{"a":1}',
    '{"ab\\"":1}',
    '{"ab" :1}',
    '{"ab"1}',
    '{"ab"',
    '{"ab',
    '{"ab":',
  ];
  const entry = entryOf({ parse: { preset: "json" }, dropFields: ["offset", "pos"] });
  const valuesOf = (text: string) => ship(entry, Buffer.from(`${text}\n`)).records.map(({ value }) => value);
  assert.deepEqual(valuesOf(lines.join("\n")), lines.flatMap(valuesOf));
});
