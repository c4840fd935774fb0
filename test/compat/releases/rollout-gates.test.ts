/** Mixed versions: runs the current gates and those of the released logctl on statuses from the current agent. */

import assert from "node:assert/strict";
import path from "node:path";
import { suite, test } from "node:test";
import {
  PROBLEM_SECTIONS,
  type Problem,
  type ProblemCode,
  problem,
} from "../../../conf/diagnostics/problems.ts";
import * as current from "../../../ctl/fleet/rollout/gates/gates.ts";
import { buildStatus, encodeStatus } from "../../../logagent/control/status/build-status.ts";
import { checkOut } from "../../support/release.ts";
import { agentView, taskStatus } from "../../unit/logagent/control/status/task-status.ts";

const folder = await checkOut("733b4158");
const released: typeof current = await import(path.join(folder, "ctl", "rollout", "gates", "gates.ts"));
const releasedSchema = (await import(path.join(folder, "conf", "agent-status.ts"))).agentStatusSchema;

const INPUT_DOWN = [
  "journal-unreadable",
  "message-shipping-failed",
  "syslog-buffer-open-failed",
  "syslog-listen-failed",
  "syslog-tls-invalid",
  "syslog-tls-missing",
  "task-start-failed",
];
const anyParams = new Proxy({}, { get: () => "x" }) as never;
const EVERY_PROBLEM = Object.values(PROBLEM_SECTIONS)
  .flatMap((section) => Object.keys(section) as ProblemCode[])
  .map((code) => problem(code, anyParams) as Problem);

function statusWith(problems: readonly Problem[]) {
  return JSON.parse(
    encodeStatus(buildStatus(agentView({ tasks: () => [taskStatus({ problems })] }))).toString(),
  );
}

/** The codes of the problems that fail a gate when they appear on a host after the change. */
function failingCodes(
  gates: typeof current,
  read: (found: Problem) => current.ObservedHost["before"],
): string[] {
  const host = {
    ip: "a",
    isReached: true,
    isBeforeKnown: true,
    waitedMs: 0,
    ranMs: 60_000,
    trend: undefined,
  };
  return EVERY_PROBLEM.filter((found) => {
    const observed = { ...host, outcome: "applied", before: statusWith([]), now: read(found) } as const;
    return gates.failedGates([observed], gates.DEFAULT_GATES).length > 0;
  })
    .map(({ code }) => code)
    .sort();
}

suite("an entry whose input is down", () => {
  test("fails the current gate by its problem code, whatever the message", () => {
    const reworded = (found: Problem) => statusWith([{ ...found, message: "Cannot listen on it, reworded" }]);
    assert.deepEqual(failingCodes(current, reworded), INPUT_DOWN);
  });

  test("fails the gate of the released logctl", () => {
    assert.deepEqual(
      failingCodes(released, (found) => releasedSchema.parse(statusWith([found]))),
      INPUT_DOWN,
    );
  });

  test("fails the current gate if the agent sends no codes", () => {
    assert.deepEqual(
      failingCodes(current, (found) => releasedSchema.parse(statusWith([found]))),
      INPUT_DOWN,
    );
  });
});
