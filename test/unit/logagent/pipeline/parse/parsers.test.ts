import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { entryOf, ship } from "../rules/pipeline-fixture.ts";
import { parsed, parsedText, shippedTexts } from "./parse-fixture.ts";

const JSON_LINES = { preset: "json" };
const LOGFMT = { preset: "logfmt" };

suite("the json parser", () => {
  test("keeps the digits of numbers, and empty lists and objects", () => {
    const line =
      '{"id":12345678901234567890123,"sum":1.50,"e":-1E+2,"a":[],"o":{},"n":null,"s":"\\u00e9\\n"}';
    assert.equal(parsedText(JSON_LINES, line), line);
  });

  test("nests the keys with dots with expandKeys, and keeps every value", () => {
    const expanded = (line: object) => parsed({ ...JSON_LINES, expandKeys: true }, JSON.stringify(line));
    assert.deepEqual(expanded({ "a.b": { "c.d": 1, e: {} }, a: { f: [{ "g.h": 2 }] }, i: 3 }), {
      a: { b: { c: { d: 1 }, e: {} }, f: [{ "g.h": 2 }] },
      i: 3,
    });
    assert.deepEqual(expanded({ a: 1, "a.b": 2 }), { a: 1, _a: { b: 2 } });
    const whole = { "a..b": 1, ".c": 2, [`${"d.".repeat(10_000)}e`]: 3 };
    assert.deepEqual(expanded(whole), whole);
  });

  test("keeps a line's keys if expandKeys would nest it too deeply", () => {
    const line = { [`${"a.".repeat(15)}b`]: { c: { d: { e: { f: 1 } } } } };
    assert.deepEqual(parsed({ ...JSON_LINES, expandKeys: true }, JSON.stringify(line)), line);
  });

  test("expands keys before the other rules, so that none of them misses a field", () => {
    const parse = { ...JSON_LINES, expandKeys: true, decode: [{ field: "http.body" }] };
    const wide = Object.fromEntries(Array.from({ length: 1001 }, (_, index) => [`k${index}`, 1]));
    const line = { "http.body": '{"password":"x","a.b":1}', user: "bob", "user.password": "x", wide };
    const [text = ""] = shippedTexts(
      { parse, dropFields: ["http.body.password", "user.password"] },
      JSON.stringify(line),
    );
    assert.doesNotMatch(text, /password/);
    assert.partialDeepStrictEqual(JSON.parse(text), { http: { body: { "a.b": 1 } }, user: "bob", wide });
    assert.deepEqual(
      shippedTexts({ parse, excludeWhen: [{ user: { exists: true } }] }, '{"user.name":"x"}'),
      [],
    );
  });

  test("drops a repeated key of an object that is renamed", () => {
    const rules = { renameFields: { app: "" }, dropFields: ["app.password"] };
    const [text = ""] = shippedTexts(
      { parse: { ...JSON_LINES, target: "app" }, ...rules },
      '{"password":1,"password":2,"a":3}',
    );
    assert.doesNotMatch(text, /password/);
    assert.equal(JSON.parse(text).a, 3);
  });

  test("merges a renamed object with the fields at its new place", () => {
    const rules = { schema: "filebeat", keepFields: ["log.offset"], renameFields: { app: "" } };
    assert.deepEqual(parsed({ ...JSON_LINES, target: "app" }, '{"log":{"level":"info"}}', rules), {
      log: { offset: 0, level: "info" },
    });
  });

  test("gives the same values as JSON.parse, whether or not it opens nested objects [slow]", async () => {
    const object = fc.dictionary(
      fc.constantFrom("a", "b", "é", 'q"'),
      fc.jsonValue({ maxDepth: 4, stringUnit: "binary" }),
    );
    await fc.assert(
      fc.property(object, fc.constantFrom(undefined, 1), (value, indent) => {
        const line = JSON.stringify(value, undefined, indent).replaceAll("\n", "\t");
        for (const more of [{}, { excludeWhen: [{ "a.no.such": 1 }] }])
          assert.deepEqual(parsed(JSON_LINES, line, more), JSON.parse(line));
      }),
    );
  });

  test("rejects exactly the damaged lines that JSON.parse rejects [slow]", async () => {
    const valid = '{"a":[1,-2.5e3,true,null,{"b":"\\u00e9\\"x"}], "c" : {"d":false}}';
    const edit = fc.tuple(
      fc.nat(valid.length),
      fc.nat(2),
      fc.constantFrom("", ...'"\\,:{}[]0.e-ut \t\u0001'),
    );
    await fc.assert(
      fc.property(edit, ([at, removed, inserted]) => {
        const line = valid.slice(0, at) + inserted + valid.slice(at + removed);
        const record = parsed(JSON_LINES, line);
        if (record.parseError === undefined) assert.deepEqual(record, JSON.parse(line));
        else if (/^[^e]*e-?\d{1,2}\D/.test(line)) assert.throws(() => JSON.parse(line), SyntaxError);
      }),
      { numRuns: 500 },
    );
  });

  for (const [line, parseError] of [
    ["", "the line is empty"],
    ["[1]", "the line is not a JSON object"],
    ['{"a":"b', "the JSON is incomplete"],
    ['{"a":1} x', "invalid JSON at byte 9"],
    ['{"a":1e999}', "invalid JSON at byte 6"],
    ['{"a":NaNa}', "invalid JSON at byte 6"],
    [`{"a":${"[".repeat(50_000)}`, "the JSON has more than 18 levels"],
    [`{${'"a":1,'.repeat(1000)}"b":2}`, "the line has more than 1000 fields"],
  ] as const) {
    test(`ships the whole line if ${parseError}`, () => {
      assert.deepEqual(parsed(JSON_LINES, line), { line, parseError });
    });
  }

  test("writes valid single-line JSON for invalid UTF-8 and for a multiline object", () => {
    const invalid = Buffer.from('{"k\xff":["\xe4\xb8"],"s":"\xc3\xa9\xff"}', "latin1");
    assert.equal(parsedText(JSON_LINES, invalid), '{"k\ufffd":["\ufffd"],"s":"é\ufffd"}');
    assert.equal(
      parsedText(JSON_LINES, '{\n "a": [\r\n 1]\n }', { multiline: { start: "^\\{" } }),
      '{"a":[   1]}',
    );
  });

  test("handles lines whose keys never repeat [slow]", () => {
    const lines = Array.from({ length: 6000 }, (_, n) => `{"key${n}":${n}}`);
    assert.deepEqual(
      shippedTexts(
        { parse: JSON_LINES, dropFields: ["time", "ip", "path", "offset", "pos", "host"] },
        ...lines,
      ),
      lines,
    );
  });
});

