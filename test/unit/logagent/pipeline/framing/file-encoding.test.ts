import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  encodingOfFile,
  HEAD_BYTES,
  otherEncoding,
} from "../../../../../logagent/pipeline/framing/file-encoding.ts";

const TEXT = "2030-01-02 03:04:05 ann é 漢字 😀 logged in, and out again\n";
const utf16le = (text: string) => Buffer.from(text, "utf16le");
const utf16be = (text: string) => Buffer.from(text, "utf16le").swap16();
const utf32le = (text: string) =>
  Buffer.from(Uint32Array.from([...text].map((one) => one.codePointAt(0) as number)).buffer);
const headOf = (bytes: Buffer) => bytes.subarray(0, HEAD_BYTES);

suite("encodingOfFile()", () => {
  test("follows a byte order mark, unless the entry specifies a byte order", () => {
    const marked = { "utf-8": "efbbbf61", "utf-16le": "fffe6100", "utf-16be": "feff0061" };
    for (const [encoding, hex] of Object.entries(marked)) {
      const head = Buffer.from(hex, "hex");
      for (const named of ["utf-8", "utf-16", "windows-1252", "gbk"])
        assert.equal(encodingOfFile(named, head), encoding);
      for (const named of ["utf-16le", "utf-16be"]) assert.equal(encodingOfFile(named, head), named);
    }
  });

  test("uses the entry's encoding without a mark, defaulting to little-endian for UTF-16", () => {
    for (const head of [Buffer.alloc(0), Buffer.from([0xef, 0xbb]), Buffer.from("abc")]) {
      assert.equal(encodingOfFile("gbk", head), "gbk");
      assert.equal(encodingOfFile("utf-16", head), "utf-16le");
    }
  });
});

suite("otherEncoding()", () => {
  test("detects text that is clearly in another encoding, with or without a mark", () => {
    for (const mark of ["", "\ufeff"]) {
      const text = mark + TEXT;
      for (const [encoding, bytes] of [
        ["utf-16le", utf16le(text)],
        ["utf-16be", utf16be(text)],
        ["utf-32", utf32le(text)],
        ["utf-32", utf32le(text).swap32()],
      ] as const) {
        for (const readIn of ["utf-8", "gbk"]) assert.equal(otherEncoding(readIn, headOf(bytes)), encoding);
      }
      assert.equal(otherEncoding("utf-16le", headOf(utf16be(text))), "utf-16be");
      assert.equal(otherEncoding("utf-16be", headOf(Buffer.from(text))), "utf-8");
    }
  });

  test("returns undefined if the configured encoding is plausible", () => {
    for (const bytes of [
      Buffer.from(TEXT),
      Buffer.alloc(HEAD_BYTES),
      Buffer.from("a\0b\0"),
      Buffer.from("caf\xe9 fran\xe7ais au lait", "latin1"),
    ]) {
      for (const readIn of ["utf-8", "windows-1252"])
        assert.equal(otherEncoding(readIn, headOf(bytes)), undefined);
    }
    for (const text of [TEXT, "漢字仮名交じり文のログです。", "a"]) {
      assert.equal(otherEncoding("utf-16le", headOf(utf16le(text))), undefined);
      assert.equal(otherEncoding("utf-16be", headOf(utf16be(text))), undefined);
    }
  });
});
