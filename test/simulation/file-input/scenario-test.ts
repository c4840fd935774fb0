// Building blocks for tests that spell out a scenario.
import assert from "node:assert/strict";
import { test } from "node:test";
import { invariantOf } from "../../support/simulation/violation.ts";
import { DEFAULT_LOG } from "./file-operations.ts";
import type { Operation, Scenario } from "./scenario.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

const SILENT_LOSS = "unseen bytes are shipped or reported as a possible loss";

export const append = { op: "append" } as const;
export const rotate = { op: "rotate" } as const;
export const copytruncate = { op: "copytruncate" } as const;
export const truncate = { op: "truncate" } as const;
export const poll = { op: "poll" } as const;
export const ackAll = { op: "ack all" } as const;
export const stop = { op: "stop" } as const;
export const start = { op: "start" } as const;
export const clockBack = { op: "jump clock", ms: -3_600_000 } as const;
export const failReads = { op: "fail reads" } as const;
export const repeat = { op: "copytruncate", repeat: true } as const;
export const longLine = { op: "append", width: 0.9 } as const;

/** One line is in `a.log`, and it is shipped. */
export const shipped: readonly Operation[] = [append, poll, ackAll, poll];

/** Asserts that the scenario keeps all invariants: in both delivery modes, unless it names one. */
export async function assertHolds(scenario: Scenario, { isLossless = false } = {}): Promise<void> {
  const modes =
    scenario.delivery === undefined ? (["at-least-once", "exactly-once"] as const) : [scenario.delivery];
  for (const delivery of modes) {
    const outcome = await simulate({ ...scenario, delivery });
    if (outcome.violation !== undefined) assert.fail(report(outcome));
    if (isLossless) assert.equal(outcome.losses, 0, outcome.transcript.join("\n"));
  }
}

/** `fault` says what the agent does wrong, and which evidence it could use. At least one scenario must break `invariant`, and none another. */
export function knownFault(
  name: string,
  invariant: string,
  fault: string,
  ...scenarios: readonly Scenario[]
): void {
  test(name, async () => {
    const broken = new Set<string>();
    for (const scenario of scenarios) {
      const { violation } = await simulate(scenario);
      if (violation !== undefined) broken.add(invariantOf(violation));
    }
    assert.notEqual(broken.size, 0, `This bug seems to be fixed: ${fault}`);
    assert.deepEqual([...broken], [invariant]);
  });
  if (invariant === SILENT_LOSS)
    test(`${name}, and a later truncation does not excuse that`, async () => {
      for (const scenario of scenarios) await assertNotExcused(scenario);
    });
}

/** A known fault of an agent that only polls. With inotify, the scenario keeps all invariants. */
export function faultOfPolling(name: string, invariant: string, fault: string, scenario: Scenario): void {
  knownFault(`${name}, without inotify`, invariant, fault, scenario);
  test(`but it is true with inotify ${name}`, () => assertHolds({ ...scenario, inotify: {} }));
}

/** Asserts that the scenario's silent loss is still one after each of its logs has lost another line, and has a loss record for it. */
export async function assertNotExcused(scenario: Scenario): Promise<void> {
  const logs = new Set(scenario.ops.map((op) => ("log" in op && op.log) || DEFAULT_LOG));
  const inEachLog = (op: typeof append | typeof truncate) => [...logs].map((log) => ({ ...op, log }));
  const idle = [poll, ackAll, { op: "poll", ms: 20_000 } as const, ackAll, poll, ackAll];
  const later = [start, ...idle, ...inEachLog(append), ...idle, ...inEachLog(append), ...inEachLog(truncate)];
  const before = await simulate(scenario);
  const after = await simulate({ ...scenario, ops: [...scenario.ops, ...later] });
  assert.ok(after.losses > before.losses, report(after));
  assert.equal(after.violation && invariantOf(after.violation), SILENT_LOSS, report(after));
  assert.equal(String(after.violation), String(before.violation));
}
