import assert from "node:assert/strict";
import { test } from "node:test";
import { importVector } from "../../../../../logagent/migrate/import/vector/import.ts";
import { shippedTexts } from "../../pipeline/parse/parse-fixture.ts";
import { convert, recordOf, whole } from "./convert-fixture.ts";

const FILE = { type: "file", include: ["/l/a"] };

function vector(source: object, ...chain: object[]) {
  const transforms = Object.fromEntries(
    chain.map((one, index) => [`c${index + 1}`, { ...one, inputs: [`c${index}`] }]),
  );
  const out = {
    type: "kafka",
    inputs: [`c${chain.length}`],
    bootstrap_servers: "k",
    topic: "t",
    encoding: "json",
  };
  const config = { sources: { c0: source }, ...(chain.length > 0 && { transforms }), sinks: { out } };
  return convert(importVector, { "vector.json": JSON.stringify(config) });
}

test("importVector() applies transforms in order", () => {
  const [entry] = whole(
    vector(
      FILE,
      { type: "json_parser" },
      { type: "add_fields", fields: { a: "{{ source_type }}", b: "new" } },
      { type: "remove_fields", fields: ["b", "file", "host", "timestamp"] },
      { type: "throttle", threshold: 50, window_secs: 5 },
    ),
  );
  assert.deepEqual(recordOf(entry, { a: 1, b: 2, c: 3 }), { source_type: "file", a: "file", c: 3 });
  assert.deepEqual(entry.rateLimit, { linesPerSecond: 10 });
});

const LINE = { message: "hi", user: { id: 7, pin: "1" }, host: "own" };
const TEXT = JSON.stringify(LINE);
const BARE = "del(.file); del(.host); del(.timestamp); del(.source_type)\n";
const PARSE = ". = parse_json!(.message)\n";

for (const [source, expected] of [
  [PARSE, LINE],
  [`.gone = 1\n${PARSE}.host = "a#b;" # why\r\ndel(.user.pin)`, { ...LINE, user: { id: 7 }, host: "a#b;" }],
  [`${PARSE}.host = del(.user.id)\n.msg = del(.message)`, { msg: "hi", user: { pin: "1" }, host: 7 }],
  [`${PARSE}.user = { "a": [1, true,],\n "b": s'x' }`, { ...LINE, user: { a: [1, true], b: "x" } }],
  [`${PARSE}.@who = .host\ndel(.host)`, { message: "hi", user: LINE.user, "@who": "own" }],
  [`.user = del(.file); del(.timestamp); del(.source_type); . |= parse_json!(.message)`, LINE],
  [`${BARE}.app = parse_json!(.message); .id = del(.app.user.id); del(.app)`, { message: TEXT, id: 7 }],
  [
    `${BARE}.app = parse_json!(.message); del(.message); .app.user = { "a": 1 }`,
    { app: { ...LINE, user: { a: 1 } } },
  ],
  [`.kind = del(.source_type)\n${BARE}.log.text = del(.message)`, { kind: "file", log: { text: TEXT } }],
  [`${BARE}.n = -1_000\n."a-b".c = false`, { message: TEXT, n: -1000, "a-b": { c: false } }],
  [`${BARE}.app = parse_json!(string!(.message))`, { message: TEXT, app: LINE }],
  [`${BARE}.app = parse_json!(.message)\ndel(.message)`, { app: LINE }],
  [`${BARE}.message = parse_json!(.message)`, { message: LINE }],
  [`${BARE}.user = "default"\n. |= object!(parse_json!(.message))`, LINE],
  [`. = merge!(., parse_json!(.message))\n${BARE}del(.message)`, { user: LINE.user }],
  [`${BARE}.app = parse_json!(.message); del(.message); .app.host = "h"`, { app: { ...LINE, host: "h" } }],
  [`${BARE}. |= parse_json!(.message); .msg = del(.message)`, { msg: "hi", user: LINE.user, host: "own" }],
] as const)
  test(`importVector() translates ${JSON.stringify(source)}`, () => {
    const [entry] = whole(vector(FILE, { type: "remap", source }));
    assert.deepEqual(recordOf(entry, LINE), expected);
  });

