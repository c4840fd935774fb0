import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { suite, test } from "node:test";
import { FINAL_FLUSH, NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { SECRET_BYTES_MAX } from "../../../../../logagent/pipeline/redact/redactor.ts";
import { LinePipeline } from "../../../../../logagent/pipeline/rules/line-pipeline.ts";
import { UNLIMITED } from "../../../../../logagent/pipeline/rules/work-budget.ts";
import { parsed, parsedText, shippedTexts } from "../parse/parse-fixture.ts";
import { entryOf, ORIGIN, ship, values } from "../rules/pipeline-fixture.ts";

const { raw } = String;
const JSON_LINES = { preset: "json" };
const LOGFMT = { preset: "logfmt" };
const PASSWORD = { pattern: raw`\bpassword=[^\s"&]+`, replacement: "password=***" };
const DIGITS = { pattern: raw`\b\d{16}\b` };
const CARD = "4111111111111111";

const masked = (rules: object | object[], line: string) =>
  shippedTexts({ redact: [rules].flat() }, line).join("\n");

suite("a rule sees a value as a consumer decodes it", () => {
  const redact = [PASSWORD, DIGITS];

  test("after an escape in JSON, whether or not the agent parses it", () => {
    const line = raw`{"a":"x:\npassword=hunter2","b":"card\t${CARD}"}`;
    const expected = raw`{"a":"x:\npassword=***","b":"card\t***"}`;
    assert.equal(masked(redact, line), expected);
    assert.equal(parsedText(JSON_LINES, line, { redact }), expected);
  });

  test("after an escape in logfmt, also in the line", () => {
    assert.deepEqual(parsed({ ...LOGFMT, keepLine: true }, raw`m="x:\npass\x77ord=hunter2 ok"`, { redact }), {
      line: raw`m="x:\npass\x77ord=*** ok"`,
      m: "x:\npassword=*** ok",
    });
  });

  test("in embedded JSON, which stays valid", () => {
    const line = JSON.stringify({ m: `{"card":${CARD},"s":"\\npassword=hunter2"}` });
    const inner = { card: "***", s: "\npassword=***" };
    assert.deepEqual(JSON.parse(JSON.parse(masked(redact, line)).m), inner);
    assert.deepEqual(parsed({ ...JSON_LINES, decode: [{ field: "m" }] }, line, { redact }), { m: inner });
  });

  test("with doubled quotes in CSV", () => {
    const rules = { redact: [{ pattern: 'pin "(?P<pin>[^"]+)"', group: "pin" }] };
    assert.deepEqual(parsed({ columns: ["a", "b"], keepLine: true }, '"pin ""1234"" ok",2', rules), {
      line: '"pin ""***"" ok",2',
      a: 'pin "***" ok',
      b: "2",
    });
  });

  test("with anchors at the ends of a field", () => {
    const rules = { redact: [{ pattern: raw`^\d{4}$` }] };
    const parse = { grok: "^pin%{INT:pin} %{GREEDYDATA:rest}", keepLine: true };
    assert.deepEqual(parsed(parse, "pin1234 at 5678", rules), {
      line: "pin*** at 5678",
      pin: "***",
      rest: "at 5678",
    });
  });

  test("with both anchors, also in a line that does not parse", () => {
    assert.equal(
      masked({ pattern: raw`^\d{4}$` }, 'x {"pin":"1234","m":"at 5678"'),
      'x {"pin":"***","m":"at 5678"',
    );
  });

  test("unless the pattern means a place in the line", () => {
    assert.equal(masked({ pattern: raw`\d{3}$` }, '{"cvv":"123"}'), '{"cvv":"***"}');
    assert.equal(
      masked({ pattern: raw`(?:^|\s)\d{3,}` }, '{"a":"x 123","b":"456"}'),
      '{"a":"x***","b":"***"}',
    );
    const rules = { redact: [{ pattern: raw`^\S+` }, { pattern: "^pin.*" }] };
    assert.deepEqual(parsed({ grok: "%{NOTSPACE:a} %{WORD:b} %{WORD:c}" }, "10.0.0.1 GET pin1", rules), {
      a: "***",
      b: "GET",
      c: "***",
    });
  });

  test("after its type has respelled a number", () => {
    assert.deepEqual(parsed({ grok: "%{INT:n:int}" }, `0${CARD}`, { redact }), { n: null });
  });
});

suite("a mask does not change how a line is parsed", () => {
  test("JSON stays valid, and keeps its whitespace", () => {
    for (const [line, expected] of [
      [raw`{"m": "got \"password=hunter2\" ok"}`, raw`{"m": "got \"password=***\" ok"}`],
      [`{ "n": ${CARD}, "list": [1, ${CARD}] }`, '{ "n": "***", "list": [1, "***"] }'],
      [`{"${CARD}":1,"4000000000000002":2}`, '{"***":1,"***_2":2}'],
    ] as const)
      assert.equal(masked([PASSWORD, DIGITS], line), expected);
    assert.equal(masked({ pattern: "x", replacement: '"\\' }, '{"m":"x"}'), raw`{"m":"\"\\"}`);
    assert.equal(masked({ ...DIGITS, replacement: "0" }, `{"n":${CARD}}`), '{"n":0}');
  });

  test("a match that runs past its value removes the members that it covers", () => {
    const rule = { pattern: raw`password=\S+` };
    assert.equal(masked(rule, '{"m":"password=x","n":1, "o":2}'), '{"m":"***", "o":2}');
    assert.equal(masked(rule, '{"m":"a","url?password=x": 1}'), '{"m":"a","url?***": 1}');
    assert.equal(masked(rule, '{"m":{"a":"password=x"},"n":[1]}'), '{"m":{"a":"***"}}');
  });

  test("a masked address still matches an access log's pattern", () => {
    const line = '10.1.2.3 - ann [01/Dec/2026:10:04:05 +0000] "GET /a HTTP/1.1" 200 5';
    const rules = { redact: [{ preset: "ip-address" }], keepFields: ["client", "status"] };
    assert.deepEqual(parsed({ preset: "nginx" }, line, rules), { client: "***", status: 200 });
    const parse = { ...JSON_LINES, decode: [{ field: "log", parser: { preset: "nginx" }, target: "" }] };
    assert.deepEqual(parsed(parse, JSON.stringify({ log: line }), rules), { client: "***", status: 200 });
  });

  test("a typed field that no longer fits its type is null", () => {
    const rules = { redact: [DIGITS] };
    assert.deepEqual(parsed({ ...JSON_LINES, types: { n: "integer" } }, `{"n":${CARD}}`, rules), { n: null });
  });

  test("filters see the original text, and routes and keys the masked one", () => {
    const entry = entryOf({
      parse: LOGFMT,
      redact: [{ pattern: "ann|bob" }],
      excludeWhen: [{ user: "ann" }],
      key: "field:user",
    });
    assert.deepEqual(
      ship(entry, Buffer.from("user=ann\nuser=bob\n")).records.map(({ key }) => key),
      ["***"],
    );
  });

  test("a field does not escape dropFields because its name is masked", () => {
    const rules = { redact: [{ pattern: "token" }], dropFields: ["token"] };
    for (const [parse, line] of [
      [JSON_LINES, '{"token":"hidden","a":1}'],
      [LOGFMT, "token=hidden a=1"],
      [
        { ...JSON_LINES, decode: [{ field: "m", target: "", remove: ["field"] }] },
        raw`{"m":"{\"token\":\"hidden\"}"}`,
      ],
    ] as const)
      assert.doesNotMatch(parsedText(parse, line, rules), /hidden|parseError/);
  });

  test("an earlier mask does not hide a secret from a later rule", () => {
    assert.equal(masked([{ pattern: "key" }, { pattern: raw`key=\w+` }], "a key=hunter2 b"), "a *** b");
    const chain = [{ pattern: raw`\w+@example\.com`, replacement: "<email>" }, { pattern: raw`<email>:\S+` }];
    assert.equal(
      masked([{ pattern: "example", replacement: "-" }, ...chain], "to ann@example.com:hunter2"),
      "to ***",
    );
  });
});

suite("a rule for the line as it is written", () => {
  const line = '{"a":1,"token": "abc","b":2}';

  test("replaces a value", () => {
    const redact = [{ pattern: raw`"token":\s*"[^"]*"`, replacement: '"token":"***"' }];
    assert.equal(masked(redact, line), '{"a":1,"token":"***","b":2}');
    assert.deepEqual(parsed(JSON_LINES, line, { redact }), { a: 1, token: "***", b: 2 });
  });

  test("removes a member, also if the entry drops other fields", () => {
    const redact = [{ pattern: '"token": "[^"]*",', replacement: "" }];
    assert.equal(parsed(JSON_LINES, line, { redact, dropFields: undefined }).token, undefined);
    const pair = { redact: [{ pattern: raw`token=\S+`, replacement: "" }] };
    assert.deepEqual(parsed(LOGFMT, 'a=1 token=abc b="\\t"', pair), { a: "1", b: "\t" });
    assert.deepEqual(parsed(JSON_LINES, line, { redact }), { a: 1, b: 2 });
  });

  test("masks an embedded value that is decoded", () => {
    const redact = [{ pattern: raw`\\"token\\":\\"[^\\]*`, replacement: raw`\"token\":\"***` }];
    const parse = { ...JSON_LINES, decode: [{ field: "m" }] };
    assert.deepEqual(parsed(parse, raw`{"m":"{\"token\":\"abc\",\"b\":2}"}`, { redact }), {
      m: { token: "***", b: 2 },
    });
  });

  test("may rewrite the syntax of a line that is not parsed", () => {
    assert.equal(masked({ pattern: '"', replacement: "'" }, '{"a":"b"}'), "{'a':'b'}");
  });
});

suite("a rule by field name", () => {
  const rule = { fields: ["password", "authorization", "*_token"] };
  for (const [line, expected] of [
    ['{"a":[{"b":{"PassWord":"x y"}}],"password":null}', '{"a":[{"b":{"PassWord":"***"}}],"password":null}'],
    [
      '{"password":{"old":"x"},"Authorization":["a","b"],"id_token":12}',
      '{"password":"***","Authorization":"***","id_token":"***"}',
    ],
    [
      raw`{"pass\u0077ord":"a\"b","db.password":"x","passwords":1}`,
      raw`{"pass\u0077ord":"***","db.password":"***","passwords":1}`,
    ],
    [raw`{"body":"{\"password\":\"a\\\"b\",\"n\":1}"}`, raw`{"body":"{\"password\":\"***\",\"n\":1}"}`],
    [
      raw`{"m":"GET /\r\nAuthorization: Digest a=\"b\"\r\nHost: x"}`,
      raw`{"m":"GET /\r\nAuthorization: ***\nHost: x"}`,
    ],
    [
      'INFO got {"password": "a b", "id_token": 5, "n": 1} ok',
      'INFO got {"password": "***", "id_token": ***, "n": 1} ok',
    ],
    ['{"password":"not closed', '{"password":"***'],
    [
      'password="a \\" b" n=1 msg="x password=y" password= user=ann',
      'password="***" n=1 msg="x password=***" password= user=ann',
    ],
    ["GET /a?password=x&n=1 200", "GET /a?password=***&n=1 200"],
    ["{'password': 'a b', 'n': 1}", "{'password': '***', 'n': 1}"],
    ['{"password"=>"a b", :n=>1}', '{"password"=>"***", :n=>1}'],
    ["{User:ann Password:x Age:3}", "{User:ann Password:*** Age:3}"],
    ["{authorization=Bearer abc def", "{authorization=*** def"],
    ["<user><password>a b</password></user>", "<user><password>***</password></user>"],
    ['m="bad id_token: expired" user=bob', 'm="bad id_token: ***" user=bob'],
    ['INFO {"m":"bad password: x","user":"bob"}', 'INFO {"m":"bad password: ***","user":"bob"}'],
    [
      `"GET /?id_token=[ HTTP/1.1" "/?password=' b" "/<password> c" 200`,
      `"GET /?id_token=*** HTTP/1.1" "/?password=*** b" "/<password>***" 200`,
    ],
    [
      "run --password x -v password := b'a b' Db=x;Password=a b;N=1",
      "run --password *** -v password := b'***' Db=x;Password=***;N=1",
    ],
    ["p: 'Authorization: token (.*)'", "p: 'Authorization: ***'"],
    [
      "\x1b[36mpassword\x1b[0m=x \x1b[1mok x#012password=y",
      "\x1b[36mpassword\x1b[0m=*** \x1b[1mok x#012password=***",
    ],
    ["<Password> a b </password>", "<Password>***</password>"],
    [
      `x&password='a b' password=ab",c password=b"x"c a;password=x n=1 m=2`,
      `x&password='***' password=*** password=*** a;password=*** n=1 m=2`,
    ],
    [`'Password: it's 5" long`, "'Password: ***"],
    [raw`{"\u001b[1mpassword\u001b[0m":"x"}`, raw`{"\u001b[1mpassword\u001b[0m":"***"}`],
    ["id_token= access_token=x password= dGVzdA== n=1", "id_token= access_token=*** password= *** n=1"],
    ["password='it''s x' authorization=Digest a=1, b=2", "password='***' authorization=***"],
    [
      '<w:Password a="b"><![CDATA[x]]><v>y</v></w:Password><password a="b"/>z',
      '<w:Password a="b">***</w:Password><password a="b"/>z',
    ],
    ['<id_token password="x"/> z', '<id_token password="***"/> z'],
    [
      '<id_token user="a" password="x y" n="1">v</id_token> z',
      '<id_token user="a" password="***" n="1">***</id_token> z',
    ],
    ['<id_token password="a>b">v</id_token> z', '<id_token password="***>***</id_token> z'],
    ["id_token=<id_token password: x> b", "id_token=*** password: ***>***"],
    ["user[password]=x my_password=y", "user[password]=*** my_password=y"],
    ["GET /login?user%5Bpassword%5D=x HTTP/1.1", "GET /login?user%5Bpassword%5D=*** HTTP/1.1"],
    ["SET `password` = 'x', n = 1", "SET `password` = '***', n = 1"],
    ["Map(n -> 1, password -> a b)", "Map(n -> 1, password -> ***"],
    ["Map(db.password -> x)", "Map(db.password -> ***"],
    ['password=x,id_token="a b" n=1', 'password=******" n=1'],
    ['m="password=x,id_token=" password="y" n=1', 'm="password=***"***"***" n=1'],
    [`password="id_token=" id_token='${"x".repeat(140)}" secret' n=1`, `password="***"******' n=1`],
    ["password=--password id_token: a b", "password=*** *** ***"],
    ["`password`=x;id_token: a b", "`password`=*** ***"],
    ["/reset/password -> 200 password->len", "/reset/password -> 200 password->len"],
    ["reset password -> password: a b", "reset password -> password: ***"],
    ['password: string(6) "a" b"', "password: ***"],
    ['["password"]=> string(3) "a b" n', '["password"]=> string(3) "***" n'],
    [
      "on field 'password': rejected value [a]; codes [typeMismatch]; For input string: a",
      "on field 'password': ***",
    ],
  ] as const)
    test(line, () => assert.equal(masked(rule, line), expected));

  test("masks all cookies in a Java map", () =>
    assert.equal(
      masked({ fields: ["cookie"] }, "cookie=Bearer x {a=1, cookie=theme=dark; JSESSIONID=x}"),
      "cookie=*** {a=1, cookie=***",
    ));

  test("omits the text of a line that fails to parse, if only the parser knows the field", () => {
    const parse = { columns: ["user", "password", "n"], types: { n: "integer" } };
    assert.deepEqual(parsed(parse, "bob,x,y", { redact: [rule] }), {
      parseError: 'the field "n" is not an integer',
    });
    assert.equal(parsed({ ...parse, omitUnparsed: false }, "bob,x,y", { redact: [rule] }).line, "bob,x,y");
    assert.equal(parsed({ columns: ["a"] }, "b,password=x", { redact: [rule] }).line, "b,password=***");
  });

  test("keeps no characters of an object", () => {
    assert.equal(
      masked({ ...rule, keepLast: 4 }, '{"password":{"id":"abcdefgh"},"b":2}'),
      '{"password":"***","b":2}',
    );
  });

  test("with dots masks a nested field", () => {
    const dotted = { fields: ["user.email", "headers.*"] };
    assert.equal(
      masked(dotted, '{"user":{"email":"x","id":1},"email":"y","headers":{"a":"z"}}'),
      '{"user":{"email":"***","id":1},"email":"y","headers":{"a":"***"}}',
    );
    assert.equal(masked(dotted, "email=x user.email=y headers.a=z"), "email=x user.email=*** headers.a=***");
    assert.deepEqual(parsed({ ...JSON_LINES, target: "user" }, '{"email":"x"}', { redact: [dotted] }), {
      user: { email: "***" },
    });
    assert.equal(masked(dotted, '{"user":{"email":"x"'), '{"user":{"email":"***"');
  });

  test("masks a field that a pattern names", () => {
    const parse = { grok: "^%{WORD:user}/%{WORD:login.password}$", keepLine: true };
    assert.deepEqual(parsed(parse, "ann/x", { redact: [rule] }), {
      line: "ann/***",
      user: "ann",
      login: { password: "***" },
    });
  });
});

suite("what replaces a match", () => {
  test("keepFirst and keepLast keep characters, unless too few would be hidden", () => {
    assert.equal(masked({ ...DIGITS, keepFirst: 6, keepLast: 4 }, `a ${CARD}`), "a 411111***1111");
    assert.equal(masked({ fields: ["pin"], keepLast: 2 }, "pin=12345 pin=abcdé😀"), "pin=*** pin=***é😀");
  });

  test("another rule still masks what one keeps", () => {
    assert.equal(masked([{ ...DIGITS, keepLast: 4 }, DIGITS], CARD), "***");
    const redact = [{ pattern: raw`PIN\d+` }, { fields: ["tok"], keepFirst: 10 }];
    assert.doesNotMatch(
      shippedTexts({ redact }, Buffer.from("tok=\xffPIN1234-abcdefghijkl", "latin1")).join(),
      /1234/,
    );
  });

  test("a hash is that of the decoded value, however it is written", () => {
    const hashKey = Buffer.from("0123456789abcdef");
    const hash = `hmac:${createHmac("sha256", hashKey).update("ann@example.com").digest("hex").slice(0, 32)}`;
    const lines = ["to ann@example.com", raw`{"m":"to\nann\u0040example.com"}`];
    const entry = entryOf({ redact: [{ preset: "email", hash: true }] });
    const file = Buffer.from(`${lines.join("\n")}\n`);
    assert.deepEqual(values(ship(entry, file, { hashKey })), [`to ${hash}`, raw`{"m":"to\n${hash}"}`]);
    assert.equal(values(ship(entry, file))[0], "to ***");
  });

  test("a match counts once, in however many forms it is found", () => {
    const bytes = Buffer.from(`${raw`{"a":"password=x\n password=y","n":${CARD}}`}\nnone\n`);
    const [starts, ends] = [new Uint32Array(4), new Uint32Array(4)];
    const pipeline = new LinePipeline(
      entryOf({ parse: JSON_LINES, redact: [PASSWORD, { pattern: "z" }, DIGITS] }),
    );
    const input = {
      bytes,
      base: 0,
      from: 0,
      end: bytes.length,
      flush: NO_FLUSH,
      origin: { ...ORIGIN, fields: {} },
    };
    assert.deepEqual(pipeline.run({ ...input, starts, ends }).redactions, [2, 0, 1]);
  });

  test("a rule needs exactly one of pattern, preset and fields", () => {
    for (const rule of [
      {},
      { pattern: "a", preset: "email" },
      { pattern: "a", group: "b" },
      { fields: ["*"] },
    ])
      assert.throws(() => entryOf({ redact: [rule] }));
  });
});

suite("text that the entry removes", () => {
  const grok = "user=%{WORD:user} pass=%{WORD:pass}";

  test("is not in the line of a partial match", () => {
    const line = "login user=ann pass=hunter2 ok";
    const [record = ""] = shippedTexts({ parse: { grok }, dropFields: ["pass"], key: "field:pass" }, line);
    assert.equal(JSON.parse(record).line, "login user=ann pass=*** ok");
    const parse = { grok, decode: [{ field: "user", copy: true, target: "name" }] };
    assert.doesNotMatch(shippedTexts({ parse, dropFields: ["pass"] }, line).join(), /hunter2/);
  });

  test("is not in that line either if it was decoded, or if its whole target is dropped", () => {
    const [pair, line] = ["^%{WORD:a} %{NOTSPACE:p}", 'x {"pw":"hunter2"} rest'];
    for (const entry of [
      { parse: { grok: pair, decode: [{ field: "p" }] }, dropFields: ["p.pw"] },
      { parse: { grok: pair, decode: [{ field: "p", target: "", remove: ["field"] }] }, dropFields: ["pw"] },
      { parse: { grok: pair, target: "t" }, dropFields: ["t"] },
    ])
      assert.match(shippedTexts(entry, line).join(), /^(?!.*hunter2).*rest/);
  });

  test("is not in a line that fails to parse, with omitUnparsed", () => {
    const entry = { parse: { ...JSON_LINES, omitUnparsed: true }, keepFields: ["a"], maxLineBytes: 1024 };
    assert.deepEqual(shippedTexts(entry, '{"a":1,"b":"hidden"', '{"a":1}'), [
      '{"parseError":"the JSON is incomplete"}',
      '{"a":1}',
    ]);
    const long = JSON.stringify({ b: "hidden".repeat(400) });
    for (const more of [
      {},
      { longLines: "truncate" },
      { template: "{{a}}" },
      { schema: "otel" },
      { schema: "ecs" },
    ])
      assert.doesNotMatch(shippedTexts({ ...entry, ...more }, long).join(), /hidden/);
  });
});

suite("a secret across a cut", () => {
  const entry = entryOf({ redact: [PASSWORD, DIGITS], maxLineBytes: 1024 });

  test("is masked in both parts of a split line, and the text beside it is not", () => {
    const [head, tail] = [`${"x".repeat(1015)} `, " 12 ok"];
    assert.deepEqual(values(ship(entry, Buffer.from(`${head}${CARD}${tail}\n`))), [
      `${head}***`,
      `***${tail}`,
    ]);
    assert.equal(
      values(ship(entry, Buffer.from(`${head}41111111111${tail}\n`))).join(""),
      `${head}41111111111${tail}`,
    );
  });

  test("is masked up to the stated length, wherever it is cut", () => {
    const secret = `<${"s".repeat(SECRET_BYTES_MAX - 2)}>`;
    const rules = entryOf({ redact: [{ pattern: "<s+>" }], maxLineBytes: 32 * 1024 });
    for (const inFirstPart of [1, 5000, SECRET_BYTES_MAX - 1]) {
      const line = `${"x".repeat(32 * 1024 - inFirstPart)}${secret}x\n`;
      assert.match(values(ship(rules, Buffer.from(line), { capacity: 1 })).join("|"), /^x+\*\*\*\|\*\*\*x$/);
    }
  });

  test("is masked if the rest of its line is written after a timeout and a restart", () => {
    const file = Buffer.from(`paid ${CARD} ok\n`);
    const first = ship(entry, file.subarray(0, 13), { flush: { ...NO_FLUSH, partialLine: true } });
    const second = ship(entry, file, { from: first.to, position: first.position, flush: FINAL_FLUSH });
    assert.deepEqual([...values(first), ...values(second)], ["paid ***", "*** ok"]);
  });

  test("is masked if a timeout cuts a multiline record, but only after the text that opens it", () => {
    const rules = (pattern: string) =>
      entryOf({
        redact: [{ pattern }],
        multiline: { start: "^INFO" },
        parse: { grok: "%{GREEDYDATA:m}" },
        keepFields: ["m"],
      });
    const file = Buffer.from("INFO BEGIN\none\ntwo\nEND ok\n");
    const flush = { ...NO_FLUSH, group: true };
    const block = rules("(?s)BEGIN.*?END");
    const first = ship(block, file.subarray(0, 15), { flush });
    const second = ship(block, file, { from: first.to, flush });
    assert.deepEqual([...values(first), ...values(second)], ['{"m":"INFO ***"}', '{"m":"*** ok"}']);
    assert.deepEqual(values(ship(rules("(?s).*secret"), file.subarray(0, 15), { flush })), [
      raw`{"m":"INFO BEGIN\none"}`,
    ]);
  });

  test("does not make a pattern without an opening erase the parts of a finished group", () => {
    const rules = entryOf({ redact: [{ pattern: "[^=]+=secret" }], multiline: { start: "^a", maxLines: 2 } });
    const shipped = ship(rules, Buffer.from("a\n b\n c\n d\n e\n"), { flush: { ...NO_FLUSH, group: true } });
    assert.deepEqual(values(shipped), ["a\n b", " c\n d", " e"]);
  });

  test("is masked if the other stream of a container has written a lot since the first part", () => {
    const row = (second: number, text: string) => `2026-12-01T10:00:${second}Z ${text}\n`;
    const flood = row(30, `stderr F ${"e".repeat(1000)}`).repeat(200);
    const file = Buffer.from(`${row(10, "stdout P password=")}${flood}${row(40, "stdout F hunter2")}`);
    const shipped = values(ship(entryOf({ redact: [PASSWORD], container: "cri" }), file, { room: 20 }));
    assert.deepEqual([shipped[0], shipped.at(-1), shipped.length], ["***", "***", 202]);
  });
});

test("redaction spends steps in proportion to the line [slow]", () => {
  const redact = [
    { preset: "email" },
    { preset: "card-number" },
    { preset: "private-key" },
    { fields: ["password"] },
  ];
  for (const unit of [
    "a@b.cc ",
    "4111111111111112 ",
    "-----BEGIN PRIVATE KEY-----",
    'password="',
    "password=[",
    "\\u005c",
  ]) {
    const [short, long] = [1_500, 15_000].map((count) => {
      let steps = 0;
      const spend = (more: number) => {
        steps += more;
      };
      ship(entryOf({ redact }), Buffer.from(`${unit.repeat(count)}\n`), {
        budget: { ...UNLIMITED, spend },
        room: 4,
      });
      return steps;
    });
    assert.ok(Number(long) <= 11 * Number(short), unit);
  }
});
