import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { decodeText } from "../../../../conf/schema/decode-text.ts";

const textOf = (bytes: Uint8Array): string => {
  const decoded = decodeText(bytes);
  return "text" in decoded ? decoded.text : assert.fail(decoded.problem);
};
const problemOf = (bytes: Uint8Array): string => {
  const decoded = decodeText(bytes);
  return "problem" in decoded ? decoded.problem : assert.fail(JSON.stringify(decoded.text));
};

suite("decodeText()", () => {
  const text = "ip: müller\nhttp: off # \ufffd\n";
  const bigEndian = (utf16: string) => Buffer.from(utf16, "utf16le").swap16();
  for (const [what, bytes] of [
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a byte order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16LE with a byte order mark", Buffer.from(`\ufeff${text}`, "utf16le")],
    ["UTF-16BE with a byte order mark", bigEndian(`\ufeff${text}`)],
    ["UTF-16LE without one", Buffer.from(text, "utf16le")],
    ["UTF-16BE without one", bigEndian(text)],
    ["line ends of an old Mac", Buffer.from(text.replaceAll("\n", "\r"))],
  ] as const) {
    test(`reads ${what}`, () => assert.equal(textOf(bytes), text));
  }

  test("keeps CRLF, and drops a trailing Ctrl-Z and trailing NULs", () => {
    assert.equal(textOf(Buffer.from("a\r\nb\r\n")), "a\r\nb\r\n");
    assert.equal(textOf(Buffer.from("a\r\n\x1a")), "a");
    assert.equal(textOf(Buffer.from("a\n\0\0\0")), "a");
    assert.equal(textOf(new Uint8Array()), "");
  });

  test("reports the line and column of invalid UTF-8", () => {
    const latin1 = Buffer.concat([
      Buffer.from("# \ufffd ü\r\nip: m"),
      Buffer.from([0xfc]),
      Buffer.from("ller"),
    ]);
    assert.equal(
      problemOf(latin1),
      'line 2, column 6: the byte 0xFC is not UTF-8 ("ü" in Windows-1252): save it as UTF-8',
    );
  });

  test("rejects a file of NULs, a truncated character, and UTF-32", () => {
    assert.match(problemOf(new Uint8Array(4096)), /^it contains only NUL bytes/);
    assert.match(problemOf(Buffer.from("\ufeffabc", "utf16le").subarray(0, 7)), /^it is not valid UTF-16LE/);
    assert.match(problemOf(Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0])), /^it is encoded in UTF-32/);
  });

  test("ends a comment at a lone CR, so the options after it apply", () => {
    const file = { path: "agent.yaml", text: textOf(Buffer.from("# the agent\rip: web1\r")) };
    assert.equal(parseAgentConfig(file, {}).config.ip, "web1");
  });
});