test("importVector() lets merged JSON replace the source's fields, and ships nothing of deleted JSON", () => {
  const line = { ...LINE, timestamp: "then", file: "a.go", source_type: "app" };
  const shipped = (source: string) => recordOf(whole(vector(FILE, { type: "remap", source }))[0], line);
  assert.deepEqual(shipped(". |= parse_json!(.message)"), line);
  const { message: _, ...others } = shipped(
    ".app = parse_json!(.message); .id = del(.app.user.id); del(.app)",
  );
  assert.deepEqual(Object.keys(others).sort(), ["file", "host", "id", "source_type", "timestamp"]);
});

test("importVector() reports VRL that it can't match for every line, and still applies its masks", () => {
  for (const [source, user] of [
    [`${PARSE}.user.pin = "hidden"`, { id: 7, pin: "hidden" }],
    [`${PARSE}.user.pin = .host`, { id: 7, pin: "own" }],
    [`${BARE}.user.a = 1; . |= parse_json!(.message); del(.user.pin)`, { id: 7, a: 1 }],
  ] as const) {
    const { unsupported, entries } = vector(FILE, { type: "remap", source });
    assert.deepEqual(unsupported, ["transforms.c1.source"], source);
    assert.deepEqual(recordOf(entries[0], LINE), { ...LINE, user });
  }
});

test("importVector() converts a mask, which also covers a line that fails to parse", () => {
  for (const password of ["REDACTED", "[Filtered]", "***"])
    for (const transforms of [
      [{ type: "remap", source: `${PARSE}.password = "${password}"` }],
      [{ type: "json_parser" }, { type: "add_fields", fields: { password } }],
    ]) {
      const [entry] = whole(vector(FILE, ...transforms));
      assert.equal(recordOf(entry, { password: "hunter2" }).password, password);
      assert.doesNotMatch(
        shippedTexts(entry, '{"password":"hunter2"}', '{"password":"hunter2",').join(),
        /hunter2/,
      );
    }
});

test("importVector() names the statements that it leaves out, and converts the others", () => {
  const source = `${PARSE}.password = "hunter2"; del(.user); .token = "hunter2"; .env = "a"`;
  const { entries, everything } = vector(FILE, { type: "remap", source });
  assert.match(everything, /statement 2 is left out.*statement 4 is left out/);
  assert.doesNotMatch(everything, /hunter2/);
  assert.deepEqual(recordOf(entries[0], { ...LINE, password: "b" }), {
    message: "hi",
    host: "own",
    env: "a",
  });
});

test("importVector() ships a line that parse_json! rejects, unless drop_on_error is set", () => {
  const shipped = (drop_on_error: boolean) =>
    shippedTexts(whole(vector(FILE, { type: "remap", source: PARSE, drop_on_error }))[0], "plain");
  assert.equal(JSON.parse(shipped(false)[0] ?? "").message, "plain");
  assert.deepEqual(shipped(true), []);
});

test("importVector() translates no other VRL, and copies no secret from it", () => {
  for (const source of [
    'if .a == "hunter2" { del(.b) }',
    '.a = "x" + .b',
    '.a = "{{ b }}"',
    ".a[0] = 1",
    `${PARSE}.id = .user.id; .user = "hidden"`,
    ".raw = .message; . |= parse_json!(.message)",
    ".a = trueish",
    ".a = 1 .b = 2",
    ".a = [",
    "del(.a, compact: true)",
    ". = parse_json(.message) ?? {}",
    ". = parse_json!(.host)",
    '.password = "hunter2"',
  ]) {
    const { unsupported, everything } = vector(FILE, { type: "remap", source });
    assert.ok(unsupported.includes("transforms.c1.source"), source);
    assert.doesNotMatch(everything, /hunter2/);
  }
});

test("importVector() converts no transform beside a script", () => {
  assert.ok(
    vector(FILE, { type: "remap", source: "." }, { type: "json_parser" }).unsupported.includes(
      "transforms.c2.type",
    ),
  );
});

test("importVector() converts journald and syslog", () => {
  assert.partialDeepStrictEqual(
    whole(vector({ type: "journald", exclude_units: ["cron"], since_now: true })),
    [{ from: "end", excludeWhen: [{ "attributes.unit": "cron.service" }] }],
  );
  assert.equal(
    whole(vector({ type: "syslog", mode: "udp", address: "127.0.0.1:5514" }))[0].syslog.listen,
    "udp://127.0.0.1:5514",
  );
});

test("importVector() reads a label with a dot in a template", () => {
  for (const label of ['"a.b"', "a\\.b"]) {
    const fields = { team: `{{ kubernetes.pod_labels.${label} }}` };
    assert.equal(
      whole(vector({ type: "kubernetes_logs" }, { type: "add_fields", fields }))[0].fields.team,
      "${labels.a.b}",
    );
  }
});

