import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { shippedTexts } from "../parse/parse-fixture.ts";

const redact = [{ fields: ["authorization", "cookie", "*password"] }];
const SECRET = "Basic YW5uOng=";

/** The text goes into a JSON string, so that it can have several lines. */
function masked(text: string): string {
  const [record = ""] = shippedTexts({ redact, parse: { preset: "json" } }, JSON.stringify({ text }));
  return JSON.parse(record).text;
}

test("a fields rule masks the value of a pair, and nothing else", () => {
  for (const text of [
    // Python
    "OrderedDict([('Host', 'a'), ('Authorization', '***')])",
    "[(b'set-cookie', b'***'), (b'host', b'a')]",
    "Command '['login', '--password', '***']' returned non-zero exit status 1.",
    // Rust and Perl
    '[\n    (\n        "authorization",\n        "***",\n    ),\n]',
    "$VAR1 = [\n          'Authorization',\n          '***'\n        ];",
    // Erlang
    '[{<<"cookie">>,<<"***">>},{<<"host">>,<<"a">>}]',
    '#{<<"cookie">> => <<"***">>,<<"host">> => <<"a">>}',
    // A row of a long list, and a truncated line
    "  'Cookie',        '***',",
    "[('Cookie', '***",
  ])
    assert.equal(masked(text.replace("***", SECRET)), text);
});

test("a fields rule masks the pairs that Node prints", () => {
  const shapesOf = (secret: string) => {
    const pairs = [
      ["Vary", "Authorization"],
      ["Cookie", secret],
      ["Authorization", secret],
      ["Host", "a"],
    ];
    return [
      pairs,
      pairs.flat(),
      pairs.map(([name, value]) => ({ name, value })),
      ["login", "--password", secret],
    ];
  };
  const printers: ((value: unknown) => string)[] = [
    inspect,
    JSON.stringify,
    (value) => `got ${JSON.stringify(value)}`,
  ];
  for (const print of printers)
    assert.deepEqual(
      shapesOf("x,]").map((shape) => masked(print(shape))),
      shapesOf("***").map((shape) => print(shape)),
    );
});

test("a fields rule masks all of a pair's value", () => {
  for (const text of [
    "[('Authorization',\n  'Basic '\n  'YW5u')]",
    "[(b'cookie', bytearray(b'YW5u'))]",
    '{"Name":"Cookie","Values":["a","YW5u"]}',
    'got {"Name":"Cookie","Values":["a","YW5u"]}',
    '{<<"cookie">>,<<1,"YW5u"/utf8>>}',
    '("cookie", Some("YW5u"))',
    "[('Cookie', ['a]', 'YW5u'])]",
    inspect(["cookie", `a'", YW5u`]),
    inspect(["cookie", "YW5u"], { colors: true }),
    inspect(["Referer", "a".repeat(300), "Vary", "Authorization", "Cookie", `YW5u${"a".repeat(300)}`]),
    `${"('cookie', ".repeat(5000)}'YW5u'`,
  ])
    assert.doesNotMatch(masked(text), /YW5u/);
});

test("a fields rule leaves a name that starts no pair", () => {
  for (const text of [
    "{'type': 'password', 'user': 'ann'}",
    "{'name': 'password', 'type': 'text'}",
    "missing: ['user', 'password', 'email', 'age']",
    "missing: ['password', 'user', 'email']",
    '["password","user","email"]',
    '["wrong password","ann"]',
    '["password",null]',
    '"1","ann","password","ok"',
    '"1","Mozilla (X11)","password",200',
    "form.get('password', None)",
  ])
    assert.equal(masked(text), text);
});
