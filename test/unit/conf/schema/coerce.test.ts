import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { numberHint, readNumber, splitList } from "../../../../conf/schema/coerce.ts";

const parse = (text: string, env: Record<string, string> = {}) =>
  parseAgentConfig({ path: "agent.yaml", text }, env);

suite("readNumber()", () => {
  for (const [text, unit, number] of [
    ["1_000", "none", 1000],
    ["1e3", "none", 1000],
    ["0x10", "none", 16],
    ["010", "none", 10],
    ["10.0", "none", 10],
    ["10s", "ms", 10_000],
    ["1.5 s", "ms", 1500],
    ["1h30m", "ms", 5_400_000],
    ["0.07s", "ms", 70],
    ["7d", "s", 604_800],
    ["64MiB", "bytes", 67_108_864],
    ["1.5 Ki", "bytes", 1536],
    ["512B", "bytes", 512],
    ["64MB", "bytes", undefined],
    ["10.000", "ms", undefined],
    ["10,000", "ms", undefined],
    ["1.000.000", "none", undefined],
    ["10s", "none", undefined],
    ["", "none", undefined],
    ["ten", "ms", undefined],
  ] as const) {
    test(`reads "${text}" as ${number} with unit ${unit}`, () =>
      assert.equal(readNumber(text, unit), number));
  }
});

test("numberHint() offers both readings of an ambiguous number", () => {
  assert.equal(numberHint("10.000", "ms"), "10000 or 10");
  assert.equal(numberHint("64M", "bytes"), "67108864 for 64 MiB, 64000000 for 64 MB");
  assert.equal(numberHint("soon", "ms"), undefined);
});

test("splitList() does not split at commas in braces or brackets, or after a backslash", () => {
  assert.deepEqual(splitList("/a/{b,{c,d}}/*.log, /e/[f,g],/h\\,i,"), [
    "/a/{b,{c,d}}/*.log",
    "/e/[f,g]",
    "/h\\,i",
  ]);
  assert.deepEqual(splitList("[::1]:9092,b:9092"), ["[::1]:9092", "b:9092"]);
});

suite("parseAgentConfig() accepts common spellings:", () => {
  test("numbers with units, words for booleans, and enum values in any case", () => {
    const { config } = parse(
      "sink: {type: File, compression: ZSTD, createTopics: yes, idempotent: Off}\nlogLevel: INFO\n" +
        "shutdown: {drainMs: 10s}\nmemory: {max: 1GiB, maxInFlightBytes: 8_388_608}\nopenFilesMax: 1e3\n" +
        "allow: /var/log/{a,b}/**\n",
    );
    assert.equal(config.sink.type, "file");
    assert.equal(config.sink.compression, "zstd");
    assert.equal(config.sink.createTopics, true);
    assert.equal(config.sink.idempotent, false);
    assert.equal(config.logLevel, "info");
    assert.equal(config.shutdown.drainMs, 10_000);
    assert.equal(config.memory.max, 1024 ** 3);
    assert.equal(config.memory.maxInFlightBytes, 8_388_608);
    assert.equal(config.openFilesMax, 1000);
    assert.deepEqual(config.allow, ["/var/log/{a,b}/**"]);
  });

  test("text that looks like a number keeps its spelling", () => {
    const { config } = parse("store: {username: 007, password: 1e3}\n");
    assert.deepEqual([config.store.username, config.store.password], ["007", "1e3"]);
  });

  test("an ambiguous number is rejected, with both readings", () => {
    const message = (text: string, env?: Record<string, string>) => {
      try {
        parse(text, env);
      } catch (error) {
        return error instanceof Error ? error.message : "";
      }
      return "valid";
    };
    const clause = 'field "shutdown.drainMs" is "10.000", expected a number: write 10000 or 10';
    assert.equal(
      message("shutdown:\n  drainMs: 10.000\n"),
      `Cannot use config file agent.yaml: line 2, column 3: ${clause}`,
    );
    assert.equal(
      message("", { LOGAGENT_SHUTDOWN_DRAIN_MS: "10.000" }),
      `Cannot use config file agent.yaml: variable LOGAGENT_SHUTDOWN_DRAIN_MS: ${clause}`,
    );
    assert.match(
      message("allow:\n  /a/**\n  /b/**\n"),
      /field "allow" is "\/a\/\*\* \/b\/\*\*", expected a list/,
    );
  });

  test("variables from an env file that no shell parsed: CRLF, quotes, braces", () => {
    const { config, warnings } = parse("", {
      LOGAGENT_IP: '"web1"\r',
      LOGAGENT_ALLOW: "/var/log/{a,b}/*.log,/srv/**\r",
      LOGAGENT_SINK_BROKERS: '["a:9092", "b:9092"]',
      LOGAGENT_STORE_ENDPOINTS: "'http://a:1','http://b:1'",
      LOGAGENT_SINK_CREATE_TOPICS: "True\r",
      LOGAGENT_STORE_PASSWORD: "'se cret '\r\n",
    });
    assert.equal(config.ip, "web1");
    assert.deepEqual(config.allow, ["/var/log/{a,b}/*.log", "/srv/**"]);
    assert.deepEqual(config.sink.brokers, ["a:9092", "b:9092"]);
    assert.deepEqual(config.store.endpoints, ["http://a:1", "http://b:1"]);
    assert.equal(config.sink.createTopics, true);
    assert.equal(config.store.password, "'se cret '");
    assert.deepEqual(warnings, [
      "Environment variable LOGAGENT_STORE_PASSWORD has quotes around its value, and they are used as part of the value",
    ]);
  });
});

