import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { grokExpression } from "../../../../../conf/collect/parse/expressions.ts";
import { parsed } from "./parse-fixture.ts";

const { raw } = String;
/** Joins all lines that don't start with `>` into one record. */
const MULTILINE = { multiline: { start: "^>" } };

/** An expression, a line, and the field `v`, or undefined if the line doesn't match. */
type Case = readonly [grok: string, line: string, value: unknown];

function testCases(cases: readonly Case[]): void {
  for (const [grok, line, value] of cases)
    test(`${grok} gives ${JSON.stringify(value)} for ${JSON.stringify(line)}`, () => {
      const { v, parseError } = parsed({ grok }, line, MULTILINE);
      assert.deepEqual([v, parseError === undefined], [value, value !== undefined]);
    });
}

suite("grok's built-in patterns match as in Logstash", () => {
  testCases([
    ["%{GREEDYDATA}%{NUMBER:v}ms", "took 1234ms", "1234"],
    [".*%{NUMBER:v}$", "status: 200 time: -0.25", "-0.25"],
    [raw`%{NUMBER:v}\d`, "1234", undefined],
    [raw`%{NUMBER:v}\.%{INT}`, "1.5", undefined],
    [raw`%{NUMBER:v}\.%{INT}`, "1.5.7", "1.5"],
    [raw`%{NUMBER:v}\.$`, "took 15.", "15"],
    ["%{GREEDYDATA}%{INT:v}", "took 1234", "4"],
    ["%{GREEDYDATA}%{BASE16NUM:v}", "is 1f3", "1f3"],
    ["%{GREEDYDATA}%{IPV4:v}", "from 192.168.0.254", "192.168.0.254"],
    ["%{IPV4:v}", "conn_10.0.0.1x", "10.0.0.1"],
    ["%{IPV4:v}", "10.0.0.256", undefined],
    ["%{TIME:v}", "10:04:056", undefined],
    ["%{TIME:v}", "23:59:60", "23:59:60"],
    ["%{QS:v}", raw`\"a "b"`, '"b"'],
    ["%{UNIXPATH:v}", "open /srv/données/a.txt now", "/srv/données/a.txt"],
    ["^%{LOGLEVEL:v} ", "INF started", "INF"],
    ["^%{LOGLEVEL:v} ", "eRRor started", undefined],
    ["%{MONTH:v}", "1. Mär 2026", "Mär"],
    ["%{MONTHNUM:v}", "12", "1"],
    ["%{TZ:v}", "INFO", undefined],
    // Logstash doesn't know these, but released configs read them.
    ["%{TZ:v}", "CEST", "CEST"],
    ["%{MONTH:v}", "DEC", "DEC"],
    ["%{MAC:v}", "02:00-00:aa:bb:cc", undefined],
    ["%{WORD:v}", "données x", "x"],
    ["%{POSINT:v}", "错误404 5", "5"],
  ]);

  for (const [name, text] of Object.entries({
    URN: "urn:example:a%2Fb",
    BASE16FLOAT: "0x1f.8",
    COMMONMAC: "02:00:00:aa:bb:cc",
    WINDOWSMAC: "02-00-00-AA-BB-CC",
    CISCOMAC: "0200.00aa.bbcc",
    TTY: "/dev/pts/12",
    ISO8601_SECOND: "05.250",
    DATESTAMP_RFC822: "Tue Dec 01 2026 10:04:05 UTC",
    DATESTAMP_RFC2822: "Tue, 01 Dec 2026 10:04:05 +0100",
    DATESTAMP_OTHER: "Tue Dec 1 10:04:05 EST 2026",
    DATESTAMP_EVENTLOG: "20261201100405",
    JAVATHREAD: "TP-Processor12",
    CATALINALOG: "Dec 1, 2026 7:13:13 AM a.B started",
    TOMCATLOG: "2026-12-01 20:03:28,269 -0800 | ERROR | a.B - failed",
  }))
    testCases([[`^%{${name}:v}$`, text, text]]);

  const time = "Dec  1 10:04:05";
  for (const [name, line, fields] of [
    [
      "SYSLOGLINE",
      `${time} <4.6> web sshd[12]: hi`,
      { facility: "4", priority: "6", pid: "12", message: "hi" },
    ],
    ["CRONLOG", `${time} web CRON[1]: (root) CMD (run)`, { user: "root", action: "CMD", message: "run" }],
    [
      "SYSLOGPAMSESSION",
      `${time} web su: pam_unix(su:session): session opened for user ann by (uid=0)`,
      { pam_caller: "su:session", pam_session_state: "opened", username: "ann", pam_by: "(uid=0)" },
    ],
    [
      "SYSLOG5424LINE",
      '<165>1 - ::1 app 12 - [a b="c"] hi',
      { syslog5424_host: "::1", syslog5424_proc: "12", syslog5424_sd: '[a b="c"]', syslog5424_msg: "hi" },
    ],
    [
      "HTTPD_ERRORLOG",
      "[Tue Dec 01 10:04:05.123 2026] [core:warn] [pid 1:tid 2] [client 10.0.0.1:443] AH01: no",
      { module: "core", loglevel: "warn", tid: "2", clientport: "443", errorcode: "AH01", message: "no" },
    ],
    ["JAVASTACKTRACEPART", "\tat a.B.<init>(B.java:12)", { class: "a.B", method: "<init>", line: "12" }],
  ] as const)
    test(`${name} has Logstash's fields`, () => {
      assert.partialDeepStrictEqual(parsed({ grok: `%{${name}}` }, line), fields);
    });

  test("NUMBER matches as an atomic group that no number precedes [slow]", async () => {
    // RegExp never backtracks into a lookahead, so one with a backreference is an atomic group.
    const number = raw`(?<![\d.+-])(?=(?<v>[+-]?(?:\d*\.\d+|\d+)))\k<v>`;
    const around = fc.constantFrom("", ".*", ".*?", ".", raw`\d`, raw`\.\d`, "x", "$");
    const line = fc.string({ unit: fc.constantFrom(..."112..-+x"), minLength: 1, maxLength: 8 });
    await fc.assert(
      fc.property(around, around, line, (before, after, text) => {
        const { v } = parsed({ grok: `${before}%{NUMBER:v}${after}` }, text);
        assert.equal(v, new RegExp(before + number + after).exec(text)?.groups?.v);
      }),
      { numRuns: 1500 },
    );
  });
});

