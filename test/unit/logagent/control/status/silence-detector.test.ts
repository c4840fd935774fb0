import assert from "node:assert/strict";
import { test } from "node:test";
import { SilenceDetector } from "../../../../../logagent/control/status/silence-detector.ts";

/** Times are in seconds from the start. */
interface Scenario {
  readonly ships: (second: number) => boolean;
  readonly changes: readonly number[];
}

/** Samples every 5 s for three hours. Returns the seconds at which the flag is raised or cleared. */
function transitionsOf({ ships, changes }: Scenario): number[] {
  const detector = new SilenceDetector();
  const transitions: number[] = [];
  let linesAcked = 0;
  for (let second = 0; second <= 10_800; second += 5) {
    if (ships(second)) linesAcked += 1;
    const digest = String(changes.filter((at) => at <= second).length);
    if (detector.sample({ linesAcked, digest, atMs: second * 1_000 }).length !== transitions.length % 2)
      transitions.push(second);
  }
  return transitions;
}

const CASES: readonly (readonly [string, Scenario, readonly number[]])[] = [
  ["a change that ends all lines", { ships: (at) => at < 600, changes: [600] }, [630, 4_205]],
  ["old tasks that drain", { ships: (at) => at <= 610, changes: [600] }, [640, 4_215]],
  ["a change that is rolled back", { ships: (at) => at < 600 || at > 700, changes: [600, 700] }, [630, 700]],
  [
    "the same bad change twice",
    { ships: (at) => at < 600 || (at > 700 && at < 800) || at > 900, changes: [600, 700, 800, 900] },
    [630, 700, 830, 900],
  ],
  ["a harmless change", { ships: () => true, changes: [600] }, []],
  ["a program that stops long after the change", { ships: (at) => at < 700, changes: [600] }, []],
  ["a program that stopped long before it", { ships: (at) => at < 500, changes: [600] }, []],
  ["a job that logs every five minutes", { ships: (at) => at % 300 < 20, changes: [20, 320, 1_520] }, []],
  [
    "that job, with a bad change",
    { ships: (at) => at < 1_600 && at % 300 < 20, changes: [1_600] },
    [2_440, 5_205],
  ],
  ["a host that never shipped", { ships: () => false, changes: [10, 600] }, []],
];

for (const [name, scenario, expected] of CASES)
  test(`SilenceDetector.sample() with ${name}`, () => assert.deepEqual(transitionsOf(scenario), expected));