suite("the logfmt parser", () => {
  test("tells empty values from flags, and unescapes only inside quotes", () => {
    assert.deepEqual(parsed(LOGFMT, 'a="" b= flag url=/x?y=1 win=C:\\new\tq="say \\"hi\\"\\n\\\\ \\d" é=ü'), {
      a: "",
      b: "",
      flag: true,
      url: "/x?y=1",
      win: "C:\\new",
      q: 'say "hi"\n\\ \\d',
      é: "ü",
    });
  });

  test("keeps every value of a repeated key", () => {
    assert.deepEqual(parsed(LOGFMT, "a=1 a=2 a=3 _a=4"), { a: "1", _a: "2", _a_2: "3", __a: "4" });
  });

  test("fails on plain text and on an open quote", () => {
    assert.deepEqual(
      ["just words", 'a="open', "=1", 'b=2 "a=1"'].map((line) => parsed(LOGFMT, line).parseError),
      [
        "the line does not start with a key=value pair",
        "the quote at byte 3 is not closed",
        "expected a logfmt key at byte 1",
        "expected a logfmt key at byte 5",
      ],
    );
  });
});

suite("the delimited parser", () => {
  const columns = ["a", "b.c", "d"];

  test("reads quotes, doubled quotes and empty columns", () => {
    assert.deepEqual(parsed({ columns }, '"x,""y""", "z" ,'), { a: 'x,"y"', b: { c: "z" }, d: "" });
    assert.deepEqual(parsed({ columns }, '5" disk,,""'), { a: '5" disk', b: { c: "" }, d: "" });
  });

  test("takes any delimiter and quote", () => {
    for (const delimiter of [";", "\t", " ", " | ", "¦"])
      assert.deepEqual(
        parsed({ columns, delimiter, quote: "'" }, ["", `'1${delimiter}2'`, "|"].join(delimiter)),
        {
          a: "",
          b: { c: `1${delimiter}2` },
          d: "|",
        },
      );
    assert.equal(parsed({ columns, quote: "" }, '"1,2",3').a, '"1');
  });

  test("gives the same fields for a file from Windows", () => {
    const [text = ""] = shippedTexts({ parse: { columns }, keepFields: ["a", "d"] }, "\ufeff1,2,3\r");
    assert.equal(text, '{"a":"1","d":"3"}');
  });

  test("names the cause of a failure", () => {
    assert.deepEqual(
      ["1;2;3", "1,2,3,4", '1,"2,3', '"1"x,2,3'].map((line) => parsed({ columns }, line).parseError),
      [
        "the line has 1 of 3 columns",
        "the line has more than 3 columns",
        "the quote of column 2 is not closed",
        "column 1 has text after its closing quote",
      ],
    );
  });
});

