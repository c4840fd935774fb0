import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import {
  compilePattern,
  PATTERN_CHARACTERS_MAX,
  PATTERN_STEPS_MAX,
  patternProblem,
  rangeOf,
} from "../../../../base/patterns/linear-pattern.ts";

const matchesOf = (text: string, bytes: Uint8Array, max = 100): [number, number][] => {
  const found: [number, number][] = [];
  for (let at = 0; at <= bytes.length && found.length < max;) {
    const [from, to] = compilePattern(text).find(rangeOf(bytes), at) ?? [];
    if (from === undefined || to === undefined) break;
    found.push([from, to]);
    at = from < to ? to : to + 1;
  }
  return found;
};

suite("compilePattern()", () => {
  for (const [pattern, problem] of [
    ["(", "missing closing ) for the ( at character 1"],
    ["a(b", "missing closing ) for the ( at character 2"],
    ["[a", "missing closing ] for the [ at character 1"],
    ["([(]\\(x(a)", "missing closing ) for the ( at character 1"],
    ["(a)([[:digit:])](b", "missing closing ) for the ( at character 17"],
    ["😀[b-a]", "invalid character class range at character 3"],
    ["(a)b)", "unexpected ) at character 5"],
    ["a{2}b{2,1}", "invalid repeat count at character 6"],
    ["a**", "invalid nested repetition operator at character 2"],
    ["ab(?!c)", "invalid or unsupported Perl syntax at character 3"],
    ["(a)\\1", "invalid escape sequence at character 4"],
    ["x\\", "trailing backslash at end of expression at character 2"],
    ["(?P<n>a)(?P<n>b)", "duplicate capture group name at character 13"],
  ] as const) {
    test(`reports the error in ${pattern} and its position`, () => {
      assert.equal(patternProblem(pattern), problem);
      assert.throws(() => compilePattern(pattern), {
        code: "EBADPATTERN",
        message: `Cannot compile pattern: ${problem}`,
      });
    });
  }

  test("quotes the text at the error position in a long pattern", () => {
    const words = Array.from({ length: 30 }, (_, n) => `word${n}`).join("|");
    assert.equal(
      patternProblem(`${words}|[z-b]{2} and more of it`),
      "invalid character class range at character 202: z-b]{2} and more of …",
    );
    assert.equal(patternProblem(`${words}|(abc`), "missing closing ) for the ( at character 201: (abc");
  });

  const words = "(error|warning|refused)[a-z ]+".repeat(30);
  for (const [invalid, problem] of [
    ["(?<!x)", /^unsupported lookbehind at character 901: /],
    ["a**|b**", /^invalid nested repetition operator at character 902: /],
    [")", /^unexpected \) at character 901: /],
  ] as const) {
    test(`locates ${invalid} in a long pattern with few compilations, and caches the result`, (context) => {
      const engine = context.mock.method(RE2JS, "compile");
      const found = patternProblem(words + invalid);
      assert.match(found ?? "", problem);
      assert.ok(engine.mock.callCount() < 20, `${engine.mock.callCount()} patterns compiled`);
      engine.mock.resetCalls();
      assert.equal(patternProblem(words + invalid), found);
      assert.equal(engine.mock.callCount(), 0);
    });
  }

  test("rejects patterns that are too long or compile to too many steps", () => {
    const long = "a".repeat(PATTERN_CHARACTERS_MAX + 1);
    assert.equal(patternProblem(long), "it has 1025 characters, expected 1024 or less");
    assert.match(patternProblem("[ab]{0,900}") ?? "", /^it compiles to \d+ steps, expected 500 or less$/);
    assert.equal(patternProblem("a".repeat(PATTERN_STEPS_MAX - 10)), undefined);
  });

  test("caches the last few hundred compiled patterns", () => {
    const first = compilePattern("the first");
    assert.equal(compilePattern("the first"), first);
    for (let i = 0; i < 300; i++) compilePattern(`another ${i}`);
    assert.notEqual(compilePattern("the first"), first);
  });
});

suite("LinearPattern", () => {
  test("test() matches raw bytes, including invalid UTF-8", () => {
    const bytes = rangeOf(Buffer.from([0x61, 0xff, 0xc3, 0xa9, 0x00, 0x62]));
    assert.ok(compilePattern("é").test(bytes));
    assert.ok(compilePattern("^a.é\\x00b$").test(bytes));
    assert.ok(!compilePattern("ÿ").test(bytes));
    assert.ok(compilePattern("x").test(rangeOf(Buffer.from("axb").subarray(1, 2))));
    assert.ok(!compilePattern("a|b").test({ bytes: Buffer.from("axb"), start: 1, end: 2 }));
  });

  test("find() reports byte ranges", () => {
    assert.deepEqual(matchesOf("[^a]", Buffer.from([0x61, 0xff, 0x62, 0xc3, 0xa9])), [
      [1, 2],
      [2, 3],
      [3, 5],
    ]);
    assert.deepEqual(matchesOf("x*", Buffer.from("axb")), [
      [0, 0],
      [1, 2],
      [2, 2],
      [3, 3],
    ]);
    assert.deepEqual(matchesOf("a", Buffer.from("aaaa"), 2), [
      [0, 1],
      [1, 2],
    ]);
  });

  test("agrees with RegExp on the syntax that both support [slow]", async () => {
    const atom = fc.constantFrom(
      "a",
      "b",
      ".",
      "[ab]",
      "[^a]",
      "\\d",
      "(a|b)",
      "(ab)",
      "\\s",
      "^",
      "$",
      "\\b",
    );
    const times = fc.constantFrom("", "", "*", "+", "?", "{1,3}", "*?");
    const pattern = fc
      .array(fc.tuple(atom, times), { minLength: 1, maxLength: 5 })
      .map((parts) =>
        parts.map(([one, many]) => (["^", "$", "\\b"].includes(one) ? one : one + many)).join(""),
      );
    const text = fc.string({ unit: fc.constantFrom("a", "b", "c", "1", " "), maxLength: 12 });
    await fc.assert(
      fc.property(pattern, text, (source, line) => {
        const expected = [...line.matchAll(new RegExp(source, "g"))].filter(([found]) => found !== "");
        const found = matchesOf(source, Buffer.from(line)).filter(([from, to]) => from < to);
        assert.equal(compilePattern(source).test(rangeOf(line)), new RegExp(source).test(line));
        // The two engines resume at different positions after an empty match.
        if (new RegExp(`^(?:${source})$`).test("")) return;
        assert.deepEqual(
          found.map(([from, to]) => line.slice(from, to)),
          expected.map(([match]) => match),
        );
      }),
      { numRuns: 2000 },
    );
  });
});
