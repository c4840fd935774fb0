// A polled task on real files, in which every search is unsure of some path.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { suite, type TestContext, test } from "node:test";
import { FileWatermark } from "../../../../../logagent/inputs/file/reader/file-watermark.ts";
import { SearchCoverage } from "../../../../../logagent/inputs/file/reader/search-coverage.ts";
import type { StopGoal } from "../../../../../logagent/inputs/stop-goal.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const SEARCHES_MAX = 5;

/** The directory is too large to be read for the copies of a new log, so each new log waits for the next search. */
async function jobDirectory(context: TestContext) {
  const fixture = await SourceFixture.open();
  const { clock } = fixture;
  for (let index = 0; index < 100; index += 1) writeFileSync(fixture.path(`${"x".repeat(200)}-${index}`), "");
  const stop: { goal?: StopGoal } = {};
  const running = fixture.start({ path: fixture.path("*.log") }, { stopGoal: () => stop.goal });
  context.after(async () => {
    await fixture.stop(running);
    await fixture[Symbol.asyncDispose]();
  });
  const step = () => {
    clock.wallOffsetMs = Date.now() - clock.monotonicMs() - 1_000;
    return fixture.step(running, 1_000);
  };
  let jobs = 0;
  writeFileSync(fixture.path("job-1.log"), "");
  /** A job writes its first line between the scan's stat and its open, and the next job creates its log. */
  const startJob = async () => {
    const name = `job-${++jobs}.log`;
    const write = () => {
      execFileSync("sleep", ["0.03"]);
      appendFileSync(fixture.path(name), `${name}\n`);
      writeFileSync(fixture.path(`job-${jobs + 1}.log`), "");
    };
    context.mock.method(fixture.registry.descriptors, "review", write, { times: 1 });
    await step();
  };
  const barrier = () => ({ wallMs: Date.now(), monotonicMs: clock.monotonicMs(), isUrgent: true });
  return { fixture, source: running.source, stop, step, startJob, barrier };
}

suite("while a job starts during each search", () => {
  test("the watermark passes the lines of the earlier jobs", async (context) => {
    const { fixture, source, startJob, barrier } = await jobDirectory(context);
    await startJob();
    const asked = barrier();
    const hasPassed = () =>
      source.watermark(asked).scanned === asked && source.watermark(asked).lags.length === 0;
    for (let searches = 0; !hasPassed(); searches += 1) {
      assert.ok(searches < SEARCHES_MAX, "the watermark stands still");
      await startJob();
    }
    assert.ok(fixture.sink.lines().includes("job-1.log"));
  });

  for (const kind of ["restart", "final", "once"] as const)
    test(`a stop of the kind ${kind} catches up`, async (context) => {
      const { fixture, source, stop, startJob } = await jobDirectory(context);
      await startJob();
      stop.goal = { kind, untilMs: Number.POSITIVE_INFINITY };
      for (let searches = 0; source.catchUp().isPending; searches += 1) {
        assert.ok(searches < SEARCHES_MAX, "the stop never ends");
        await startJob();
      }
      assert.ok(fixture.sink.lines().includes("job-1.log"));
    });
});

suite("a barrier is covered", () => {
  const at = (ms: number) => ({ wallMs: ms, monotonicMs: ms, isUrgent: false });
  const [first, second, third, fourth] = [at(1), at(2), at(3), at(4)];

  test("once each path has had a sure search after it", async (context) => {
    const coverage = new SearchCoverage((await jobDirectory(context)).source.streams);
    assert.equal(coverage.add(first, ["a"]), undefined);
    assert.equal(coverage.add(second, ["b"]), first);
    assert.equal(coverage.add(third, ["b", "c"]), first);
    assert.equal(coverage.add(fourth, ["c"]), second);
    assert.equal(coverage.add(fourth, []), fourth);
  });

  test("only when an older file that has moved between two unsure paths is known", async (context) => {
    const { fixture, source, barrier, step } = await jobDirectory(context);
    const coverage = new SearchCoverage(source.streams);
    writeFileSync(fixture.path("a.log"), "old\n");
    // A barrier's time is rounded down to a millisecond, and a file's is not.
    execFileSync("sleep", ["0.03"]);
    const asked = barrier();
    assert.equal(coverage.add(asked, [fixture.path("a.log")]), undefined);
    const moved = fixture.path("b.log");
    renameSync(fixture.path("a.log"), moved);
    // The scan lists the file, and then can't open it.
    const moveAway = () => renameSync(moved, fixture.path("elsewhere"));
    context.mock.method(fixture.registry.descriptors, "review", moveAway, { times: 1 });
    await step();
    assert.equal(coverage.add(asked, [moved]), undefined);
  });
});

test("a file that waits as a possible copy holds the watermark until a search is sure that it is gone", async (context) => {
  const { fixture, source, barrier, step } = await jobDirectory(context);
  const [log, copy] = [fixture.path("app.log"), fixture.path("app.1.log")];
  writeFileSync(log, "header\n");
  for (let steps = 0; steps < 3; steps += 1) await step();
  execFileSync("sleep", ["0.03"]);
  writeFileSync(copy, "header\n");
  await step();
  const watermark = new FileWatermark(source.streams);
  const search = async (doubts: readonly string[]) => {
    await step();
    watermark.noteEnds(barrier(), doubts);
    return watermark.lags().map(({ path }) => path);
  };
  assert.deepEqual(await search([]), [copy]);
  assert.deepEqual(await search([log]), [copy]);
  renameSync(copy, fixture.path("elsewhere"));
  assert.deepEqual(await search([copy]), [copy]);
  assert.deepEqual(await search([]), []);
});