suite("types", () => {
  const converted = (type: string, value: string) =>
    parsedText({ ...LOGFMT, types: { v: type } }, `v="${value}"`);

  test("respell values for JSON without rounding", () => {
    for (const [type, value, json] of [
      ["integer", "123456789012345678901234567890", "123456789012345678901234567890"],
      ["integer", " +007 ", "7"],
      ["integer", "-5.00", "-5"],
      ["integer", "-", "null"],
      ["float", "", "null"],
      ["float", "0.10", "0.10"],
      ["float", "-.5E3", "-0.5E3"],
      ["float", "5.", "5"],
      ["boolean", "YES", "true"],
      ["boolean", "0", "false"],
    ] as const)
      assert.equal(converted(type, value), `{"v":${json}}`);
  });

  test("fail the line if a value does not fit", () => {
    for (const [type, value] of [
      ["integer", "1.5"],
      ["integer", "0x1"],
      ["float", "1,5"],
      ["float", "NaN"],
      ["float", "1e999"],
      ["float", "."],
      ["boolean", "2"],
    ] as const)
      assert.match(JSON.parse(converted(type, value)).parseError, /^the field "v" is not an? /);
  });

  test("apply to nested JSON fields", () => {
    const types = { "a.n": "integer", id: "string", no: "string" };
    assert.deepEqual(parsed({ ...JSON_LINES, types }, '{"a":{"n":"12","m":"3"},"id":1.50,"no":null}'), {
      a: { n: 12, m: "3" },
      id: "1.50",
      no: null,
    });
  });
});

suite("parse", () => {
  test("keeps the line if the pattern matches only a part of it, or with keepLine", () => {
    const pattern = "(?P<n>\\d+)";
    assert.deepEqual(parsed({ pattern }, "12"), { n: "12" });
    assert.deepEqual(parsed({ pattern }, "a 12"), { line: "a 12", n: "12" });
    assert.deepEqual(parsed({ pattern, keepLine: true, target: "x.y" }, "12"), {
      line: "12",
      x: { y: { n: "12" } },
    });
  });

  test("does not parse the parts of a split line, or a truncated one", () => {
    const line = `a=${"x".repeat(1500)}`;
    const errors = (longLines: string) =>
      shippedTexts({ parse: LOGFMT, maxLineBytes: 1024, longLines }, line).map(
        (text) => JSON.parse(text).parseError,
      );
    assert.deepEqual(errors("cut"), ["the line is split into parts", "the line is split into parts"]);
    assert.deepEqual(errors("truncate"), ["the line is truncated"]);
  });

  test("takes the time from a common field, from timeField, or else from the text", () => {
    const timeOf = (parse: object, line: string, more = {}) =>
      JSON.parse(shippedTexts({ parse, timeZone: "UTC", ...more }, line, line, line)[2] ?? "").lineTime;
    const expected = "2023-11-14T22:13:20.500Z";
    assert.equal(timeOf(JSON_LINES, '{"due":"2024-01-01 00:00:00","ts":1700000000.5}'), expected);
    assert.equal(
      timeOf(JSON_LINES, '{"instant":{"epochSecond":1700000000,"nanoOfSecond":500000000}}'),
      "2023-11-14T22:13:20.500000000Z",
    );
    assert.equal(timeOf(LOGFMT, 'due="2024-01-01 00:00:00" time=2023-11-14T23:13:20.5+01:00'), expected);
    assert.equal(
      timeOf({ columns: ["a", "b"] }, "2024-01-01 00:00:00,1700000000500", { timeField: "b" }),
      expected,
    );
    assert.equal(timeOf({ columns: ["a", "b"] }, "2023-11-14 22:13:20.5,x"), expected);
  });

  test("spends steps in proportion to the line, with every stage on", () => {
    const units = [
      [JSON_LINES, (n: number) => `{"m":"${"\\u00e9 t=1 ".repeat(n)}","a":[${"[1],".repeat(n)}1]}`],
      [LOGFMT, (n: number) => `m="${'\\" '.repeat(n)}"`],
      [{ columns: ["m", "n"] }, (n: number) => `"${'""'.repeat(n)}",1`],
      [{ grok: "%{DATA:m} %{DATA:n} %{GREEDYDATA:o}!" }, (n: number) => "a b ".repeat(n)],
    ] as const;
    for (const [parse, lineOf] of units) {
      const [short, long] = [2_000, 20_000].map((n) => {
        let steps = 0;
        const spend = (more: number) => {
          steps += more;
        };
        const budget = { ...UNLIMITED, spend };
        const entry = entryOf({
          parse,
          exclude: ["z$"],
          redact: [{ pattern: "^.{3}x" }],
          excludeWhen: [{ m: { pattern: "z" } }],
        });
        ship(entry, Buffer.from(`${lineOf(n)}\n`), { budget, flush: FINAL_FLUSH, room: 4 });
        return steps;
      });
      assert.ok(Number(long) <= 10 * Number(short), JSON.stringify(parse));
    }
  });
});

test("logfmt reads what Go's slog quotes, and leaves a Windows path that is not escaped", () => {
  const line = String.raw`"user name"=ann "a\"=b"="\x1b[0m\a\v\U0001f600\xc3\xa9" p="C:\apps\xbean" q="c:\video" r="\apps\My" s="C:\\a\x41"`;
  assert.deepEqual(parsed(LOGFMT, line), {
    "user name": "ann",
    'a"=b': "\x1b[0m\x07\v😀é",
    p: String.raw`C:\apps\xbean`,
    q: String.raw`c:\video`,
    r: String.raw`\apps\My`,
    s: String.raw`C:\aA`,
  });
  assert.match(`${parsed(LOGFMT, 'a=1 "b c" d').parseError}`, /expected a logfmt key/);
});
