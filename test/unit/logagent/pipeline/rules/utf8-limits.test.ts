import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, type ShippedRecord, ship, smallEntry, utf8, values } from "./pipeline-fixture.ts";

type Character = readonly [text: string, bytes: Buffer];

const utf16le = (text: string): Character => [text, Buffer.from(text, "utf16le")];
const utf16be = (text: string): Character => [text, Buffer.from(text, "utf16le").swap16()];
const hex = (text: string, bytes: string): Character => [text, Buffer.from(bytes, "hex")];

/** Characters of each encoded length, both in the file and in UTF-8. */
const ALPHABETS: Readonly<Record<string, readonly Character[]>> = {
  latin1: [hex("a", "61"), hex("é", "e9"), hex("€", "80")],
  gbk: [hex("a", "61"), hex("А", "a7a1"), hex("汉", "baba")],
  gb18030: [
    hex("a", "61"),
    hex("汉", "baba"),
    hex("ê", "a8ba"),
    hex("\u0080", "81308130"),
    hex("😀", "9439fc36"),
  ],
  shift_jis: [hex("a", "61"), hex("ｱ", "b1"), hex("А", "8440"), hex("漢", "8abf")],
  "euc-jp": [hex("a", "61"), hex("ｱ", "8eb1"), hex("漢", "b4c1"), hex("˘", "8fa2af")],
  "utf-16le": ["a", "é", "漢", "😀"].map(utf16le),
  "utf-16be": ["a", "é", "漢", "😀"].map(utf16be),
};

const bytesIn = (text: string): number => Buffer.byteLength(text);
const isLast = ({ part }: ShippedRecord): boolean => part === undefined || part.includes("/");

suite("LinePipeline limits with other encodings than UTF-8", () => {
  test("ships an ASCII line of maxLineBytes whole in any encoding", () => {
    const line = "x".repeat(1024);
    for (const encoding of ["latin1", "gbk", "utf-16le"]) {
      const file = Buffer.from(`${line}\n${line}x\n`, encoding === "utf-16le" ? "utf16le" : "latin1");
      const cut = ship(entryOf({ encoding, maxLineBytes: 1024 }), file);
      assert.deepEqual(values(cut), [line, line, "x"]);
      assert.equal(cut.cuts, 1);
      const truncated = ship(entryOf({ encoding, maxLineBytes: 1024, longLines: "truncate" }), file);
      assert.deepEqual(values(truncated), [line, `${line.slice(0, 1024 - 11)}[truncated]`]);
    }
  });

  test("groups lines up to maxBytes of UTF-8", () => {
    const group = `S\n${" 345678\n".repeat(4)}`;
    const entry = smallEntry({ encoding: "utf-16le", multiline: { start: "^S" } }, { maxBytes: 33 });
    const whole = ship(entry, Buffer.from(group, "utf16le"), { flush: FINAL_FLUSH });
    assert.deepEqual(values(whole), [group.trimEnd()]);
    const longer = ship(entry, Buffer.from(`${group} 9\n`, "utf16le"), { flush: FINAL_FLUSH });
    assert.deepEqual(values(longer), [group.trimEnd(), " 9"]);
    assert.deepEqual(
      longer.records.map(({ offset, part }) => [offset, part]),
      [
        [0, "1"],
        [group.length * 2, "2/2"],
      ],
    );
  });

  test("splits a line only where the next character would not fit, and the same way after a restart [slow]", async () => {
    for (const [encoding, alphabet] of Object.entries(ALPHABETS)) {
      const line = fc.array(fc.constantFrom(...alphabet), { minLength: 1, maxLength: 80 });
      const property = fc.property(line, fc.integer({ min: 4, max: 40 }), fc.nat(), (line, max, nth) => {
        const rules = smallEntry({ encoding }, { maxLineBytes: max });
        const file = Buffer.concat(line.map(([, bytes]) => bytes));
        const { records } = ship(rules, file, { flush: FINAL_FLUSH });
        const texts = records.map(({ value }) => utf8(value));
        assert.equal(texts.join(""), line.map(([text]) => text).join(""));
        records.forEach((record, i) => {
          const text = texts[i] as string;
          const next = [...(texts[i + 1] ?? "")][0] ?? "";
          assert.ok(bytesIn(text) <= max);
          assert.ok(isLast(record) || bytesIn(text + next) > max);
        });
        const from = records[nth % records.length]?.offset ?? 0;
        const again = ship(rules, file, { from, flush: FINAL_FLUSH });
        assert.deepEqual(values(again), texts.slice(nth % records.length));
      });
      await fc.assert(property, { numRuns: 300 });
    }
  });
});
