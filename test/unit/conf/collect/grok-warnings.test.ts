import assert from "node:assert/strict";
import { test } from "node:test";
import { GROK_PATTERNS } from "../../../../conf/collect/parse/grok-patterns.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

const { raw } = String;

function warningsOf(parse: object): readonly string[] {
  return parseCollectConfig(Buffer.from(JSON.stringify([{ path: "/a", topic: "t", parse }]))).warnings;
}

for (const [grok, expected] of [
  [raw`(?>\d+)%{INT:a}`, /"parse.grok" has an atomic group/],
  ["%{INT:a}++", /possessive quantifier/],
  ["%{INT:a} (?:x|%{INT:a})", /captures "a" more than once/],
  ["(?:%{INT:[a][b]}|x) %{INT:a.b}", /captures "a.b" more than once/],
  ["%{SYSLOGBASE} %{INT:pid}", /captures "pid" more than once/],
  ["(?<a>[x[yz]])", /"\[" in a character class/],
  ["(?<a>[a-z&&b])", /"&&" in a character class/],
  ["(?<a>[[:^alpha:]])", /knows only ASCII/],
  [raw`(?<a>\xc3\xa9)`, /a byte in Logstash/],
  ["(?<a>x(?i)y|z)", /\(\?i\) between some text and a "\|"/],
  ["%{INT:a} %{WORD:}", /%\{WORD:\}, which is matched literally/],
] as const) {
  test(`parseCollectConfig() accepts the grok expression ${grok} with a warning`, () => {
    const warnings = warningsOf({ grok });
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, expected);
  });
}

test("parseCollectConfig() names the grok expression that a warning is about", () => {
  const parser = { grok: ["%{INT:a}", "%{A:a}"], definitions: { A: "(?>a)" } };
  assert.match(
    warningsOf({ preset: "json", decode: [{ field: "x", parser }] }).join(),
    /"parse.decode\[0\].parser.grok\[1\]" has an atomic group/,
  );
});

test("parseCollectConfig() doesn't warn about grok that means what it does in Logstash [slow]", () => {
  for (const grok of [
    "(?:%{INT:a} %{INT:b}|(?:%{WORD:a}|%{QS:a}))",
    raw`(?i)(?<a>\d++)|[\[(?>]|\%\{A`,
    ...Object.keys(GROK_PATTERNS).map((name) => `%{${name}:value}`),
  ])
    assert.deepEqual(warningsOf({ grok }), [], grok);
});
