// Fluent Bit configs, and the records that Fluent Bit 5.1 produces with them.
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ComparedCase, Comparison } from "./comparison.ts";

/** `records` lack `@timestamp` where it is the read time, and `FILE` stands for the log's path. */
interface FluentBitCase extends ComparedCase {
  /** The log's path below the case's folder. */
  readonly file?: string;
  /** The input's path. The tag then has the file's path, and the output matches only `file`. */
  readonly glob?: string;
  /** False if the records come from the input of another case. */
  readonly hasInput?: boolean;
  /** Further lines of the sections. */
  readonly input?: readonly string[];
  readonly output?: readonly string[];
  readonly filters?: readonly (readonly string[])[];
  readonly lines: readonly string[];
}

const PARSERS = String.raw`
[PARSER]
    Name        event
    Format      regex
    Regex       ^(?<time>\S+ \S+) (?<level>\w+) (?<user>[^ ]*) (?<code>\d+) (?<log>.*)$
    Time_Key    time
    Time_Format %Y-%m-%d %H:%M:%S.%L
    Time_Offset +0200
    Types       code:integer
[PARSER]
    Name        zoned
    Format      regex
    Regex       ^(?<time>\S+ \S+) (?<text>.+)$
    Time_Format %Y-%m-%d %H:%M:%S
    Time_Zone   Europe/Berlin
[PARSER]
    Name        pair
    Format      regex
    Regex       ^(?<name>\w+)=(?<value>.+)$
[PARSER]
    Name        escaped
    Format      regex
    Regex       ^(?<text>.+)$
    Decode_Field_As escaped text
[PARSER]
    Name        partial
    Format      regex
    Regex       /id=(?<id>\h+)/
[PARSER]
    Name        first
    Format      regex
    Regex       ^(?<level>[A-Z]+): (?<message>.*)
[PARSER]
    Name        object
    Format      json
[PARSER]
    Name        stamped
    Format      json
    Time_Key    at
    Time_Format %Y-%m-%dT%H:%M:%S.%L%z
    Time_Keep   On
[PARSER]
    Name        docker_file
    Format      json
    Time_Key    time
    Time_Format %Y-%m-%dT%H:%M:%S.%L
    Time_Keep   On
[PARSER]
    Name            chains
    Format          json
    Decode_Field_As escaped_utf8 a do_next
    Decode_Field_As json         a
    Decode_Field_As escaped      b
    Decode_Field_As json         b
    Decode_Field_As json         c try_next
    Decode_Field_As escaped      c
[PARSER]
    Name            payload
    Format          regex
    Regex           ^(?<code>\d+) (?<log>.*)$
    Types           code:integer
    Decode_Field_As json log
[MULTILINE_PARSER]
    Name          dated
    Type          regex
    Flush_Timeout 1000
    Rule          "start_state" "/^\d{4} /"        "more"
    Rule          "more"        "/^(?!\d{4} ).*/"  "more"
`;

const TIME = "2024-03-04T05:06:07.250000000Z";
const SECONDS = Date.parse(TIME) / 1000;
const ACCESS = '10.0.0.1 - ann [04/Mar/2024:06:06:07 +0100] "GET /a?b=c HTTP/1.1" 200 12';
const REQUEST = {
  "@timestamp": Math.floor(SECONDS),
  user: "ann",
  method: "GET",
  path: "/a?b=c",
  code: "200",
  size: "12",
};
const dockerLine = (log: string) => JSON.stringify({ log, stream: "stdout", time: TIME });