test("importVector() drops plain lines with drop_invalid", () => {
  const [entry] = whole(vector(FILE, { type: "json_parser", drop_invalid: true }));
  assert.deepEqual(
    shippedTexts(entry, "plain", '{"a":1}').map((text) => JSON.parse(text).a),
    [1],
  );
});

test("importVector() keeps the lowest of several rates, and refuses an invalid one", () => {
  const throttle = (seconds: number) => ({ type: "throttle", threshold: 10, window_secs: seconds });
  assert.deepEqual(whole(vector(FILE, throttle(5), throttle(1)))[0].rateLimit, { linesPerSecond: 2 });
  assert.ok(vector(FILE, throttle(0)).unsupported.includes("transforms.c1.window_secs"));
});

function withSink(source: object, sink: object, global: object = {}) {
  const out = {
    type: "kafka",
    inputs: ["in"],
    bootstrap_servers: "k",
    topic: "t",
    encoding: { codec: "json" },
  };
  const config = { ...global, sources: { in: { ...FILE, ...source } }, sinks: { out: { ...out, ...sink } } };
  return convert(importVector, { "vector.json": JSON.stringify(config) });
}

test("importVector() reports where the file source reads other lines", () => {
  const haltWith = { mode: "halt_with", start_pattern: "^", condition_pattern: "\\w;$", timeout_ms: 10 };
  for (const [source, expected] of [
    [{}, /^differs .*type: .*100 KiB.*byte order mark.*CRLF/m],
    [{ include: ["/l/*.log"] }, /^differs .*include: .*dot/m],
    [{ line_delimiter: "\r\n" }, /^differs .*line_delimiter/m],
    [{ line_delimiter: ";" }, /^unsupported .*line_delimiter/m],
    [{ ignore_older_secs: 60 }, /^differs .*ignore_older_secs/m],
    [{ message_start_indicator: "^a" }, /^differs .*message_start_indicator: .*first line/m],
    [{ multiline: haltWith }, /^differs .*condition_pattern: .*ASCII.*first line/m],
    [{ multiline: haltWith }, /^differs .*timeout_ms: .*100 ms/m],
  ] as const)
    assert.match(withSink(source, {}).everything, expected);
});

test("importVector() converts headers_key if the headers are the same for all lines", () => {
  const [entry] = whole(withSink({ host_key: "meta.node" }, { headers_key: "meta" }));
  assert.deepEqual(entry.customHeaders, { node: "${hostname}" });
  assert.deepEqual(withSink({ offset_key: "meta.at" }, { headers_key: "meta" }).unsupported, [
    "sinks.out.headers_key",
  ]);
});

test("importVector() refuses another log namespace, and a Unix timestamp that is shipped", () => {
  whole(withSink({ log_namespace: false }, {}, { schema: { log_namespace: false } }));
  assert.deepEqual(withSink({}, {}, { schema: { log_namespace: true } }).unsupported, [
    "schema.log_namespace",
  ]);
  const encoding = { codec: "json", timestamp_format: "unix" };
  assert.deepEqual(withSink({}, { encoding }, { log_schema: { timestamp_key: "at" } }).unsupported, [
    "sinks.out.encoding.timestamp_format",
  ]);
});

test("importVector() refuses the text codec if a field list removes the line", () => {
  const { unsupported } = withSink({}, { encoding: { codec: "text", except_fields: ["message"] } });
  assert.ok(unsupported.includes("sinks.out.encoding.codec"));
});

test("importVector() gives the file the name that host_key has freed, and refuses a name that is taken", () => {
  const [entry] = whole(withSink({ file_key: "host", host_key: "node" }, {}));
  assert.deepEqual(entry.renameFields, { host: "node", file: "host" });
  for (const source of [{ file_key: "source_type" }, { offset_key: "host" }, { offset_key: '"a.b"' }])
    assert.deepEqual(withSink(source, {}).unsupported, [`sources.in.${Object.keys(source)[0]}`]);
});

test("importVector() converts gzip files, and refuses an empty only_fields", () => {
  assert.equal(whole(withSink({ include: ["/l/*.gz"] }, {}))[0].archives, true);
  assert.notDeepEqual(withSink({}, { encoding: { codec: "json", only_fields: [] } }).unsupported, []);
});
