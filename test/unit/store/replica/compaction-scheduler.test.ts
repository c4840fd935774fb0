import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { CompactionScheduler } from "../../../../store/replica/compaction-scheduler.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { ClusterFixture } from "./cluster-fixture.ts";
import { put } from "./replica-fixture.ts";

const { signal } = new AbortController();
const pace = { clock: new ManualClock(), onWake: () => undefined };

suite("CompactionScheduler", () => {
  test("whilePaused() blocks steps, keeps done() pending, and schedules a step afterwards", async () => {
    let left = 2;
    const steps = new CompactionScheduler(() => {
      left -= 1;
      return left > 0;
    }, pace);
    let isDone = false;
    const done = steps.done({ signal }).then(() => {
      isDone = true;
    });
    assert.equal(steps.isDue, true);
    const work = Promise.withResolvers<void>();
    const held = steps.whilePaused(() => work.promise);
    assert.equal(steps.isDue, false);
    work.resolve();
    await held;
    assert.deepEqual([steps.isDue, isDone], [true, false]);
    assert.equal(steps.step(), true);
    assert.equal(steps.step(), false);
    await done;
    assert.equal(steps.isDue, false);
    await steps.whilePaused(async () => undefined);
    assert.equal(steps.isDue, true);
  });

  for (const [stepMs, restMs] of [
    [2, 4],
    [5000, 10],
  ] as const) {
    test(`a step() of ${stepMs} ms is followed by a sleep of ${restMs} ms, even if entries are applied`, async ({
      mock,
    }) => {
      const clock = new ManualClock();
      const sleep = mock.method(clock, "sleep");
      const rested = Promise.withResolvers<void>();
      const step = () => {
        clock.advance(stepMs);
        return true;
      };
      const steps = new CompactionScheduler(step, { clock, onWake: rested.resolve });
      steps.step();
      steps.applied();
      assert.equal(steps.isDue, false);
      assert.deepEqual(sleep.mock.calls[0]?.arguments, [restMs]);
      clock.advance(restMs);
      await rested.promise;
      assert.equal(steps.isDue, true);
    });
  }

  test("whilePaused() resumes even if its work fails", async () => {
    const steps = new CompactionScheduler(() => false, pace);
    steps.step();
    await assert.rejects(
      steps.whilePaused(() => Promise.reject(new Error("no disk"))),
      /no disk/,
    );
    assert.equal(steps.isDue, true);
  });
});

test("ReadyLoop resumes a compaction that is pending in an installed snapshot", async () => {
  const limits = { keptEntries: 2, flushBytes: 1, segmentBytes: 2048 };
  await using fixture = await ClusterFixture.open({ limits });
  const leader = await fixture.elected();
  const [away] = fixture.followers;
  assert.ok(away !== undefined);
  away.crash();
  for (let i = 0; i < 10; i += 1) await fixture.result(put(leader.replica, `${i}`.padEnd(200, ".")));
  await fixture.until("it is flushed", () => leader.state.flushedIndex === leader.replica.status.applied);
  let lastInstalled = 0;
  away.prepareState = (state) => {
    const install = state.install.bind(state);
    state.install = (image) => {
      install(image);
      state.compactSteps = 3;
      lastInstalled = image.index;
    };
  };
  await away.start();
  await fixture.until("the snapshot is installed", () => lastInstalled > 0);
  await fixture.until("the compaction is done", () => away.state.compactSteps === 0);
  // No later entry was applied, so the install itself triggered the compaction.
  assert.equal(away.replica.status.applied, lastInstalled);
});
