import assert from "node:assert/strict";
import { test } from "node:test";
import { prettyLine } from "../../../../base/log/pretty-print.ts";
import { printable, printableLines } from "../../../../base/text/printable.ts";

const C1 = Array.from({ length: 32 }, (_, index) => String.fromCharCode(0x80 + index));
const BIDI = [..."\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"];
const INVISIBLE = [..."\u00ad\u200b\u2060\ufeff\u{e0041}"];

test("printable() escapes controls, bidi overrides and invisible characters reversibly", () => {
  for (const character of [..."\0\t\n\r\x1b\x7f\u2028", ...C1, ...BIDI, ...INVISIBLE]) {
    assert.match(printable(character), /^(?:\\u[0-9a-f]{4})+$/);
    assert.equal(JSON.parse(`"${printable(character)}"`), character);
  }
  assert.equal(printable("größe 日本語 שלום 🙂.log"), "größe 日本語 שלום 🙂.log");
});

test("printableLines() keeps only line feeds and tabs", () => {
  assert.equal(printableLines("a\tb\r\n\x9bc\n"), "a\tb\\u000d\n\\u009bc\n");
});

test("prettyLine() escapes line feeds and bidi overrides", () => {
  const entry = { level: 30, time: "2026-01-01T00:00:00Z", msg: "a\nb", path: "\u202egol.a" };
  assert.match(prettyLine(JSON.stringify(entry), { hasColors: false }), / a\\u000ab path="\\u202egol.a"\n$/);
});
