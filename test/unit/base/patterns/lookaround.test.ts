import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { compilePattern, patternProblem, rangeOf } from "../../../../base/patterns/linear-pattern.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const RUNS = 1500 * Number(process.env.FUZZ_TIMES ?? 1);
const LIMITS = { characters: 4096, steps: 5000, allowsExtensions: true };
const ATOMS = ["a", "b", "1", "é", "😀", "\\.", ".", "[ab]", "[^a]", "\\d", "\\w", "\\n", "[(]"];
const ANCHORS = ["^", "$", "\\b", "\\B"];
const OPENINGS = ["(?=", "(?!", "(?<=", "(?<!"];
const CHARACTERS = ["a", "a", "b", "A", "1", "1", ".", " ", "(", "\n", "é", "😀"];
/** Each of these letters gets a column of the DFA's table, which has only a few to spare. */
const RARE_LETTERS = [..."бвгджзклмнпрст"];

const atom = fc.constantFrom(...ATOMS);
const lookaround = fc
  .tuple(
    fc.constantFrom(...OPENINGS),
    fc.array(
      fc
        .array(fc.oneof(atom, atom, fc.constantFrom(...ANCHORS, "a?", "(b)", "\\d{1,2}")), { maxLength: 3 })
        .map((parts) => parts.join("")),
      { minLength: 1, maxLength: 2 },
    ),
  )
  .map(([opening, alternatives]) => `${opening}${alternatives.join("|")})`);
// JavaScript and RE2 disagree about loops that are empty or have groups, so a loop here consumes and doesn't capture.
const loop = fc
  .tuple(
    fc.option(lookaround, { nil: "" }),
    atom,
    fc.option(lookaround, { nil: "" }),
    fc.constantFrom("*", "+", "?", "*?", "+?", "{2}"),
  )
  .map(([before, one, after, many]) => `(?:${before}${one}${after})${many}`);
const { expression } = fc.letrec<{ expression: string }>((tie) => ({
  expression: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(atom, loop, loop, lookaround, lookaround, fc.constantFrom(...ANCHORS)),
    fc.array(tie("expression"), { minLength: 2, maxLength: 3 }).map((parts) => parts.join("")),
    fc.tuple(tie("expression"), tie("expression")).map(([a, b]) => `(${a}|${b})`),
    tie("expression").map((inner) => `(?<>${inner})`),
  ),
}));
const pattern = expression.map((source) => {
  let groups = 0;
  return source.replaceAll("(?<>", () => `(?<g${groups++}>`);
});
const text = fc.array(fc.constantFrom(...CHARACTERS), { maxLength: 8 }).map((parts) => parts.join(""));
const searches = fc.array(fc.tuple(text, text), { minLength: 6, maxLength: 6 });

/** What `RegExp` finds after `before`, in the form of `find()`. */
function expectedBounds(source: string, flags: string, before: string, rest: string): number[] | undefined {
  const line = before + rest;
  // V8 also tries an empty match inside a surrogate pair, so this sets each start itself.
  const oracle = new RegExp(source, `${flags}duy`);
  for (let skipped = 0; skipped <= [...rest].length; skipped++) {
    oracle.lastIndex = before.length + [...rest].slice(0, skipped).join("").length;
    const indices = oracle.exec(line)?.indices;
    if (indices === undefined) continue;
    return [indices[0], ...Object.values(indices.groups ?? {})].flatMap(
      (range) => range?.map((index) => Buffer.byteLength(line.slice(0, index))) ?? [-1, -1],
    );
  }
  return undefined;
}

/** Surrounds the text with bytes that an assertion must not see. */
function foundBounds(source: string, before: string, rest: string): number[] | undefined {
  const bytes = Buffer.from(`1${before}${rest}1`);
  const range = { bytes, start: 1, end: bytes.length - 1 };
  const bounds = compilePattern(source, LIMITS).find(range, 1 + Buffer.byteLength(before));
  return bounds && Array.from(bounds, (index) => (index === -1 ? -1 : index - 1));
}

function matched(source: string, line: string | Buffer): string | undefined {
  const [start, end] = compilePattern(source, LIMITS).find(rangeOf(line)) ?? [];
  return start === undefined ? undefined : Buffer.from(line).toString("utf8", start, end);
}

function randomLetters(length: number): string {
  const random = seededRandom(length);
  return Array.from({ length }, () => (random.next() < 0.5 ? "a" : "b")).join("");
}

