import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeOf } from "../../../../base/patterns/linear-pattern.ts";
import { PatternSet } from "../../../../base/patterns/pattern-set.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const random = seededRandom(1);

test("PatternSet reports every pattern that matches, also if matches overlap or end together", () => {
  const texts = Array.from({ length: 500 }, (_, index) => randomText("abcé ", index % 9));
  assertAgreesWithRegExp(["ab", "abc", "b", "a.*c", "(c|é){2}", "x?", "^b", "c$"], texts);
});

test("PatternSet stays exact if the joint DFA runs out of states or of columns", () => {
  assertAgreesWithRegExp(
    ["a[ab]{16}!", "b!", "c"],
    [`${randomText("ab", 20_000)}c`, "b!", `${"a".repeat(17)}!`],
  );
  assertAgreesWithRegExp([..."абвгдежз"], ["абвгдеж", "з"]);
});

test("PatternSet reads a text once, however many patterns match", () => {
  const set = setOf(["one", "two", "three"]);
  const text = rangeOf("three, two, one");
  set.matchingBits(text, { spend: () => undefined });
  const spent: number[] = [];
  assert.equal(set.matchingBits(text, { spend: (steps) => spent.push(steps) }), 0b111);
  assert.deepEqual(spent, [text.end]);
});

function assertAgreesWithRegExp(sources: readonly string[], texts: readonly string[]): void {
  const set = setOf(sources);
  for (const text of texts) {
    const expected = sources.reduce(
      (bits, source, index) => (new RegExp(source).test(text) ? bits | (1 << index) : bits),
      0,
    );
    assert.equal(set.matchingBits(rangeOf(text), { spend: () => undefined }), expected, text.slice(-40));
  }
}

function setOf(sources: readonly string[]): PatternSet {
  return new PatternSet(sources.map((source, index) => ({ source, bit: 1 << index })));
}

function randomText(alphabet: string, length: number): string {
  return Array.from({ length }, () => alphabet[Math.floor(random.next() * alphabet.length)]).join("");
}
