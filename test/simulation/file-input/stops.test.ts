import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { CatchUp } from "../../../logagent/inputs/file/reader/catch-up.ts";
import { seedCount } from "../../support/seed-count.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import { scenarioOf } from "./plan.ts";
import type { Scenario } from "./scenario.ts";
import {
  append,
  assertHolds,
  copytruncate,
  failReads,
  poll,
  rotate,
  shipped,
  stop,
} from "./scenario-test.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 10, all: 30 });
const halfLine = { op: "append", part: 0.5 } as const;
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "a file that no scan has seen": { flushIntervalMs: 1_000, ops: [...shipped, { ...append, log: "b.log" }] },
  "an unfinished line": { ops: [...shipped, halfLine] },
  "unfinished lines in more files than descriptors": {
    openFilesMax: 1,
    ops: [halfLine, { ...halfLine, log: "b.log" }],
  },
  "a stack trace": { format: "multiline", ops: [{ op: "append", lines: 9 }] },
  "a copytruncate that no poll has seen": { ops: [...shipped, append, copytruncate, append] },
  "an archive": { ops: [...shipped, stop, append, rotate, { op: "compress" }, append] },
  "an unreadable file": { ops: [...shipped, append, failReads] },
  "a file whose reads failed before the stop": {
    format: "multiline",
    ops: [append, poll, failReads, rotate, append, failReads],
  },
  "brokers that are down": { ops: [...shipped, { op: "brokers down" }, append, { op: "delete" }] },
};

for (const [index, ending] of (["restart", "final", "once"] as const).entries())
  suite(`a stop of the kind "${ending}"`, () => {
    for (const [name, scenario] of Object.entries(SCENARIOS))
      test(`catches up with ${name}`, () => assertHolds({ ...scenario, ending }));

    for (const delivery of ["at-least-once", "exactly-once"] as const)
      test(`keeps the invariants for ${SEEDS} seeds, ${delivery}`, async () => {
        for (let seed = index + 3; seed < 3 * (SEEDS + 1); seed += 3) {
          const outcome = await simulate({ ...scenarioOf(seed, delivery), ending });
          if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
        }
      });
  });

test("the oracle finds a final stop that calls an unfinished line shipped", async ({ mock }) => {
  mock.method(CatchUp.prototype, "check", () => ({ bytes: 0, isPending: false, errors: [] }));
  const { violation } = await simulate({ ending: "final", ops: [...shipped, halfLine] });
  assert.equal(invariantOf(violation), "a file that can be found is shipped");
});
