import assert from "node:assert/strict";
import { test } from "node:test";
import { Span } from "../../../../../logagent/pipeline/parse/span.ts";
import { compileDetectors, detect } from "../../../../../logagent/pipeline/redact/detectors.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const CARD = "4111111111111111";
const [cardDigits = assert.fail()] = compileDetectors(
  { redact: [{ preset: "card-number", replacement: "***" }] },
  undefined,
);

test("the card detector stops building DFA states on a log of long random numbers", () => {
  const random = seededRandom(1);
  const stepsOfLine = () => {
    const digits = Array.from({ length: 18 }, () => Math.floor(random.next() * 10)).join("");
    let steps = 0;
    detect(cardDigits, new Span(Buffer.from(`blk_2${digits} served`)), {
      spend: (more) => {
        steps += more;
      },
    });
    return steps;
  };
  const afterWarmUp = Array.from({ length: 400 }, stepsOfLine).slice(200);
  assert.equal(new Set(afterWarmUp).size, 1);
});

test("the card detector finds a card at each boundary, and none inside a longer number", () => {
  for (const [line, starts] of [
    [`${CARD},${CARD}`, [0, 17]],
    [`é${CARD}`, [2]],
    [`%09${CARD}`, [3]],
    [`10${CARD}`, []],
    [`${"2".repeat(19)}${CARD} ${CARD}`, [36]],
  ] as const) {
    const found = detect(cardDigits, new Span(Buffer.from(line)), { spend: () => undefined });
    assert.deepEqual(
      found.map(({ start }) => start),
      starts,
      line,
    );
  }
});