const CASES: readonly FluentBitCase[] = [
  {
    name: "plain",
    lines: ["one", "", 'é "two"\r'],
    records: [{ log: "one" }, { log: "" }, { log: 'é "two"' }],
  },
  {
    name: "keys",
    input: ["Key text", "Path_Key path", "Skip_Empty_Lines On"],
    lines: ["one", "", "two"],
    records: [
      { path: "FILE", text: "one" },
      { path: "FILE", text: "two" },
    ],
  },
  {
    name: "regex",
    input: ["Parser event"],
    lines: ["2024-03-04 07:06:07.250 INFO ann 200 paid", "2024-03-04 07:06:07.250 WARN  404 gone"],
    records: [
      { "@timestamp": SECONDS, level: "INFO", user: "ann", code: 200, log: "paid" },
      { "@timestamp": SECONDS, level: "WARN", code: 404, log: "gone" },
    ],
  },
  {
    name: "partial-match",
    input: ["Parser partial"],
    lines: ["a id=1f b", "other"],
    records: [{ id: "1f" }, { log: "other" }],
    differently: [{ id: "1f" }, { log: "other", parse_error: true }],
  },
  {
    name: "json",
    input: ["Parser stamped"],
    output: ["Timestamp_Key ts"],
    filters: [
      ["Name grep", "Exclude level ^debug$"],
      ["Name modify", "Rename msg message", "Remove noise", "Add env prod", "Set ip 10.0.0.1"],
    ],
    lines: [
      '{"at":"2024-03-04T06:06:07.250+0100","level":"debug","msg":"no"}',
      '{"at":"2024-03-04T06:06:07.250+0100","level":"info","msg":"yes","noise":1,"n":{"a":[1]}}',
    ],
    records: [
      {
        ts: SECONDS,
        at: "2024-03-04T06:06:07.250+0100",
        level: "info",
        message: "yes",
        n: { a: [1] },
        env: "prod",
        ip: "10.0.0.1",
      },
    ],
  },
  {
    // Fluent Bit reads the fraction as a double and truncates it, so this one is exact in binary.
    name: "iso-time",
    input: ["Parser stamped"],
    output: ["Timestamp_Format iso8601"],
    lines: ['{"at":"2024-03-04T05:06:07.015625Z","host":"h","message":"m","file":"f"}'],
    records: [
      {
        "@timestamp": "2024-03-04T05:06:07.015625Z",
        at: "2024-03-04T05:06:07.015625Z",
        host: "h",
        message: "m",
        file: "f",
      },
    ],
  },
  {
    name: "grep",
    filters: [
      ["Name grep", "Exclude log health", "Regex log GET", "Regex log never"],
      ["Name grep", "Regex log /a"],
    ],
    lines: ["GET /a/health", "GET /a", "PUT /a", "GET /b"],
    records: [{ log: "GET /a" }],
  },
  {
    name: "parser-filter",
    filters: [
      ["Name record_modifier", "Record before 1"],
      ["Name parser", "Key_Name log", "Parser object"],
      ["Name record_modifier", 'Record after "two words"', "Remove_key drop"],
    ],
    lines: ['{"a":1,"drop":2,"log":"inner"}'],
    records: [{ a: 1, log: "inner", after: "two words" }],
  },
  {
    name: "preserved",
    filters: [
      ["Name modify", "Add env prod"],
      ["Name parser", "Key_Name log", "Parser partial", "Reserve_Data On", "Preserve_Key On"],
      ["Name nest", "Operation nest", "Wildcard e*", "Wildcard id", "Nest_under meta"],
    ],
    lines: ["id=a"],
    records: [{ log: "id=a", meta: { id: "a", env: "prod" } }],
  },
  {
    name: "allowlist",
    input: ["Parser object"],
    filters: [
      ["Name nest", "Operation lift", "Nested_under inner"],
      ["Name record_modifier", "Allowlist_key a", "Allowlist_key b"],
    ],
    lines: ['{"a":1,"c":3,"inner":{"b":2,"d":4}}'],
    records: [{ a: 1, b: 2 }],
  },
  {
    name: "multiline",
    input: ["multiline.parser dated"],
    lines: ["2024 a", "  b", "c", "2024 d"],
    records: [{ log: "2024 a\n  b\nc\n" }, { log: "2024 d\n" }],
    differently: [{ log: "2024 a\n  b\nc" }, { log: "2024 d" }],
  },
  {
    name: "java",
    input: ["multiline.parser java"],
    lines: [
      "failed",
      "java.io.IOException: x",
      "\tat a.B.c(B.java:1)",
      "Caused by: a.Error: y",
      "\tat d.E.f(E.java:2)",
      "\t... 2 more",
      "next",
    ],
    records: [
      { log: "failed\n" },
      {
        log: "java.io.IOException: x\n\tat a.B.c(B.java:1)\nCaused by: a.Error: y\n\tat d.E.f(E.java:2)\n\t... 2 more\n",
      },
      { log: "next\n" },
    ],
    differently: [
      { log: "failed" },
      {
        log: "java.io.IOException: x\n\tat a.B.c(B.java:1)\nCaused by: a.Error: y\n\tat d.E.f(E.java:2)\n\t... 2 more",
      },
      { log: "next" },
    ],
  },
  traceCase("python", [
    "Traceback (most recent call last):",
    '  File "a.py", line 1, in f',
    "    g()",
    "KeyError: 1",
  ]),
  traceCase("ruby", ["a.rb:1:in 'f': no (IOError)", "\tfrom a.rb:2:in 'g'", "\tfrom a.rb:3:in 'h'"]),
  traceCase("go", [
    "panic: no",
    "",
    "goroutine 1 [running]:",
    "main.(*T).f(0x1)",
    "\t/a.go:5 +0x1d",
    "created by main.g",
    "\t/a.go:9 +0x2",
  ]),
  {
    name: "first-line",
    input: ["Multiline On", "Multiline_Flush 1", "Parser_Firstline first"],
    lines: ["ERROR: a", "  b", "INFO: c"],
    records: [
      { level: "ERROR", message: "a\n  b" },
      { level: "INFO", message: "c" },
    ],
  },
  {
    name: "docker",
    file: "containers/a.log",
    input: ["Parser docker"],
    lines: [dockerLine("one\n")],
    records: [{ "@timestamp": SECONDS, log: "one\n", stream: "stdout", time: TIME }],
  },
  {
    name: "docker-json",
    file: "containers/a.log",
    input: ["Parser docker_file"],
    filters: [["Name parser", "Key_Name log", "Parser object", "Reserve_Data On"]],
    lines: [dockerLine('{"a":1}\n')],
    records: [{ "@timestamp": SECONDS, a: 1, stream: "stdout", time: TIME }],
  },
  {
    name: "cri",
    input: ["multiline.parser docker, cri"],
    lines: [`${TIME} stderr F one`],
    records: [{ "@timestamp": SECONDS, time: TIME, stream: "stderr", _p: "F", log: "one" }],
  },
  {
    name: "nest-all",
    input: ["Parser object"],
    filters: [
      ["Name modify", "Add env prod"],
      ["Name nest", "Operation nest", "Wildcard *", "Nest_under data"],
    ],
    lines: ['{"a":1}'],
    records: [{ data: { a: 1, env: "prod" } }],
  },
  {
    name: "nginx",
    input: ["Parser nginx"],
    lines: [`${ACCESS} "-" "curl/8 (x)" "10.0.0.9"`],
    records: [{ ...REQUEST, remote: "10.0.0.1", host: "-", referer: "-", agent: "curl/8 (x)" }],
  },
  ...["apache", "apache2"].map((name) => ({
    name,
    input: [`Parser ${name}`],
    lines: [ACCESS, `${ACCESS} "/from" ""`],
    records: [
      { ...REQUEST, host: "10.0.0.1" },
      { ...REQUEST, host: "10.0.0.1", referer: "/from" },
    ],
  })),
  {
    name: "decoder-chains",
    input: ["Parser chains"],
    lines: ['{"n":1}', "text"].map((text) => JSON.stringify({ a: text, b: text, c: text })),
    records: [
      { a: { n: 1 }, b: '{"n":1}', c: { n: 1 } },
      { a: "text", b: "text", c: "text" },
    ],
  },
  {
    name: "captured-json",
    input: ["Parser payload"],
    lines: ['1 {"a":2}', "2 text"],
    records: [
      { code: 1, log: { a: 2 } },
      { code: 2, log: "text" },
    ],
  },
  {
    name: "captured-json-filter",
    input: ["Parser first"],
    filters: [["Name parser", "Key_Name message", "Parser object", "Reserve_Data On"]],
    lines: ['INFO: {"a":2,"message":"inner"}', "WARN: text"],
    records: [
      { level: "INFO", a: 2, message: "inner" },
      { level: "WARN", message: "text" },
    ],
  },
  {
    name: "offset",
    input: ["Offset_Key at"],
    lines: ["one", "two"],
    records: [
      { at: 0, log: "one" },
      { at: 4, log: "two" },
    ],
  },
  {
    name: "iso-output",
    input: ["Parser stamped"],
    output: ["Timestamp_Format iso8601"],
    lines: ['{"at":"2024-03-04T05:06:07.250+0000"}'],
    records: [{ "@timestamp": "2024-03-04T05:06:07.250000Z", at: "2024-03-04T05:06:07.250+0000" }],
    differently: [{ "@timestamp": "2024-03-04T05:06:07.250Z", at: "2024-03-04T05:06:07.250+0000" }],
  },
  {
    name: "copy",
    input: ["Parser object"],
    filters: [["Name modify", "Copy a b", "Rename a c"]],
    lines: ['{"a":{"n":1}}', '{"d":2}'],
    records: [{ b: { n: 1 }, c: { n: 1 } }, { d: 2 }],
  },
  {
    name: "hard",
    input: ["Parser json"],
    filters: [["Name modify", "Hard_rename a b", "Hard_copy c d"]],
    lines: ['{"a":{"n":1},"b":2}', '{"b":2,"d":4}', '{"a":null,"b":2,"c":3,"d":4}', '{"a":1,"c":[3]}'],
    records: [{ b: { n: 1 } }, { b: 2, d: 4 }, { b: null, c: 3, d: 3 }, { b: 1, c: [3], d: [3] }],
  },
  {
    name: "chained",
    input: ["Parser json"],
    filters: [
      ["Name parser", "Key_Name log", "Parser pair", "Reserve_Data On"],
      ["Name modify", "Rename log text"],
    ],
    lines: ['{"log":"a=1\\n","n":1}', '{"log":"other"}', "b=2", "plain"],
    records: [
      { name: "a", value: "1", n: 1 },
      { text: "other" },
      { name: "b", value: "2" },
      { text: "plain" },
    ],
    differently: [
      { name: "a", value: "1", n: 1 },
      { text: "other" },
      { name: "b", value: "2" },
      { text: "plain", parse_error: true },
    ],
  },
  {
    name: "alternatives",
    filters: [
      ["Name parser", "Key_Name log", "Parser pair", "Parser json", "Parser apache_error"],
      ["Name modify", "Remove time"],
    ],
    lines: ["a=1", '{"n":1}', "[Fri Jan 02 03:04:05 2026] [warn] [pid 7] slow"],
    records: [{ name: "a", value: "1" }, { n: 1 }, { level: "warn", pid: "7", message: "slow" }],
  },
  {
    name: "rfc5424",
    input: ["Parser syslog-rfc5424"],
    lines: ["<11>1 2026-01-02T03:04:05.5Z web app 7 - [a] hello"],
    records: [
      {
        "@timestamp": 1767323045.5,
        pri: "11",
        time: "2026-01-02T03:04:05.5Z",
        host: "web",
        ident: "app",
        pid: "7",
        msgid: "-",
        extradata: "[a]",
        message: "hello",
      },
    ],
  },
  {
    name: "unescaped",
    input: ["Parser escaped"],
    lines: [String.raw`a\n\"b\\`],
    records: [{ text: 'a\n"b\\' }],
  },
  {
    name: "undefined",
    input: ["Parser absent"],
    lines: ["one"],
    records: [{ log: "one" }],
  },
  {
    name: "retag",
    filters: [["Name rewrite_tag", "Rule $log ^AUDIT retagged false"]],
    lines: ["AUDIT one", "two", "AUDIT three"],
    records: [{ log: "two" }],
  },
  { name: "retagged", hasInput: false, lines: [], records: [{ log: "AUDIT one" }, { log: "AUDIT three" }] },
  {
    name: "web",
    file: "../shared/web.log",
    glob: "../shared/*.log",
    lines: ["one"],
    records: [{ log: "one" }],
  },
  {
    name: "db",
    file: "../shared/db.log",
    glob: "../shared/*.log",
    hasInput: false,
    lines: ["two"],
    records: [{ log: "two" }],
  },
  {
    name: "time-zone",
    input: ["Parser zoned"],
    lines: ["2024-07-04 05:06:07 one"],
    records: [{ "@timestamp": 1720062367, text: "one" }],
  },
  {
    name: "own-time",
    filters: [["Name modify", "Add at noon"]],
    output: ["Timestamp_Key at"],
    lines: ["one"],
    records: [{ at: "noon", log: "one" }],
  },
  {
    name: "line-time",
    input: ["Parser object"],
    lines: ['{"@timestamp":"noon"}'],
    records: [{ "@timestamp": "noon" }],
  },
  {
    name: "dotted-key",
    input: ["Parser object"],
    filters: [["Name grep", "Exclude app.level DEBUG"]],
    lines: ['{"app.level":"DEBUG"}', '{"app":"DEBUG"}', '{"app":{"level":"INFO"}}'],
    records: [{ "app.level": "DEBUG" }, { app: { level: "INFO" } }],
  },
  {
    name: "default",
    input: ["Parser object"],
    filters: [["Name modify", "Add env prod"]],
    lines: ['{"env":"dev"}', '{"a":1}'],
    records: [{ env: "dev" }, { a: 1, env: "prod" }],
  },
  {
    name: "any-case",
    input: ["Parser pair"],
    filters: [
      ["Name record_modifier", "Record Env prod", "Record zone a", "Record other b"],
      ["Name record_modifier", "Allowlist_key NAME", "Allowlist_key VAL*", "Whitelist_key env"],
      ["Name record_modifier", "Remove_key Value"],
    ],
    lines: ["a=b"],
    records: [{ name: "a", Env: "prod" }],
  },
  {
    name: "literal-star",
    input: ["Parser pair"],
    filters: [
      ["Name modify", "Remove_wildcard na*"],
      ["Name nest", "Operation nest", "Wildcard *a*", "Nest_under all"],
    ],
    lines: ["a=b"],
    records: [{ name: "a", value: "b" }],
  },
  {
    name: "replaced",
    input: ["Parser object"],
    filters: [["Name record_modifier", "Record a new"]],
    lines: ['{"a":1,"b":2}'],
    records: [{ a: "new", b: 2 }],
  },
  {
    name: "emptied",
    input: ["Parser object"],
    filters: [["Name record_modifier", "Allowlist_key a"]],
    lines: ['{"b":1}', '{"a":2}'],
    records: [{ a: 2 }],
    differently: [{}, { a: 2 }],
  },
  {
    name: "quotes",
    filters: [
      ["Name grep", 'Exclude log "a b"'],
      ["Name modify", "Add one 'x'"],
      ["Name record_modifier", "Record two 'y'"],
    ],
    lines: ['"a b"', "a b"],
    records: [{ log: "a b", one: "x", two: "'y'" }],
  },
  {
    name: "unreserved",
    filters: [
      ["Name modify", "Add env prod"],
      ["Name parser", "Key_Name log", "Parser pair"],
    ],
    lines: ["plain"],
    records: [{ log: "plain", env: "prod" }],
    differently: [{ log: "plain", parse_error: true }],
  },
  {
    name: "bytes",
    lines: ["\ufeffone\r", "\r"],
    records: [{ log: "\ufeffone" }, { log: "\r" }],
    differently: [{ log: "one" }, { log: "" }],
  },
  {
    name: "raw",
    output: ["Format raw", "Raw_Log_Key log"],
    lines: ["one"],
    records: ["one"],
  },
];