suite("parseCollectConfig() suggests the correct spelling:", () => {
  for (const [fields, clause] of [
    ['"maxLineBytes": "64KiB"', "expected a number: write 65536"],
    ['"partialLineTimeoutMs": "5s"', "expected a number: write 5000"],
    ['"format": "JSON"', 'expected one of "raw", "json": write "json"'],
    ['"headers": "Off"', "expected true or false: write false"],
    [
      '"redact": [{"pattern": "\\bpassword=\\\\S+"}]',
      'field "redact[0].pattern" is "\\bpassword=\\\\S+", expected a regular expression without a backspace character ("\\b" in JSON): ' +
        'write "\\\\b" for a word boundary',
    ],
    ['"include": ["\\d+"]', "column 44: found the invalid escape sequence \\d, expected \\\\d"],
    ['"include": ["a\tb"]', "column 45: found U+0009 in a string, expected \\t"],
    ['“include”: ["a"]', 'the line contains the typographic quote “: replace it with "'],
    ['"include”: ["a"]', 'the line contains the typographic quote ”: replace it with "'],
    ['\u00a0"include": ["a"]', "found the invisible character U+00A0"],
    ['"rateLimit": {"linesPerSecond": 10.000}', "the number 10.000 is ambiguous, expected 10000 or 10"],
  ] as const) {
    test(fields, () => {
      assert.throws(
        () => parseCollectConfig(Buffer.from(`[{"path": "/a", "topic": "t", ${fields}}]`)),
        (error: Error) => error.message.includes(clause) || assert.fail(error.message),
      );
    });
  }

  test("control characters that mean the same in JSON and in a pattern are accepted", () => {
    const value = '[{"path": "/a", "topic": "t", "include": ["\\t\\n\\f\\u001b\\\\b"]}]';
    assert.deepEqual(parseCollectConfig(Buffer.from(value)).entries[0]?.include, ["\t\n\f\u001b\\b"]);
  });

  test("a control character in a path is a warning, not an error", () => {
    assert.deepEqual(parseCollectConfig(Buffer.from('[{"path": "/logs\\new", "topic": "t"}]')).warnings, [
      'entry 1 ("/logs\\new"): field "path" contains a control character, probably from a JSON escape such as \\n: write \\\\ for a backslash',
    ]);
  });

  test("UTF-16 is rejected, because other store clients cannot read it", () => {
    assert.throws(() => parseCollectConfig(Buffer.from("\ufeff[]", "utf16le")), {
      message: "Cannot use collect config: it is encoded in UTF-16LE: save it as UTF-8",
    });
  });
});

suite("parseAgentConfig() option handling:", () => {
  test("the keywords of ip and http are case-insensitive", () => {
    const { ip, http } = parse("ip: AUTO\nhttp: Off\n").config;
    assert.deepEqual([ip, http], ["auto", "off"]);
    assert.equal(parse("", { LOGAGENT_IP: "Auto", LOGAGENT_HTTP: "false" }).config.http, "off");
    assert.equal(parse("ip: Web1\n").config.ip, "Web1");
  });

  test("variables keep the spelling of a number", () => {
    assert.deepEqual(parse("variables: {shard: 007, rack: 3}\n").config.variables, {
      shard: "007",
      rack: "3",
    });
  });

  test("a control character from a double-quoted escape is rejected, except in a password", () => {
    assert.throws(
      () => parse('ip: a\ndataDir: "/data\\blog"\n'),
      /line 2, column 1: field "dataDir" is "\/data\\blog"/,
    );
    assert.throws(
      () => parse('allow: [/a, "/mnt\\new/*"]\n'),
      /line 1, column 13: field "allow\[1\]" is .* escape backslashes in double quotes/,
    );
    assert.equal(parse('store: {password: "a\\tb"}\n').config.store.password, "a\tb");
    assert.equal(parse("dataDir: |\n  /data\n").config.dataDir, "/data");
  });

  test("a loopback identity is a warning, unless the store is local too", () => {
    assert.match(
      parse("ip: localhost\nstore: {endpoints: [http://s:2379]}\n").warnings.join(),
      /^Option ip is localhost/,
    );
    assert.deepEqual(parse("ip: 127.0.0.1\nstore: {endpoints: ['http://[::1]:2379']}\n").warnings, []);
    assert.deepEqual(parse("ip: 10.0.0.1\nstore: {endpoints: [http://s:2379]}\n").warnings, []);
  });

  test("a missing space after a colon is reported without echoing the value", () => {
    assert.throws(() => parse("store:\n  password:hunter2\n"), {
      message:
        'Cannot use config file agent.yaml: line 1, column 1: field "store" is a string, expected an object: ' +
        'missing space after "password:": write "password: <value>"',
    });
    assert.throws(
      () => parse("# a\npassword:hunter2"),
      /agent\.yaml: line 2, column 1: missing space after "password:"/,
    );
  });

  test("a broker address that YAML parsed as a mapping is reported with the correct spelling", () => {
    assert.throws(
      () => parse("sink:\n  brokers:\n    - kafka: 9092\n"),
      /line 3, column 7: .* write "kafka:9092"$/,
    );
    assert.deepEqual(parse("sink: {brokers: 'a:1, b:1'}\n").config.sink.brokers, ["a:1", "b:1"]);
  });
});
