import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { outcomeOf } from "../../../../logagent/control/run-outcome.ts";
import { Shutdown, STALL } from "../../../../logagent/control/shutdown.ts";
import { NO_CONFIG } from "../../../../logagent/control/status/config-state.ts";
import type { EntryBacklog, StopGoal } from "../../../../logagent/inputs/stop-goal.ts";
import { NO_COUNTS, type TaskStatus } from "../../../../logagent/inputs/task.ts";
import { taskStatus } from "./status/task-status.ts";

const NEVER = new AbortController().signal;
const NO_GAPS = { items: [], startedAtMs: 0, failedSinceMs: undefined };

/** One task, whose state is a function of the time. Each sleep advances the clock. */
function fixture(
  stateAt: (nowMs: number) => Partial<TaskStatus>,
  { final = false, isFromDisk = false, drained = [] as readonly EntryBacklog[] } = {},
) {
  let nowMs = 0;
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  const status = () => taskStatus({ ...NO_COUNTS, bytesBehind: 0, ...stateAt(nowMs) });
  const catchUp = () => {
    const { path, bytesBehind: bytes } = status();
    return [{ path, bytes, isPending: bytes > 0, errors: [] }];
  };
  const goals: StopGoal[] = [];
  const levels: number[] = [];
  const shutdown = new Shutdown({
    options: { drainMs: 10_000, final },
    sinks: { pursue: (goal) => goals.push(goal), catchUp, drain: async () => [...catchUp(), ...drained] },
    view: {
      config: () => ({
        ...NO_CONFIG,
        applied: { revision: 1, entries: 1, origin: isFromDisk ? "disk" : "store" },
      }),
      tasks: () => [status()],
      countsWithoutTask: () => NO_COUNTS,
      checkpointFailure: () => undefined,
    },
    ledger: () => NO_GAPS,
    clock,
    log: pino({}, { write: (line) => levels.push(JSON.parse(line).level) }),
  });
  return { shutdown, clock, goals, levels };
}

for (const [final, bytesAtSignal, level] of [
  [false, 0, "info"],
  [false, 5, "warn"],
  [true, 0, "warn"],
] as const)
  test(`a ${final ? "final stop" : "restart"} that leaves ${bytesAtSignal} old bytes and some new ones logs them as ${level}`, async () => {
    let bytesBehind: number = bytesAtSignal;
    const { shutdown, levels } = fixture(() => ({ bytesBehind }), { final });
    await shutdown.catchUpForStop(NEVER);
    bytesBehind += 100;
    await shutdown.drain(NEVER);
    assert.equal(levels.at(-1), pino.levels.values[level]);
  });

test("a stop keeps time for acknowledgments, and then for the disk buffer", async () => {
  const { shutdown, clock } = fixture(() => ({ bytesBehind: 5 }));
  await shutdown.catchUpForStop(NEVER);
  assert.equal(clock.monotonicMs(), 7_000);
  await shutdown.drain(NEVER);
  assert.equal(clock.monotonicMs(), 9_000);
});

test("a final stop waits for a sink that recovers in time", async () => {
  const { shutdown, goals } = fixture((ms) => (ms < 5_000 ? { state: "waiting", bytesBehind: 5 } : {}), {
    final: true,
  });
  await shutdown.catchUpForStop(NEVER);
  assert.deepEqual(goals.at(-1), { kind: "final", untilMs: 7_000 });
  assert.deepEqual((await shutdown.drain(NEVER)).failures, []);
});

test("--once goes on for as long as it makes progress, and gives up when it stalls [slow]", async () => {
  for (const [state, stallMs] of [
    ["waiting", STALL.blockedMs],
    ["running", STALL.silentMs],
  ] as const) {
    const { shutdown, clock } = fixture((ms) => ({
      state,
      bytesBehind: Math.max(5, 10 - Math.floor(ms / 20_000)),
    }));
    await shutdown.catchUpOnce(NEVER);
    assert.equal(clock.monotonicMs(), 100_000 + stallMs);
    assert.match((await shutdown.drain(NEVER)).failures.join(), /5 bytes not shipped/);
  }
});

const DAY = 86_400_000;
const ONCE = {
  goal: { kind: "once", untilMs: 0 },
  config: { ...NO_CONFIG, applied: { revision: 1, entries: 1, origin: "store" } },
  tasks: [taskStatus({ linesDropped: 2, linesSampled: 3, lossesUnknown: 1, copyTruncations: 1 })],
  backlogs: [],
  counts: NO_COUNTS,
  checkpointFailure: undefined,
} as const;
const ITEM = {
  topic: "t",
  fate: "lost",
  reason: "r",
  bytes: 7,
  fromMs: 0,
  toMs: 1,
  firstNoticedMs: 1,
  lastNoticedMs: 1,
} as const;

test("lost, rejected and skipped lines make a run incomplete, and filtered or sampled ones don't", () => {
  const outcome = (fields: object) =>
    outcomeOf({ ...ONCE, ledger: { ...NO_GAPS, items: [{ ...ITEM, ...fields }] } });
  for (const fate of ["lost", "possibly-lost", "rejected", "deselected", "skipped", undefined]) {
    assert.equal(outcome({ fate }).failures.length, 1, fate);
    assert.deepEqual(outcome({ fate, acknowledged: { by: "ann", atMs: 2, reason: "known" } }).failures, []);
  }
  assert.deepEqual(outcome({ fate: "unfinished" }).failures, []);
  assert.deepEqual(outcome({}).leftOut, { filteredLines: 2, sampledLines: 3, lostBytes: 7 });
});

test("a gap that has failed a run fails a retry a month later, and one of a service does not", () => {
  const run = (ledger: object, kind: StopGoal["kind"] = "once") =>
    outcomeOf({ ...ONCE, goal: { kind, untilMs: 0 }, ledger: { ...NO_GAPS, items: [ITEM], ...ledger } });
  const failuresAfter = (kind: StopGoal["kind"]) =>
    run({ startedAtMs: 30 * DAY, failedSinceMs: run({}, kind).failedSinceMs }).failures.length;
  assert.deepEqual([failuresAfter("once"), failuresAfter("final"), failuresAfter("restart")], [1, 1, 0]);
});

test("--once waits for the store while it runs the last good config, and fails without it", async () => {
  const { shutdown, clock } = fixture(() => ({}), { isFromDisk: true });
  await shutdown.catchUpOnce(NEVER);
  assert.equal(clock.monotonicMs(), STALL.blockedMs);
  assert.match((await shutdown.drain(NEVER)).failures.join(), /no current collect config/);
});

test("--once has not finished the host if a file has grown meanwhile", () => {
  const config = { ...NO_CONFIG, applied: { revision: 1, entries: 1, origin: "store" } } as const;
  const end = { config, backlogs: [], counts: NO_COUNTS, checkpointFailure: undefined, ledger: NO_GAPS };
  const isFinished = (bytesBehind: number) =>
    outcomeOf({ ...end, goal: { kind: "once", untilMs: 0 }, tasks: [taskStatus({ bytesBehind })] })
      .isFinished;
  assert.deepEqual([0, 5].map(isFinished), [true, false]);
});

test("a restart warns of a backlog that only the drain finds, and that the next run will not ship", async () => {
  const errors = [problem("internal-error", { path: "/a.log", reason: "no entry" })];
  const { shutdown, levels } = fixture(() => ({}), {
    drained: [{ path: "/a.log", bytes: 5, isPending: false, errors }],
  });
  await shutdown.catchUpForStop(NEVER);
  await shutdown.drain(NEVER);
  assert.equal(levels.at(-1), pino.levels.values.warn);
});
