import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { fieldHints } from "../../../../../conf/collect/field-rules.ts";
import { parseCollectConfig } from "../../../../../conf/collect/parse-config.ts";
import { MessageRules } from "../../../../../logagent/pipeline/messages/message-rules.ts";
import { selectionOf } from "../../../../../logagent/pipeline/rules/selection.ts";
import { LIBRARY_LINES, MESSAGE, PRESET_LINES, SPAN_ID, TRACE_ID } from "../../../../support/log-samples.ts";
import { shippedTexts } from "../parse/parse-fixture.ts";
import { entryOf, ORIGIN } from "./pipeline-fixture.ts";

type Rules = Record<string, unknown>;
type KeyValue = { key: string; value: object };

const JSON_LINES = { preset: "json" };
const NGINX = { preset: "nginx" };
const [ACCESS] = PRESET_LINES.nginx;
const BELOW_WARN = { excludeWhen: [{ "@level": { below: "warn" } }] };

const texts = (schema: string, rules: Rules, ...lines: (string | object)[]) =>
  shippedTexts(
    { schema, normalize: true, parse: JSON_LINES, ...rules },
    ...lines.map((line) => (typeof line === "string" ? line : JSON.stringify(line))),
  );
const ecs = (line: string | object, rules: Rules = {}) => JSON.parse(texts("ecs", rules, line).join());
const otel = (line: string | object, rules: Rules = {}) => logRecordOf(texts("otel", rules, line).join());
const has = assert.partialDeepStrictEqual;

function logRecordOf(text: string) {
  const [{ resource, scopeLogs }] = JSON.parse(text).resourceLogs;
  const [{ attributes, body, ...rest }] = scopeLogs[0].logRecords;
  const plain = (pairs: KeyValue[]) =>
    Object.fromEntries(pairs.map(({ key, value }) => [key, Object.values(value)[0]]));
  return {
    ...rest,
    body: body?.stringValue,
    attributes: plain(attributes),
    resource: plain(resource.attributes),
  };
}

