import assert from "node:assert/strict";
import { test } from "node:test";
import { parsed } from "./parse-fixture.ts";

const parser = { grok: "%{WORD:http.verb} %{INT:size:int}" };
const decoded = (rule: object, line: string) => parsed({ preset: "json", decode: [rule] }, line);

test("decode merges a pattern's fields into the target", () => {
  const line = '{"m":"GET 5","http":{"port":80}}';
  assert.deepEqual(decoded({ field: "m", parser, target: "" }, line), {
    m: "GET 5",
    http: { port: 80, verb: "GET" },
    size: 5,
  });
});

test("decode leaves a string that its pattern matches only in part", () => {
  assert.deepEqual(decoded({ field: "m", parser }, '{"m":"GET 5 more"}'), { m: "GET 5 more" });
});

test("decode reads a line that failed to parse only with fallback or @line", () => {
  const fields = { http: { verb: "GET" }, size: 5 };
  const rule = { field: "m", parser, target: "" };
  assert.deepEqual(decoded({ ...rule, fallback: true }, "GET 5"), { m: "GET 5", ...fields });
  assert.deepEqual(decoded({ ...rule, field: "@line" }, "GET 5"), fields);
  assert.deepEqual(decoded(rule, "GET 5"), parsed({ preset: "json" }, "GET 5"));
  assert.deepEqual(decoded({ ...rule, fallback: true }, "plain"), parsed({ preset: "json" }, "plain"));
});

test("decode unescapes a string once", () => {
  const line = JSON.stringify({ m: String.raw`a\n\"\\n\u0041` });
  assert.deepEqual(decoded({ field: "m", unescape: true }, line), { m: 'a\n"\\nA' });
});

test("decode rejects an invalid parser, and options that contradict each other", () => {
  for (const rule of [
    { parser: { pattern: "(" } },
    { parser: { preset: "json" } },
    { parser, unescape: true },
    { parser: { ...parser, types: { sise: "float" } } },
    { copy: true },
    { copy: true, target: "m.inner" },
    { copy: true, target: "n", parser },
    { field: "@line", parser },
    { field: "@line", unescape: true },
  ])
    assert.throws(() => decoded({ field: "m", ...rule }, "{}"), /decode/);
});

test("decode can't unescape text that redact has checked already", () => {
  const parse = { preset: "json", decode: [{ field: "m", unescape: true }] };
  assert.throws(() => parsed(parse, "{}", { redact: [{ pattern: "a@b" }] }), /unescape/);
});

test("decode replaces an escape for half of a surrogate pair", () => {
  const line = JSON.stringify({ m: String.raw`\ud83d\ude00 \ud83d` });
  assert.deepEqual(decoded({ field: "m", unescape: true }, line), { m: "\u{1f600} \ufffd" });
});

test("decode keeps the line's fields if the result exceeds the limits", () => {
  const nested = (depth: number) => `${'{"a":'.repeat(depth)}1${"}".repeat(depth)}`;
  const deep = [20, 1000, 2000, 2500, 3000, 4000, 6000, 20_000].map(nested);
  for (const m of ['{"a":1e999}', ...deep])
    assert.deepEqual(decoded({ field: "m" }, JSON.stringify({ n: 1, m })), { n: 1, m });
});

test("decode numbers repeated keys, so that their names stay short", () => {
  assert.deepEqual(decoded({ field: "m", parser: { preset: "logfmt" } }, '{"m":"a=w a=x a=y a=z"}'), {
    m: { a: "w", _a: "x", _a_2: "y", _a_3: "z" },
  });
});

test("decode makes a copy that later rules change on its own", () => {
  const decode = [{ field: "a", copy: true, target: "b", overwrite: true }, { field: "b.m" }];
  assert.deepEqual(parsed({ preset: "json", decode }, '{"a":{"m":"{}"},"b":1}'), {
    a: { m: "{}" },
    b: { m: {} },
  });
});

test("dropFields covers a decoded value that lost its name in a collision, unless that is renamed", () => {
  const parse = { preset: "json", target: "app", decode: [{ field: "m", target: "", remove: ["field"] }] };
  const line = JSON.stringify({ id: 0, pin: 1, user: { pin: 2 }, m: '{"pin":3,"user":{"pin":4,"id":5}}' });
  const dropFields = ["app.pin", "app.user.pin"];
  assert.deepEqual(parsed(parse, line, { dropFields }).app, { id: 0, _user: { id: 5 } });
  assert.equal(parsed(parse, line, { dropFields, renameFields: { "app._pin": "kept" } }).kept, 3);
});
