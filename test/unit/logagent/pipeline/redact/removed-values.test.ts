import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { shippedTexts } from "../parse/parse-fixture.ts";

const JSON_LINES = { preset: "json" };
const TRACE = ["java.io.IOException: closed", "\tat a.B.c(B.java:1)", '  File "a.py", line 1, in f'];

const recordsOf = (entry: Record<string, unknown>, line: string) =>
  shippedTexts(entry, line).map((text) => JSON.parse(text));

/** The masked text is between ⟦ and ⟧. */
function assertMasks(entry: Record<string, unknown>, lines: readonly string[]): void {
  for (const line of lines)
    assert.equal(recordsOf(entry, line.replace(/[⟦⟧]/g, ""))[0].line, line.replace(/⟦.*?⟧/g, "***"));
}

test("JSON with NaN or half an emoji is parsed, also in a decoded field and with redaction", () => {
  const line = String.raw`{"password":"x","a":NaN,"b":[Infinity,-Infinity,"NaN"],"c":"cut \ud83d","pin":1}`;
  for (const redact of [[], [{ fields: ["pin"] }]]) {
    const expected = { a: null, b: [null, null, "NaN"], c: "cut \ufffd", pin: redact.length > 0 ? "***" : 1 };
    const rules = { redact, keepFields: ["m"], dropFields: ["m.password"] };
    assert.deepEqual(recordsOf({ ...rules, parse: { ...JSON_LINES, target: "m" } }, line), [{ m: expected }]);
    const parse = { ...JSON_LINES, decode: [{ field: "m" }] };
    assert.deepEqual(recordsOf({ ...rules, parse }, `{"n":NaN,"m":${JSON.stringify(line)}}`), [
      { m: expected },
    ]);
  }
});

test("plain text stays if only a field of the format's header is removed", () => {
  const parse = { preset: "java" };
  const plain = "ERROR: could not connect to db: timeout";
  assertMasks({ parse, dropFields: ["thread"] }, [plain, "⟦on ann-1 at 10:00:00⟧", "⟦[ann-1] IN⟧"]);
  assertMasks({ parse, dropFields: ["message"] }, [`⟦${plain}⟧`]);
});

for (const rule of [{ dropFields: ["password"] }, { keepFields: ["user"] }])
  suite(`${Object.keys(rule)} on a line that fails to parse`, () => {
    const entry = { ...rule, parse: JSON_LINES };

    test("masks the removed values of broken JSON, and keeps plain text", () =>
      assertMasks(entry, [
        '{"password":"⟦hunter2⟧","user":"ann"',
        '{"user":"ann","password":"⟦hunt⟧',
        'INFO {"password": ⟦{"old":"a","new":["b"]}⟧, "user": "ann"}',
        '{"password":"⟦hun"ter2","user":"ann"}⟧',
        '{"password":"⟦hun{"password":"hunter2"}⟧',
        String.raw`{"pass\u0077ord":"⟦hun\"ter2",⟧`,
        "{'user': 'ann', 'password': '⟦hunter2⟧'}",
        "{ user: 'ann', password: '⟦hunter2⟧' }",
        "  password: '⟦hunter2⟧',",
        'password=⟦hunter2⟧ user="an',
        "listening on port=80",
        ...TRACE,
      ]));

    test("masks the removed values of broken logfmt", () =>
      assertMasks({ ...rule, parse: { preset: "logfmt" } }, ['password=⟦hunter2⟧ user="an', ...TRACE]));

    test("finds a key between two quoted values", () => {
      const line = 'user="ann" password=hunter2 user=":8080';
      assert.doesNotMatch(shippedTexts({ ...rule, parse: { preset: "logfmt" } }, line).join(), /hunter2/);
    });

    test("masks a later part that starts like a stack frame", () => {
      const line = `${'{"password":"'.padEnd(1024, "x")} at home hunter2"}`;
      assert.equal(recordsOf({ ...entry, maxLineBytes: 1024 }, line)[1].line, "***");
    });

    test("keeps only stack traces if the format has no keys", () => {
      for (const parse of [{ columns: ["user", "password"] }, { grok: "^%{WORD:user},%{WORD:password}$" }])
        assertMasks({ ...rule, parse }, ['⟦ann,"hunter2⟧', ...TRACE.slice(0, 2)]);
    });

    test("masks the value wherever the line is split or truncated", () => {
      for (const longLines of ["cut", "truncate"])
        for (let length = 980; length < 1030; length++) {
          const line = JSON.stringify({ user: "a".repeat(length), password: "§".repeat(2000) });
          const shipped = shippedTexts({ ...entry, longLines, maxLineBytes: 1024 }, line).join();
          assert.match(shipped, /a{980}/);
          assert.doesNotMatch(shipped, /§/);
        }
    });

    test("masks the value if a redact rule hides its key", () =>
      assertMasks({ ...entry, redact: [{ pattern: "pass" }] }, ['{"⟦pass⟧word":"⟦hunter2⟧"']));

    test("ships the text if omitUnparsed is false", () =>
      assertMasks({ ...rule, parse: { ...JSON_LINES, omitUnparsed: false } }, ['{"password":"hunter2"']));
  });