suite("normalize", () => {
  test("finds the message, level and IDs in the output of real libraries", () => {
    const lines = LIBRARY_LINES.map(({ line }) => line);
    const records = texts("otel", {}, ...lines).map(logRecordOf);
    const events = texts("ecs", {}, ...lines).map((text) => JSON.parse(text));
    for (const [n, { line, severityNumber, traceId, spanId }] of LIBRARY_LINES.entries()) {
      const [record, { message, log, trace, span }] = [records[n], events[n]];
      assert.deepEqual(
        [record.body, record.severityNumber, record.traceId, record.spanId],
        [MESSAGE, severityNumber, traceId, spanId],
        line,
      );
      assert.deepEqual(
        [message, log.level, trace?.id, span?.id],
        [MESSAGE, record.severityText, traceId, spanId],
        line,
      );
    }
  });

  test("knows that Serilog's compact format omits the level Information", () => {
    const line = {
      "@t": "2026-03-04T10:00:01Z",
      "@mt": "at {Level}",
      Level: 50,
      "@tr": TRACE_ID,
      "@sp": SPAN_ID,
    };
    has(otel(line), { body: "at {Level}", severityNumber: 9, traceId: TRACE_ID, spanId: SPAN_ID });
    has(otel({ ...line, "@l": "Verbose" }), { severityNumber: 1 });
  });

  test("gives each preset's fields the schema's names", () => {
    const expected = {
      nginx: [
        {
          message: "GET /cart?a=1 404",
          source: { ip: "10.0.0.1" },
          user: { name: "ann" },
          url: { domain: "shop", port: 443 },
          http: { version: "1.1", response: { status_code: 404 } },
        },
        {
          body: "GET /cart 404",
          attributes: {
            "url.query": "a=1",
            "http.request.header.referer": { values: [{ stringValue: "http://a/" }] },
          },
        },
      ],
      apache: [
        { message: "\\x16\\x03", tls: { version: "1.3" } },
        { attributes: { "client.address": "a.example" } },
      ],
      "nginx-error": [
        { log: { level: "crit" }, process: { pid: 7, thread: { id: 8 } } },
        { severityNumber: 18 },
      ],
      "apache-error": [
        { source: { ip: "::1", port: 54321 }, log: { origin: { file: { name: "core.c", line: 12 } } } },
        { severityNumber: 1 },
      ],
      syslog: [
        { log: { level: "warn", syslog: { priority: 164 } } },
        { severityNumber: 13, resource: { "host.name": "db1", "service.name": "shop" } },
      ],
      java: [
        { log: { logger: "a.Till" }, trace: { id: TRACE_ID } },
        { body: "stuck", spanId: SPAN_ID },
      ],
      klog: [
        { log: { level: "warn" } },
        { attributes: { "code.file.path": "till.go", "code.line.number": "12" } },
      ],
      auditd: [
        { event: { action: "USER_LOGIN", outcome: "failure", sequence: 45 }, process: { pid: 7 } },
        { body: "USER_LOGIN login ann /bin/sshd failed" },
      ],
      logfmt: [
        { error: { message: "jam" }, labels: { source: "a.go:1", host: "h" }, trace_id: "none" },
        { severityText: "AUDIT", severityNumber: 0 },
      ],
    };
    for (const [preset, [line]] of Object.entries(PRESET_LINES)) {
      const rules = { parse: { preset } };
      const [ofEcs, ofOtel] = expected[preset as keyof typeof expected];
      has(ecs(line, rules), ofEcs);
      has(otel(line, rules), ofOtel);
    }
  });

  test("decides for each line whether a value fits its place", () => {
    const ips = texts("ecs", { parse: NGINX }, ...PRESET_LINES.nginx).map(
      (text) => JSON.parse(text).source.ip,
    );
    assert.deepEqual(ips, ["10.0.0.1", "::ffff:1.2.3.4", undefined, undefined, undefined]);
    const users = texts("ecs", {}, { user: "a" }, { user: { id: 1 } }, { user: null }).map(
      (text) => JSON.parse(text).user,
    );
    assert.deepEqual(users, [{ name: "a" }, { id: 1 }, null]);
    has(ecs({ message: { a: 1 } }), { message: '{"message":{"a":1}}', _message: { a: 1 } });

    const valid = [TRACE_ID, TRACE_ID.toUpperCase(), `0x${TRACE_ID}`, `00-${TRACE_ID}-${SPAN_ID}-01`];
    const nearlyHex = [..."/:`gé"].flatMap((one) => [one + TRACE_ID.slice(1), TRACE_ID.slice(1) + one]);
    const invalid = [...nearlyHex, "", "0".repeat(32), TRACE_ID.slice(1), "é".repeat(16), '"'.repeat(16)];
    const records = texts("otel", {}, ...[...valid, ...invalid].map((id) => ({ trace_id: id }))).map(
      logRecordOf,
    );
    assert.deepEqual(
      records.map(({ traceId, attributes }) => [traceId, attributes.trace_id]),
      [...valid.map(() => [TRACE_ID, undefined]), ...invalid.map((id) => [undefined, id])],
    );
    has(otel({ correlation: `shop,${SPAN_ID},${SPAN_ID}` }), {
      traceId: SPAN_ID.padStart(32, "0"),
      spanId: SPAN_ID,
    });
  });

  test("reads the fields and levels that the entry names", () => {
    const rules = {
      parse: { ...JSON_LINES, target: "app" },
      messageField: "a.text",
      levelField: "n",
      levelValues: { 30: "warn" },
      traceIdField: "x",
      spanIdField: "y",
    };
    const record = ecs({ a: { text: "hi" }, msg: "other", n: 30, x: TRACE_ID, y: SPAN_ID }, rules);
    has(record, { message: "hi", log: { level: "warn" }, trace: { id: TRACE_ID }, span: { id: SPAN_ID } });
    assert.deepEqual(record.app, { msg: "other" });
  });

  test("keeps renames, copies and the line", () => {
    const line = { msg: "hi", level: 30, user: "ann", host: "h" };
    has(ecs(line, { renameFields: { msg: "message", user: "who", _host: "node", "log.level": "lvl" } }), {
      message: "hi",
      who: "ann",
      node: "h",
      lvl: "info",
    });
    has(
      ecs(line, {
        copyFields: [
          { from: "user", to: "a" },
          { from: "message", to: "b" },
        ],
      }),
      { a: "ann", b: "hi", user: { name: "ann" } },
    );
    has(ecs({ text: "hi" }, { renameFields: { text: "message" } }), { message: "hi" });
    has(ecs(line, { parse: { ...JSON_LINES, keepLine: true } }), {
      message: "hi",
      event: { original: JSON.stringify(line) },
    });
    assert.deepEqual(ecs(line, { keepFields: ["msg", "log.level"] }), {
      message: "hi",
      log: { level: "info" },
    });
    assert.equal(ecs({ a: "x".repeat(70_000) }).message, undefined);
  });

  test("ships no value that is removed or redacted under either name, even from a torn line", () => {
    const json = JSON.stringify({ msg: "secret", level: "loud", trace_id: TRACE_ID, user: "ann", n: 1 });
    const cases = [
      [NGINX, ACCESS, "10.0.0.1", { ecs: ["client", "source"], otel: ["client", "client.address"] }],
      [NGINX, ACCESS, "cart", { ecs: ["uri", "url.original"], otel: ["uri", "url.path"] }],
      [JSON_LINES, json, "secret", { ecs: ["msg", "message"], otel: ["msg", "body"] }],
      [JSON_LINES, json, "loud", { ecs: ["level", "log.level"], otel: ["level", "severityText"] }],
      [JSON_LINES, json, TRACE_ID, { ecs: ["trace_id", "trace.id"], otel: ["trace_id", "traceId"] }],
      [JSON_LINES, '{"user":"ann"}', "ann", { ecs: ["user", "user.name"], otel: ["user"] }],
      [{ pattern: "^(?P<user>\\w+) (?P<msg>\\w+)" }, "ann left early", "ann", { ecs: ["user.name"] }],
    ] as const;
    for (const [parse, line, secret, names] of cases)
      for (const [schema, all] of Object.entries(names)) {
        const isShipped = (rules: Rules) =>
          texts(schema, { parse, ...rules }, line, line.slice(0, -1), line.replace("[", ""))
            .join()
            .includes(secret);
        assert.ok(isShipped({}));
        const named = all.flatMap((name: string) => [
          { dropFields: [name] },
          { redact: [{ fields: [name] }] },
        ]);
        for (const rules of [...named, { keepFields: ["status"] }, { redact: [{ pattern: secret }] }])
          assert.ok(!isShipped(rules), `${schema} ${secret} ${JSON.stringify(rules)}`);
      }
  });

  test("keeps and drops the fields of an OTLP log record by their names", () => {
    const kept = otel({ msg: "hi", level: "warn", span_id: SPAN_ID }, { keepFields: ["body", "spanId"] });
    assert.deepEqual([kept.body, kept.severityText, kept.spanId], ["hi", undefined, SPAN_ID]);
    const dropFields = ["body"];
    for (const parse of [NGINX, { ...NGINX, keepLine: true }, { pattern: "^(?P<msg>\\S+)" }])
      assert.equal(otel(ACCESS, { parse, dropFields }).body, undefined);
    const nested = { parse: { ...JSON_LINES, target: "app" }, dropFields: ["app.body"] };
    assert.equal(otel({ msg: "hi", body: "x" }, nested).body, "hi");
    const hints = (rules: Rules) =>
      fieldHints(entryOf({ schema: "otel", normalize: true, parse: JSON_LINES, ...rules })).length;
    assert.deepEqual([{ dropFields }, { redact: [{ fields: ["body"] }] }, nested].map(hints), [1, 1, 0]);
  });

  test("is suggested until it is set, and refused where it has no effect", () => {
    const hints = (rules: Rules) => fieldHints(entryOf({ schema: "ecs", ...rules })).length;
    assert.deepEqual(
      [{ parse: NGINX }, { parse: NGINX, normalize: false }, { parse: NGINX, normalize: true }, {}].map(
        hints,
      ),
      [1, 0, 0, 0],
    );
    for (const rules of [
      { normalize: true, parse: NGINX },
      { normalize: true, schema: "ecs", jsonField: "a" },
      { normalize: true, schema: "ecs", parse: NGINX, messageField: "text" },
      { parse: JSON_LINES, messageField: "text" },
      { parse: JSON_LINES, levelField: "n" },
    ])
      assert.throws(() => entryOf(rules), JSON.stringify(rules));
  });
});