suite("LinearPattern.find() with lookaround", () => {
  test("finds the same matches and groups as RegExp [slow]", async () => {
    await fc.assert(
      fc.property(pattern, fc.constantFrom("", "i", "m", "s"), searches, (body, flags, lines) => {
        const source = `${flags && `(?${flags})`}${body}`;
        for (const [before, rest] of lines) {
          assert.deepEqual(foundBounds(source, before, rest), expectedBounds(body, flags, before, rest));
          assert.equal(
            compilePattern(source, LIMITS).test(rangeOf(rest)),
            expectedBounds(body, flags, "", rest) !== undefined,
          );
        }
      }),
      { numRuns: RUNS },
    );
  });

  test("finds the same as RegExp when the DFA gives up [slow]", async () => {
    let fresh = 0;
    await fc.assert(
      fc.property(pattern, text, text, (body, before, rest) => {
        // A new DFA runs out of columns on the rare letters, before the body has matched.
        const source = `${RARE_LETTERS.join("")}(?<!${fresh++})(?:.|\\n)*?(?:${body})`;
        const line = RARE_LETTERS.join("") + rest;
        assert.deepEqual(foundBounds(source, before, line), expectedBounds(source, "", before, line));
      }),
      { numRuns: RUNS },
    );
  });

  test("agrees with RegExp before, while and after the DFA's cache overflows", () => {
    const source = "(?<head>[ab]*)(?<!bb)a(?<tail>[ab]{20})(?!ab)";
    for (const length of [30, 20_000, 31, 32]) {
      const line = randomLetters(length);
      assert.deepEqual(foundBounds(source, "", line), expectedBounds(source, "", "", line));
    }
  });

  test("spends steps in proportion to the line, also if the DFA gives up", () => {
    for (const [source, lineOf] of [
      ["^(?:(?<!b)a+(?!ab))+$", (length: number) => `${"a".repeat(length)}!`],
      ["(?<!bb)a[ab]{30}!", randomLetters],
    ] as const) {
      const [short = 0, long = 0] = [3000, 30_000].map((length) => {
        let steps = 0;
        compilePattern(source, LIMITS).find(rangeOf(lineOf(length)), 0, { spend: (more) => (steps += more) });
        return steps;
      });
      assert.ok(long <= 11 * short, source);
    }
  });

  test("takes an invalid byte for one character", () => {
    const line = Buffer.concat([Buffer.from("é"), Buffer.of(0xa9), Buffer.from("x")]);
    assert.equal(matched("(?<=é.)x", line), "x");
    assert.equal(matched("(?<=é)x", line), undefined);
    assert.equal(matched("é(?=.x)", line), "é");
  });

  test("lets \\b know all alphabets after (?u)", () => {
    assert.equal(matched("\\b\\d+\\b", "错误404 5"), "404");
    assert.equal(matched("(?u)\\b\\d+\\b", "错误404 5"), "5");
    assert.deepEqual(foundBounds("(?u)\\b\\d", "é", "1 2"), [4, 5]);
  });
});

for (const [source, problem] of [
  ["a(?!b+)", /^unsupported lookahead at character 2: .*without \* or \+/],
  ["a(?<=(?:\\b)*)", /^unsupported lookbehind at character 2: /],
  ["(?=(?:a|bc){20})", /^unsupported lookahead at character 1: /],
  ["(?=(?<name>a))", /contains a field or another assertion/],
  ["(?=a(?!b))", /contains a field or another assertion/],
  ["(?u)(?<!a)(?=b)[z-a]", /^invalid character class range at character 17$/],
  ["a(?!b", /^missing closing \) for the \( at character 2$/],
] as const) {
  test(`patternProblem() reports the error in ${source}`, () => {
    assert.match(patternProblem(source, LIMITS) ?? "", problem);
  });
}

test("patternProblem() rejects lookaround unless the limits allow it, also after it was compiled", () => {
  assert.equal(patternProblem("a(?!b)", LIMITS), undefined);
  assert.match(patternProblem("a(?!b)", { ...LIMITS, allowsExtensions: false }) ?? "", /unsupported/);
});

test("LinearPattern.partialMatch() stops at an assertion that fails", () => {
  const compiled = compilePattern("^(?<a>é+) (?!no)(?<b>\\w+)!", LIMITS);
  assert.deepEqual(compiled.partialMatch("éé not"), { characters: 3, group: "a" });
  assert.deepEqual(compiled.partialMatch("éé new"), { characters: 6, group: "b" });
});
