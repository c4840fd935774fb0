import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { RE2JS } from "re2js";
import { compilePattern, patternProblem, rangeOf } from "../../../../base/patterns/linear-pattern.ts";
import { seedCount } from "../../../support/seed-count.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const RUNS = seedCount({ ci: 1000, all: 3000 }) * Number(process.env.FUZZ_TIMES ?? 1);
const ATOMS = [
  "a",
  "b",
  "k",
  "é",
  "错",
  "😀",
  ".",
  "[ab]",
  "[^a]",
  "\\d",
  "\\w",
  "\\S",
  "\\s",
  "\\n",
  "\\pL",
  "\\x{fffd}",
];
const ASSERTIONS = ["^", "$", "\\b", "\\B", "\\A", "\\z", ""];
const REPEATS = ["*", "+", "?", "*?", "+?", "??", "{2}", "{1,3}", "{0,2}?"];
const TEXT_PARTS = [
  ...["a", "a", "b", "A", "K", "\u212a", "1", " ", "\n", "é", "É", "错", "😀"].map((text) =>
    Buffer.from(text),
  ),
  ...["ff", "c3", "e994", "80", "eda080"].map((hex) => Buffer.from(hex, "hex")),
];

const { expression } = fc.letrec<{ expression: string }>((tie) => ({
  expression: fc.oneof(
    { maxDepth: 4, depthSize: "large" },
    fc.constantFrom(...ATOMS, ...ATOMS, ...ASSERTIONS),
    fc.array(tie("expression"), { minLength: 2, maxLength: 3 }).map((parts) => parts.join("")),
    fc.tuple(tie("expression"), tie("expression")).map(([a, b]) => `(?:${a}|${b})`),
    fc.tuple(tie("expression"), fc.constantFrom(...REPEATS)).map(([one, many]) => `(?:${one})${many}`),
    tie("expression").map((inner) => `(?P<>${inner})`),
    tie("expression").map((inner) => `(${inner})`),
  ),
}));
const pattern = fc.tuple(fc.constantFrom("", "", "(?i)", "(?m)", "(?s)", "(?U)"), expression).map((parts) => {
  let groups = 0;
  return parts.join("").replaceAll("(?P<>", () => `(?P<g${groups++}>`);
});
const text = fc.array(fc.constantFrom(...TEXT_PARTS), { maxLength: 12 });

/** What re2js finds, in the form of `find()`. */
function expectedBounds(source: string, bytes: Uint8Array, from: number): number[] | undefined {
  const matcher = RE2JS.compile(source).matcher(bytes);
  if (!matcher.find(from)) return undefined;
  return [0, ...compilePattern(source).names].flatMap((group) => [matcher.start(group), matcher.end(group)]);
}

/** Surrounds the text with bytes that a search must not see. */
function foundBounds(source: string, bytes: Uint8Array, from: number): number[] | undefined {
  const range = {
    bytes: Buffer.concat([Buffer.from("a"), bytes, Buffer.of(0xa9)]),
    start: 1,
    end: 1 + bytes.length,
  };
  const bounds = compilePattern(source).find(range, 1 + from);
  return bounds && Array.from(bounds, (index) => (index === -1 ? -1 : index - 1));
}

function stepsOf(source: string, line: string): number {
  let steps = 0;
  compilePattern(source).find(rangeOf(line), 0, { spend: (more) => (steps += more) });
  return steps;
}

function randomLetters(length: number): string {
  const random = seededRandom(length);
  return Array.from({ length }, () => (random.next() < 0.5 ? "a" : "b")).join("");
}

suite("Dfa", () => {
  test("finds the same matches and groups as re2js [slow]", async () => {
    await fc.assert(
      fc.property(
        pattern,
        fc.array(fc.tuple(text, text), { minLength: 4, maxLength: 4 }),
        (source, texts) => {
          fc.pre(patternProblem(source) === undefined);
          for (const [before, rest] of texts) {
            const bytes = Buffer.concat([...before, ...rest]);
            assert.equal(compilePattern(source).test(rangeOf(bytes)), RE2JS.compile(source).test(bytes));
            for (const from of [0, Buffer.concat(before).length])
              assert.deepEqual(foundBounds(source, bytes, from), expectedBounds(source, bytes, from));
          }
        },
      ),
      { numRuns: RUNS },
    );
  });

  test("agrees with re2js before, while and after its cache overflows [slow]", () => {
    const source = "(?P<head>[ab]*)a(?P<tail>[ab]{20})";
    for (const length of [30, 40_000, 31, 32, 500_000, 33]) {
      const bytes = Buffer.from(randomLetters(length));
      assert.deepEqual(foundBounds(source, bytes, 0), expectedBounds(source, bytes, 0));
    }
  });

  test("tells many non-ASCII characters apart", () => {
    const words = ["错误", "警告", "异常", "失败", "超时", "拒绝", "ошибка"];
    const source = `(?P<word>${words.join("|")})`;
    for (const line of [...words, "成功", ...words.map((word) => `请求${word}了`)])
      assert.deepEqual(
        foundBounds(source, Buffer.from(line), 0),
        expectedBounds(source, Buffer.from(line), 0),
      );
  });

  test("captures across a long trail", () => {
    const bytes = Buffer.from(`x${"ab ".repeat(5000)}end`);
    const source = "(?P<first>x)(?:(?P<word>\\w+) )*end";
    assert.deepEqual(foundBounds(source, bytes, 0), expectedBounds(source, bytes, 0));
  });

  test("spends steps in proportion to the line, also if the DFA gives up", () => {
    for (const [source, lineOf] of [
      ["^(a+)+$", (length: number) => `${"a".repeat(length)}!`],
      ["(?P<a>.*)=(?P<b>.*);(?P<c>.*)!", (length: number) => "=;".repeat(length / 2)],
      ["a[ab]{30}!", randomLetters],
    ] as const) {
      const short = stepsOf(source, lineOf(20_000));
      assert.ok(stepsOf(source, lineOf(200_000)) <= 11 * short, source);
    }
  });

  test("stays consistent if the meter abandons a search", () => {
    const source = "(?P<user>\\w+)@(?P<domain>[\\w.]+)";
    const bytes = Buffer.from("mail für ann@example.org");
    for (let allowed = 0; allowed < 30; allowed++) {
      let calls = 0;
      const meter = { spend: () => assert.ok(calls++ < allowed) };
      try {
        compilePattern(source).find(rangeOf(bytes), 0, meter);
      } catch {
        assert.equal(calls, allowed + 1);
      }
    }
    assert.deepEqual(foundBounds(source, bytes, 0), expectedBounds(source, bytes, 0));
  });
});

test("LinearPattern.partialMatch() tells how far a pattern got", () => {
  const access = compilePattern("^(?P<method>[A-Z]+) (?P<uri>\\S+) (?P<status>\\d{3})$");
  assert.deepEqual(access.partialMatch("GET /é abc"), { characters: 7, group: "uri" });
  assert.deepEqual(access.partialMatch("GET /a 20x"), { characters: 9, group: "status" });
  assert.deepEqual(access.partialMatch("get"), { characters: 0, group: undefined });
});