suite("a condition on @level", () => {
  const raw = { parse: JSON_LINES, format: "raw" };

  test("drops the same levels in every library's format, and keeps lines without a level", () => {
    const others = ["{}", '{"level":"AUDIT"}', '{"level":3}', "text"];
    const lines = [...LIBRARY_LINES.map(({ line }) => line), ...others];
    const from = (number: number) =>
      LIBRARY_LINES.filter((one) => one.severityNumber >= number).map(({ line }) => line);
    assert.deepEqual(shippedTexts({ ...raw, ...BELOW_WARN }, ...lines), [...from(13), ...others]);
    assert.deepEqual(shippedTexts({ ...raw, includeWhen: [{ "@level": { atLeast: "error" } }] }, ...lines), [
      ...from(17),
      "text",
    ]);
  });

  test("prefers a line's level to its priority in the journal, as the schemas do", () => {
    const shipped = (rules: Rules, text: string, priority: number) => {
      const list = JSON.stringify([{ topic: "t", journal: {}, ...BELOW_WARN, ...rules }]);
      const [entry = assert.fail()] = parseCollectConfig(Buffer.from(list)).entries;
      const message = { source: "s", offset: 0, bytes: Buffer.from(text), attributes: { priority }, mark: 0 };
      const { records } = new MessageRules(entry, { ...ORIGIN, fields: {} }).apply(message, ORIGIN.readAt);
      return records.map(({ value }) => String(value)).join();
    };
    assert.deepEqual(
      [4, 5].map((priority) => shipped({}, "a", priority)),
      ["a", ""],
    );
    const rules = { parse: { preset: "logfmt" }, normalize: true, schema: "otel" };
    assert.equal(shipped(rules, "level=debug", 3), "");
    has(logRecordOf(shipped(rules, "level=error msg=a", 6)), { severityNumber: 17, body: "a" });
    has(logRecordOf(shipped(rules, "level=odd", 4)), { severityNumber: 13, attributes: { level: "odd" } });
    has(JSON.parse(shipped({ ...rules, schema: "ecs" }, "level=error", 6)), {
      log: { level: "error", syslog: { severity: { code: 6 } } },
    });
  });

  test("prefers another field to a number that is not one of pino's levels", () => {
    assert.equal(ecs({ level: 12, severity: "ERROR" }).log.level, "ERROR");
    assert.equal(ecs({ level: 30, severity: "ERROR" }).log.level, "info");
    assert.equal(ecs({ level: 35, severity: "odd" }).log.level, "info");
    assert.equal(ecs({ level: 12, severity: "ERROR" }, { levelValues: { 12: "warn" } }).log.level, "warn");
  });

  test("asks for a parser if the entry has none", () => {
    for (const level of ["error", { atLeast: "error" }])
      assert.throws(() => entryOf({ includeWhen: [{ "@level": level }] }), /only a parsed line has a level/);
  });

  test("still means hclog's field with any other test", () => {
    const rules = { ...raw, includeWhen: [{ "@level": "warn" }] };
    assert.deepEqual(shippedTexts(rules, '{"@level":"warn"}', '{"level":"warn"}'), ['{"@level":"warn"}']);
  });

  test("is remembered for replays with the options that it depends on", () => {
    const options = { levelField: "n", levelValues: { 1: "info" }, stripColors: true };
    has(selectionOf(entryOf({ ...raw, ...BELOW_WARN, ...options })), options);
  });

  test("is refused if no record can pass it", () => {
    for (const rules of [
      BELOW_WARN,
      { ...BELOW_WARN, parse: NGINX },
      { ...raw, includeWhen: [{ level: { atLeast: "warn" } }] },
      { ...raw, includeWhen: [{ "@level": { atLeast: "warn", below: "warn" } }] },
    ])
      assert.throws(() => entryOf(rules), JSON.stringify(rules));
  });
});
