import { suite, test } from "node:test";
import type { Scenario } from "./scenario.ts";
import { ackAll, append, assertHolds, copytruncate, poll, rotate, shipped, stop } from "./scenario-test.ts";

const LAYOUTS: readonly Omit<Scenario, "ops">[] = [
  { glob: "**/*.log", naming: "subfolder", excludePaths: ["/**/old/"] },
  { glob: "**/*.log*", naming: "subfolder", excludePaths: ["/**/old/"] },
  { glob: "*.log", naming: "infix", excludePaths: ["/**/*.[0-9].log"] },
];

suite("a log is followed to rotated names that its entry excludes", () => {
  for (const layout of LAYOUTS)
    for (const rotation of [rotate, copytruncate])
      test(`${rotation.op} with ${layout.glob} and the naming ${layout.naming}`, () => {
        const day = [append, rotation];
        const ops = [...shipped, ...day, append, poll, ackAll, poll, stop, ...day, ...day, append];
        return assertHolds({ ...layout, barriers: "periodic", ops }, { isLossless: true });
      });
});