export const FLUENT_BIT: Comparison<FluentBitCase> = {
  shipper: "fluent-bit",
  cases: CASES,
  writeConfig,
  normalized,
};

function writeConfig(folder: string, brokers: string): string {
  const section = (name: string, lines: readonly string[]) =>
    `[${name}]\n${lines.map((line) => `    ${line}\n`).join("")}`;
  const sections = CASES.flatMap((one) => {
    const { name, glob, hasInput = true, input = [], filters = [], output = [] } = one;
    const match = glob ? `file${logOf(folder, one).replaceAll("/", ".")}` : name;
    return [
      hasInput
        ? section("INPUT", [
            "Name tail",
            `Tag ${glob ? "file.*" : name}`,
            `Path ${glob ? join(folder, name, glob) : logOf(folder, one)}`,
            "Read_from_Head On",
            ...input,
          ])
        : "",
      ...filters.map((filter) => section("FILTER", [...filter, `Match ${name}`])),
      section("OUTPUT", [
        "Name kafka",
        `Match ${match}`,
        `Brokers ${brokers}`,
        `Topics \${PREFIX}${name}`,
        ...output,
      ]),
    ];
  });
  for (const one of CASES) {
    mkdirSync(dirname(logOf(folder, one)), { recursive: true });
    writeFileSync(logOf(folder, one), one.lines.map((line) => `${line}\n`).join(""));
  }
  const file = join(folder, "fluent-bit.conf");
  writeFileSync(join(folder, "parsers.conf"), PARSERS);
  writeFileSync(file, section("SERVICE", ["Flush 0.2", "Parsers_File parsers.conf"]) + sections.join(""));
  return file;
}

function normalized(value: string, folder: string, one: FluentBitCase): unknown {
  if (!value.startsWith("{")) return value;
  return JSON.parse(value.replaceAll(logOf(folder, one), "FILE"), (key, member: unknown) => {
    const isReadTime = key === "@timestamp" && Math.abs(Number(member) - Date.now() / 1000) < 3600;
    return isReadTime ? undefined : key === "parse_error" ? true : member;
  });
}

function logOf(folder: string, { name, file = "app.log" }: FluentBitCase): string {
  return join(folder, name, file);
}

/** A built-in multiline parser joins the trace, but not the lines around it. */
function traceCase(name: string, trace: readonly string[]): FluentBitCase {
  const logs = ["failed", trace.join("\n"), "next"];
  return {
    name,
    input: [`multiline.parser ${name}`],
    lines: ["failed", ...trace, "next"],
    records: logs.map((log) => ({ log: `${log}\n` })),
    differently: logs.map((log) => ({ log })),
  };
}
