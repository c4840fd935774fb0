import assert from "node:assert/strict";
import { test } from "node:test";
import { ScanPlanner } from "../../../logagent/inputs/file/scan/planner.ts";
import { seedCount } from "../../support/seed-count.ts";
import { ordinaryScenarioOf, scenarioOf } from "./plan.ts";
import { isFileOperation, type Operation, type Scenario } from "./scenario.ts";
import { report, shrink } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SEEDS = seedCount({ ci: 20, all: 100 });
const OPS_PER_FOLDER = 5;

/** Spreads the file operations over a series of new directories, as on a node with short-lived pods. */
function withChurn(scenario: Scenario): Scenario {
  const ops = scenario.ops.flatMap((op, index): Operation[] => {
    const log = `pod-${Math.floor(index / OPS_PER_FOLDER)}/a.log`;
    const start: Operation[] = index % OPS_PER_FOLDER === 0 ? [{ op: "append", log }, { op: "poll" }] : [];
    return [...start, isFileOperation(op) ? ({ ...op, log } as Operation) : op];
  });
  return { ...scenario, glob: "**/*.log", ops };
}

for (const delivery of ["at-least-once", "exactly-once"] as const)
  test(`partial scans keep the invariants for ${SEEDS} seeds, ${delivery}`, async (context) => {
    const { mock } = context.mock.method(ScanPlanner.prototype, "planWithin");
    for (let seed = 1; seed <= SEEDS; seed += 1) {
      const ordinary = ordinaryScenarioOf(seed, delivery);
      const scenario = ordinary.glob?.startsWith("*") ? withChurn(ordinary) : scenarioOf(seed, delivery);
      const outcome = await simulate({ ...scenario, reportsNames: true });
      if (outcome.violation !== undefined) assert.fail(`seed ${seed}\n${report(await shrink(outcome))}`);
    }
    const plans = await Promise.all(mock.calls.map(({ result }) => result?.catch(() => undefined)));
    const opening = plans.filter((plan) => plan?.steps.some(({ action }) => action === "open")).length;
    assert.ok(opening >= SEEDS / 4, `only ${opening} partial scans opened a file`);
  });
