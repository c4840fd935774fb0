import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { unsupportedValue } from "../../../../../conf/collect/entry.ts";
import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import { parsed, parsedText, shippedTexts } from "../parse/parse-fixture.ts";
import { entryOf } from "./pipeline-fixture.ts";

const JSON_LINES = { preset: "json" };

suite("template", () => {
  test("writes strings without quotes or escapes, and other values as JSON", () => {
    const entry = {
      parse: JSON_LINES,
      fields: { env: 'p"1' },
      template: "{{env}}|{{ a }}|{{n}}|{{o}}|{{o.b}}|{{no}}|",
    };
    assert.deepEqual(
      shippedTexts(entry, String.raw`{"a":"x\"\\\u00e9\n","n":1.50,"o":{"b":true}}`, '{"a":""}'),
      ['p"1|x"\\é\n|1.50|{"b":true}|true||', 'p"1||||||'],
    );
  });

  test("uses the names of the reshaped record, and keeps other braces", () => {
    const entry = {
      schema: "filebeat",
      renameFields: { message: "m" },
      template: '{"h":{"{{host.name}}":{{m}}}}',
    };
    assert.deepEqual(shippedTexts(entry, '"a\\b"'), ['{"h":{"web-1":"a\\b"}}']);
  });

  test("never loses a line that fails to parse", () => {
    assert.deepEqual(shippedTexts({ parse: JSON_LINES, template: "<{{a}}>" }, "oops"), ["oops"]);
    assert.deepEqual(shippedTexts({ parse: JSON_LINES, template: "<{{a}}{{line}}>" }, "oops"), ["<oops>"]);
  });

  test("is rejected without a reference, or with the raw format", () => {
    assert.throws(() => entryOf({ template: "${line}" }), /references/);
    assert.throws(() => entryOf({ template: "{{line}}", format: "raw" }), /template.* implies JSON/);
  });
});

suite("containerTimeField", () => {
  test("has the runtime's timestamp unchanged", () => {
    const entry = { container: "cri", schema: "vector", containerTimeField: "time" };
    const [record = ""] = shippedTexts(entry, "2026-12-01T09:04:05.1200+01:00 stdout F hi");
    assert.partialDeepStrictEqual(JSON.parse(record), {
      time: "2026-12-01T09:04:05.1200+01:00",
      message: "hi",
    });
  });
});

suite("parse.decode", () => {
  const line = JSON.stringify({ a: 1, log: '{"a":2,"id":12345678901234567890}\n' });
  const decoding = (...decode: object[]) => ({ ...JSON_LINES, decode });

  test("replaces the string with its object, and keeps the digits of numbers", () => {
    assert.equal(
      parsedText(decoding({ field: "log" }), line),
      '{"a":1,"log":{"a":2,"id":12345678901234567890}}',
    );
  });

  test("overwrites a field only if asked to", () => {
    assert.partialDeepStrictEqual(parsed(decoding({ field: "log", target: "" }), line), { a: 1, _a: 2 });
    assert.equal(parsed(decoding({ field: "log", target: "", overwrite: true }), line).a, 2);
    assert.partialDeepStrictEqual(parsed(decoding({ field: "log", target: "a.b" }), line), {
      a: 1,
      _a: { b: { a: 2 } },
    });
  });

  test("leaves other values as they are", () => {
    for (const log of ["plain", "{broken", "[1]", 5, null])
      assert.deepEqual(parsed(decoding({ field: "log" }), JSON.stringify({ log })), { log });
  });

  test("treats __proto__ as a key", () => {
    const text = parsedText(
      decoding({ field: "l", target: "" }),
      JSON.stringify({ l: '{"__proto__":{"x":1}}' }),
    );
    assert.match(text, /,"__proto__":\{"x":1\}\}$/);
  });

  test("decodes a captured field, and keeps the types and a partly matched line", () => {
    const parse = { grok: "%{INT:a.n:int} %{GREEDYDATA:body}", decode: [{ field: "body" }] };
    assert.deepEqual(parsed(parse, '7 {"b":1}'), { a: { n: 7 }, body: { b: 1 } });
    assert.deepEqual(parsed(parse, "7 text"), { a: { n: 7 }, body: "text" });
    assert.match(shippedTexts({ parse }, "start 7 {}")[0] ?? "", /start/);
  });

  test("runs before the filters", () => {
    const shipped = (a: number) =>
      shippedTexts({ parse: decoding({ field: "log" }), includeWhen: [{ "log.a": a }] }, line).length;
    assert.deepEqual([shipped(2), shipped(1)], [1, 0]);
  });
});

test("nested options are withheld from an agent that doesn't know them", () => {
  const older = LIST_FIELDS.filter((name) => name !== "template");
  const kubernetes = [{ status: true }, { parsers: {} }, { annotations: ["*"] }].map((one) => ({
    kubernetes: one,
  }));
  for (const entry of [{ parse: { decode: [] } }, ...kubernetes]) {
    assert.notEqual(unsupportedValue(entry, { knownFields: older }), undefined);
    assert.equal(unsupportedValue(entry, { knownFields: LIST_FIELDS }), undefined);
  }
});
