import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { prettyLine } from "../../../../base/log/pretty-print.ts";

const entry = { level: 30, time: "2026-03-04T05:06:07.089Z", daemon: "logstore", msg: "stopping" };
const plain = (fields: object) => prettyLine(JSON.stringify(fields), { hasColors: false });
/** The line without its timestamp, which depends on the local time zone. */
const withoutTime = (fields: object) => plain(fields).slice("05:06:07.089 ".length);

suite("prettyLine()", () => {
  test("shows time, level, daemon, message and fields", () => {
    const line = plain({ ...entry, signal: "SIGTERM", files: 3, path: "/var/log/a b.log", at: ["x"] });
    assert.match(line, /^\d\d:\d\d:07\.089 /);
    const rest = `INFO  logstore stopping signal=SIGTERM files=3 path="/var/log/a b.log" at=["x"]\n`;
    assert.equal(line.slice("05:06:07.089 ".length), rest);
  });

  test("prints a stack trace on separate lines", () => {
    const stack = "Error: no\n    at a (b.ts:1:2)";
    assert.equal(
      withoutTime({ ...entry, level: 60, stack }),
      "FATAL logstore stopping\n    Error: no\n    at a (b.ts:1:2)\n",
    );
  });

  test("escapes terminal control characters in untrusted text", () => {
    const evil = "\u001b]0;title\u0007 \u001b[2J \u009b31m \r\b x";
    for (const fields of [
      { ...entry, msg: evil },
      { ...entry, reason: evil },
      { ...entry, stack: evil },
    ]) {
      assert.doesNotMatch(plain(fields).replaceAll("\n", ""), /\p{Cc}/u);
    }
  });

  test("uses colours only when they are enabled", () => {
    const colored = prettyLine(JSON.stringify(entry), { hasColors: true });
    assert.ok(colored.includes("\u001b[32mINFO"), colored);
    assert.equal(stripVTControlCharacters(colored), plain(entry));
  });
});