suite("grok's IPV6 matches a whole address and no more", () => {
  testCases([
    ["%{IP:v}:%{INT}", "::ffff:127.0.0.1:35606", "::ffff:127.0.0.1"],
    ["%{IP:v} %{GREEDYDATA}", "fe80::1%br-0 is up", "fe80::1%br-0"],
  ]);
});

suite("grok reads Ruby's syntax", () => {
  testCases([
    ["a %{GREEDYDATA:v}", "a b\nc", "b\nc"],
    ["a (?-m:%{GREEDYDATA:v})", "a b\nc", "b"],
    ["^%{INT:v}$", "a\nb 1\n2\nc", "2"],
    [raw`\A%{INT:v}`, "a\n2", undefined],
    ["(?s)^%{DATA:v}$", "a\nb", "a\nb"],
    [raw`(?<v>\h+)\Z`, "x1F", "1F"],
    [raw`(?<v>\S+)`, "a\vb", "a"],
    [raw`\e\[(?<v>[^\s\e]+)`, "\x1b[31m\x1b", "31m"],
    [raw`(?<v>[\u00e0-\u00ff]+)`, "café", "é"],
    [raw`(?<v>[[:upper:]]\p{Alpha}+)`, "1 Été", "Été"],
    ["(?<v>a{,2})", "aaa", "aa"],
    [raw`x(?<v>\d{2}?y)`, "xy", "y"],
    ["(?<v>(?:ab){1,2}+)", "ababab", "ababab"],
    ["(?<v>xa?*)", "xaa", "xaa"],
    [raw`(?<v>\d++)1`, "111", undefined],
    ["(?<v>a?+)ab", "ab", undefined],
    ["(?<=user=)%{WORD:v}", "id=1 user=ann", "ann"],
    ["^(?!GET|HEAD)%{WORD:v}", "HEAD /", undefined],
    [raw`%{INT:v}(?=\s|$)`, "1a 23", "23"],
    [raw`\Q\b(?!\E%{INT:v}`, raw`\b(?!1`, "1"],
  ]);
});

suite("grok's int and float take the number at the start of a text", () => {
  testCases([
    ["%{NUMBER:v:int}", "12.9", 12],
    ["%{NUMBER:v:int}", "-.5", 0],
    ["%{NOTSPACE:v:int}", "-1_000ms", -1000],
    ["%{NOTSPACE:v:int}", "1e3", 1],
    ["%{NOTSPACE:v:float}", "1.5e3s", 1500],
    ["%{NOTSPACE:v:int}", "-", null],
    ["%{NOTSPACE:v:int}", "many", undefined],
    ["%{NUMBER:v:integer}", "12.9", undefined],
    ["%{NOTSPACE:v:double}", "1.5s", undefined],
  ]);
});

suite("grokExpression()", () => {
  test("accepts expressions that were just within the limit of 5,000 steps in earlier versions", () => {
    for (const grok of [
      "%{LOGLEVEL:v}".repeat(56),
      "(?:%{NUMBER}){416}",
      "(?:%{EMAILLOCALPART}{833}){1}".repeat(3),
    ])
      assert.ok(!("problem" in grokExpression(grok)), grok);
  });

  test("accepts a definition of a built-in name that refers to a larger pattern", () => {
    assert.ok(!("problem" in grokExpression("%{COMMONMAC:v}", { COMMONMAC: "%{MAC}" })));
  });

  test("locates an error after syntax that only Ruby has", () => {
    assert.deepEqual(grokExpression(raw`(?>a)b++(?<!\h)%{INT:v})`), {
      problem: "unexpected ) at character 24",
    });
  });
});

test("a field that grok captures twice gets a leading underscore", () => {
  assert.deepEqual(parsed({ grok: "%{INT:id} %{INT:id}" }, "1 2"), { id: "1", _id: "2" });
});
