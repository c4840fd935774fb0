import assert from "node:assert/strict";
import { globSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { SUITES, type Suite } from "../../suites.ts";
import { type RunResult, run, temporaryFolder } from "../../support/process.ts";
import type { Scope } from "../../support/runner/plan.ts";
import type { PassOptions } from "../../support/runner/run-passes.ts";

const PASSING = `test("passes", () => console.log("chatter"));`;

suite("the test report", () => {
  test("has only a line for each suite and the totals if all tests pass", async () => {
    const files = {
      "one/a": `suite("s", () => { ${PASSING} ${PASSING} });`,
      "one/b": PASSING,
      "two/a": PASSING,
    };
    const { code, stdout } = await runFiles(files);
    assert.match(stdout, /^one +\.\. 3 passed\ntwo +\. 1 passed\n\nTotal: 4 passed in \d+ s\n$/);
    assert.equal(code, 0);
  });

  test("shows a failure once, after the progress, with its titles, place, cause and output", async () => {
    const failing = `suite("outer", () => test("inner", (t) => {
      t.diagnostic("seed 17");
      console.error("a clue");
      throw new Error("wrong", { cause: new Error("the reason") });
    }));`;
    const { code, stdout } = await runFiles({ "one/a": failing, "two/a": PASSING });
    assert.match(
      stdout,
      /^one +F 0 passed, 1 failed\ntwo +\. 1 passed\n\n✖ outer › inner\n {2}test\/one\/a.test.ts:2\n/,
    );
    for (const text of [
      /Error: wrong\n +at /,
      /the reason/,
      /seed 17/,
      /a clue/,
      /Total: 1 passed, 1 failed/,
    ])
      assert.match(stdout, text);
    assert.doesNotMatch(stdout, /chatter/);
    assert.equal(code, 1);
  });

  test("shows the failures so far if the run is interrupted", async () => {
    const failing = `test("fails", () => { throw new Error("wrong"); });`;
    const interrupting = `test("waits", () => { process.kill(process.ppid, "SIGINT"); return sleep(60_000); });`;
    const { code, stdout } = await runFiles({ "one/a": failing, "one/b": interrupting }, { concurrency: 1 });
    assert.match(stdout, /Interrupted by SIGINT.*Error: wrong/s);
    assert.equal(code, 1);
  });
});

suite("a test run fails if a file", () => {
  const CASES: Readonly<Record<string, readonly [source: string, report: RegExp]>> = {
    "can't be loaded": [`import "./missing.js";`, /Cannot find module/],
    "skips a test": [`test("t", (context) => context.skip());`, /was skipped/],
    "is killed": [`${PASSING} test("t", () => process.kill(process.pid, "SIGKILL"));`, /ended with SIGKILL/],
    "exits with 0 in a test": [`${PASSING} test("t", () => process.exit(0));`, /ended before its tests did/],
    "exits with 3 after its tests": [`${PASSING} process.on("exit", () => process.exit(3));`, /ended with 3/],
    "throws after its tests": [
      `test("t", () => { setTimeout(() => { throw new Error("late"); }); });`,
      /late/,
    ],
    "has a hook that fails": [
      `suite("s", () => { after(() => { throw new Error("in hook"); }); ${PASSING} });`,
      /in hook/,
    ],
  };
  for (const [name, [source, report]] of Object.entries(CASES))
    test(name, async () => {
      const { code, stdout } = await runFiles({ "one/a": PASSING, "one/b": source, "one/c": PASSING });
      assert.match(stdout, /^one +\.F\. /);
      assert.match(stdout, report);
      assert.equal(code, 1);
    });

  test("has a test that times out", async () => {
    const source = `test("t", ({ signal }) => sleep(60_000, undefined, { signal }));`;
    const { code, stdout } = await runFiles({ "one/a": source }, { timeout: 10 });
    assert.match(stdout, /timed out after 10ms/);
    assert.equal(code, 1);
  });

  test("blocks its event loop", async () => {
    const source = `test("t", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 120_000));`;
    const { code, stdout } = await runFiles({ "one/a": source }, { stallMsMax: 500 });
    assert.match(stdout, /✖ test\/one\/a.test.ts.*No test has ended for 500 ms/s);
    assert.equal(code, 1);
  });
});

test("each test is in either the quick run or the rest", async () => {
  const files = {
    "one/quick-mixed": `
      test("a");
      test("b [slow]");
      suite("mixed", () => { test("c"); suite("deep", () => test("d [slow]")); });
      suite("whole [slow]", () => suite("deep", () => test("e")));`,
    "one/quick-only": `test("f");`,
    "one/other": `test("g"); test("h [slow]");`,
  };
  const testsIn = async (scope: Scope) => {
    const { code, stdout } = await runFiles(files, { scope, isVerbose: true });
    assert.equal(code, 0, stdout);
    return stdout.match(/\w+(?=(?: \[slow\])? \(\d+ ms\))/g)?.join("");
  };
  assert.equal(await testsIn("quick"), "acf");
  assert.equal(await testsIn("rest"), "bdegh");
  assert.equal(await testsIn("all"), "abcdefgh");
});

test("each glob of the quick files matches a file", () => {
  for (const [name, { quick = [] }] of Object.entries<Suite>(SUITES))
    for (const glob of quick)
      assert.notDeepEqual(globSync(`test/${name}/${glob}.test.ts`, { cwd: root }), [], glob);
});

/** Runs test files, by `SUITE/NAME`, in a project of their own. The quick files are those named `quick*`. */
function runFiles(
  sources: Readonly<Record<string, string>>,
  { scope = "all", ...options }: Partial<PassOptions> & { readonly scope?: Scope } = {},
): Promise<RunResult> {
  const cwd = realpathSync(temporaryFolder("runner"));
  const fileOf = (name: string) => `test/${name}.test.ts`;
  const imports = `import { after, suite, test } from "node:test"; import { setTimeout as sleep } from "node:timers/promises";`;
  for (const [name, source] of Object.entries(sources)) {
    mkdirSync(path.join(cwd, path.dirname(fileOf(name))), { recursive: true });
    writeFileSync(path.join(cwd, fileOf(name)), `${imports}\n${source}`);
  }
  const suites = Array.from(Map.groupBy(Object.keys(sources), path.dirname), ([name, names]) => ({
    name,
    files: names.map(fileOf),
    quick: ["quick*"],
  }));
  writeFileSync(
    path.join(cwd, "run.mjs"),
    `import { planPasses } from "${import.meta.resolve("../../support/runner/plan.ts")}";
     import { runPasses } from "${import.meta.resolve("../../support/runner/run-passes.ts")}";
     const options = ${JSON.stringify({ concurrency: 3, stallMsMax: 60_000, ...options })};
     process.exitCode = (await runPasses(planPasses(${JSON.stringify(suites)}, "${scope}"), options)) ? 0 : 1;`,
  );
  // With this variable, node:test refuses to run files from within a test.
  return run(process.execPath, ["run.mjs"], { cwd, env: { NODE_TEST_CONTEXT: undefined } });
}
