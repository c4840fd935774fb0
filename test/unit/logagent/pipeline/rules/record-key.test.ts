import assert from "node:assert/strict";
import { test } from "node:test";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship } from "./pipeline-fixture.ts";

test("field:<name> prefers a literal dotted name to a nested field", () => {
  const lines = [
    { user: { id: 7 } },
    { "user.id": "flat", user: { id: 7 } },
    { user: { "id.x": 1 } },
    { user: "ann" },
    { user: null },
    { a: { b: { id: true } } },
  ];
  const file = Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  const keysOf = (key: string) =>
    ship(entryOf({ key }), file, { flush: FINAL_FLUSH }).records.map((record) => record.key);
  assert.deepEqual(keysOf("field:user.id"), ["7", "flat", undefined, undefined, undefined, undefined]);
  assert.deepEqual(keysOf("field:a.b.id").at(-1), "true");
});

test("field:<name> may have a space after the colon", () => {
  const { records } = ship(entryOf({ key: "field: user" }), Buffer.from('{"user":"ann"}\n'), {
    flush: FINAL_FLUSH,
  });
  assert.equal(records[0]?.key, "ann");
});

const NUMBERS = [
  "9007199254740993",
  "1797588001234567891",
  "1.50",
  "1.0",
  "-0",
  "1E+3",
  "1e999",
  "-2e-999",
  "7",
];

function shipLines(fields: Parameters<typeof entryOf>[0], lines: readonly string[]) {
  return ship(entryOf(fields), Buffer.from(`${lines.join("\n")}\n`), { flush: FINAL_FLUSH }).records;
}

test("field:<name> keeps the spelling of a number", () => {
  const records = shipLines(
    { key: "field:id" },
    NUMBERS.map((id) => `{"id":${id}}`),
  );
  assert.deepEqual(
    records.map((record) => record.key),
    NUMBERS,
  );
});

test("field:<name> finds the spelling of the right number, whatever surrounds it", () => {
  for (const [name, line] of [
    ["id", '{ "é1" : true , "id" :\t1.50 , "b":[1.5,-2e3,false] }'],
    ["id", '{"id":1.5,"id":1.50,"in":{"id":1.500}}'],
    ["id", String.raw`{"a":"\"id\":1.5","b":"\\","\u0069d":1.50}`],
    ["a.id", '{"id":1.5,"a":{"id":1.50}}'],
    ["a.id", '{"a.id":1.50,"a":{"id":1.5}}'],
    ["a.1", '{"a":[1.5,1.50]}'],
    ["id", `{"id":1.50,"deep":${"[".repeat(20_000)}${"]".repeat(20_000)}}`],
  ] as const) {
    assert.equal(shipLines({ key: `field:${name}` }, [line])[0]?.key, "1.50", line.slice(0, 60));
  }
});

test("field:<name> yields no key for a line with an invalid JSON number", () => {
  const records = shipLines({ key: "field:id" }, ['{"id":007}', '{"id":1.}', '{"id":1,2:3}']);
  assert.deepEqual(
    records.map((record) => record.key),
    [undefined, undefined, undefined],
  );
});
