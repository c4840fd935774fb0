import assert from "node:assert/strict";
import { relative } from "node:path";
import { suite, test } from "node:test";
import { cgroupLimits } from "../../../../../logagent/runtime/memory/cgroup.ts";
import {
  CGROUP_SHARE,
  fullBudgetBytes,
  memoryLimitBytes,
} from "../../../../../logagent/runtime/memory/memory-limit.ts";
import {
  BUDGET_BYTES_MIN,
  type BudgetState,
  budgetBytes,
  GROW_BELOW,
  HALVINGS_MAX,
  INITIAL_BUDGET_STATE,
  nextBudgetState,
  REDUCE_ABOVE,
  RESUME_BELOW,
  STOPPED_MAX_MS,
} from "../../../../../logagent/runtime/memory/read-budget.ts";

const MIB = 1024 * 1024;
const LIMIT = 1_000;
const next = (state: BudgetState, share: number, nowMs = 0) =>
  nextBudgetState(state, { rssBytes: share * LIMIT, limitBytes: LIMIT, nowMs });

suite("nextBudgetState()", () => {
  test("starts small, and reaches the full budget after HALVINGS_MAX samples", () => {
    let state = INITIAL_BUDGET_STATE;
    assert.equal(budgetBytes(state, 1024 * MIB), 16 * MIB);
    for (let i = 0; i < HALVINGS_MAX; i++) state = next(state, GROW_BELOW - 0.01);
    assert.deepEqual(state, { kind: "growing", halvings: 0 });
    assert.equal(budgetBytes(state, 1024 * MIB), 1024 * MIB);
  });

  test("halves the budget step by step near the limit, and holds it between the two thresholds", () => {
    let state: BudgetState = { kind: "growing", halvings: 0 };
    state = next(state, REDUCE_ABOVE + 0.01);
    assert.deepEqual(state, { kind: "reduced", halvings: 1 });
    assert.equal(next(state, (REDUCE_ABOVE + GROW_BELOW) / 2), state);
    for (let i = 0; i < 20; i++) state = next(state, REDUCE_ABOVE + 0.01);
    assert.deepEqual(state, { kind: "reduced", halvings: HALVINGS_MAX });
    assert.equal(budgetBytes(state, 10 * MIB), BUDGET_BYTES_MIN);
    for (let i = 1; i < HALVINGS_MAX; i++) state = next(state, GROW_BELOW - 0.01);
    assert.deepEqual(state, { kind: "reduced", halvings: 1 });
    assert.deepEqual(next(state, GROW_BELOW - 0.01), { kind: "growing", halvings: 0 });
  });

  test("stops above the limit, and resumes at the minimum when memory falls", () => {
    let state = next({ kind: "growing", halvings: 0 }, 1.01, 7);
    assert.deepEqual(state, { kind: "stopped", sinceMs: 7 });
    assert.equal(budgetBytes(state, 64 * MIB), 0);
    state = next(state, (1 + RESUME_BELOW) / 2, 8);
    assert.equal(state.kind, "stopped");
    assert.deepEqual(next(state, RESUME_BELOW - 0.01, 9), { kind: "reduced", halvings: HALVINGS_MAX });
  });

  test("resumes at the minimum after a timeout if stopping does not help", () => {
    let state = next({ kind: "reduced", halvings: 3 }, 1.5, 0);
    state = next(state, 1.5, STOPPED_MAX_MS - 1);
    assert.equal(state.kind, "stopped");
    state = next(state, 1.5, STOPPED_MAX_MS);
    assert.deepEqual(state, { kind: "least" });
    assert.equal(budgetBytes(state, 64 * MIB), BUDGET_BYTES_MIN);
    assert.equal(next(state, 1.5, STOPPED_MAX_MS * 9), state);
    assert.deepEqual(next(state, 0.9), { kind: "reduced", halvings: HALVINGS_MAX });
  });
});

suite("budgetBytes()", () => {
  test("never exceeds the full budget, even if that is below the minimum", () => {
    assert.equal(budgetBytes(INITIAL_BUDGET_STATE, 1_000), 1_000);
  });
});

suite("memoryLimitBytes()", () => {
  const limitWith = (
    membership: string,
    files: Record<string, number | string>,
    configuredBytes?: number,
  ) => {
    const cgroup = cgroupLimits((path) =>
      path === "/proc/self/cgroup" ? membership : files[relative("/sys/fs/cgroup", path)]?.toString(),
    );
    return memoryLimitBytes({ configuredBytes, cgroup, machineBytes: 8 * 1024 * MIB, rssBytes: 80 * MIB });
  };
  const given = (configuredBytes: number | undefined, hardBytes: number) =>
    limitWith("0::/\n", { "memory.max": hardBytes }, configuredBytes);
  const shareOf = (bytes: number) => Math.floor(bytes * CGROUP_SHARE);

  test("ignores the soft limit of cgroup v1, on a host and in a container", () => {
    for (const folder of ["memory/box", "memory"]) {
      const files = {
        [`${folder}/memory.limit_in_bytes`]: 1024 * MIB,
        [`${folder}/memory.soft_limit_in_bytes`]: 200 * MIB,
      };
      assert.equal(limitWith("5:cpu:/\n4:memory:/box\n0::/\n", files), shareOf(1024 * MIB));
    }
  });

  test("stays below memory.high of cgroup v2 only if the agent fits", () => {
    const v2 = (high: number | string, max: number | string) =>
      limitWith("0::/box\n", { "box/memory.high": `${high}\n`, "box/memory.max": `${max}\n` });
    assert.equal(v2(200 * MIB, 1024 * MIB), shareOf(200 * MIB));
    assert.equal(v2(50 * MIB, 1024 * MIB), shareOf(1024 * MIB));
    assert.equal(v2("max", 50 * MIB), shareOf(50 * MIB));
    assert.equal(v2(50 * MIB, "max"), undefined);
  });

  test("uses the configured value, else a share of the cgroup limit, else none", () => {
    assert.equal(given(300 * MIB, 200 * MIB), 300 * MIB);
    assert.equal(given(undefined, 200 * MIB), Math.floor(200 * MIB * CGROUP_SHARE));
    assert.equal(given(undefined, 0), undefined);
    assert.equal(given(undefined, 2 ** 63), undefined);
  });
});

suite("fullBudgetBytes()", () => {
  test("reserves most of the free memory for the overhead of reading", () => {
    const given = { limitBytes: 228 * MIB, rssBytes: 100 * MIB, maxInFlightBytes: 64 * MIB };
    assert.equal(fullBudgetBytes(given), 32 * MIB);
    assert.equal(fullBudgetBytes({ ...given, limitBytes: 4096 * MIB }), 64 * MIB);
  });

  test("rejects a limit that leaves no memory for reading, naming both sizes", () => {
    const given = { limitBytes: 110 * MIB, rssBytes: 100 * MIB, maxInFlightBytes: 64 * MIB };
    assert.throws(() => fullBudgetBytes(given), {
      code: "EMEMORY",
      message: `Cannot stay within memory.max: it is ${110 * MIB} bytes, expected at least ${116 * MIB}, because the agent uses ${100 * MIB} bytes before it reads anything`,
    });
  });
});
