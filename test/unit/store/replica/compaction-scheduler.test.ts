import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { CompactionScheduler } from "../../../../store/replica/compaction-scheduler.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { ClusterFixture } from "./cluster-fixture.ts";
import { put } from "./replica-fixture.ts";

const { signal } = new AbortController();
const options = { clock: new ManualClock(), onWake: () => undefined };

suite("CompactionScheduler", () => {
  test("whilePaused() blocks steps, keeps done() pending, and schedules a step afterwards", async () => {
    let left = 2;
    const scheduler = new CompactionScheduler(() => {
      left -= 1;
      return left > 0;
    }, options);
    let isDone = false;
    const done = scheduler.done({ signal }).then(() => {
      isDone = true;
    });
    assert.equal(scheduler.isDue, true);
    const work = Promise.withResolvers<void>();
    const held = scheduler.whilePaused(() => work.promise);
    assert.equal(scheduler.isDue, false);
    work.resolve();
    await held;
    assert.deepEqual([scheduler.isDue, isDone], [true, false]);
    assert.equal(scheduler.step(), true);
    assert.equal(scheduler.step(), false);
    await done;
    assert.equal(scheduler.isDue, false);
    await scheduler.whilePaused(async () => undefined);
    assert.equal(scheduler.isDue, true);
  });

  for (const [stepMs, sleepMs] of [
    [2, 4],
    [5000, 10],
  ] as const) {
    test(`a step() of ${stepMs} ms is followed by a sleep of ${sleepMs} ms, even if entries are applied`, async ({
      mock,
    }) => {
      const clock = new ManualClock();
      const sleep = mock.method(clock, "sleep");
      const woken = Promise.withResolvers<void>();
      const step = () => {
        clock.advance(stepMs);
        return true;
      };
      const scheduler = new CompactionScheduler(step, { clock, onWake: woken.resolve });
      scheduler.step();
      scheduler.applied();
      assert.equal(scheduler.isDue, false);
      assert.deepEqual(sleep.mock.calls[0]?.arguments, [sleepMs]);
      clock.advance(sleepMs);
      await woken.promise;
      assert.equal(scheduler.isDue, true);
    });
  }

  test("whilePaused() resumes even if its work fails", async () => {
    const scheduler = new CompactionScheduler(() => false, options);
    scheduler.step();
    await assert.rejects(
      scheduler.whilePaused(() => Promise.reject(new Error("no disk"))),
      /no disk/,
    );
    assert.equal(scheduler.isDue, true);
  });
});

test("ReadyLoop resumes a compaction that is pending in an installed snapshot [slow]", async () => {
  const limits = { keptEntries: 2, flushBytes: 1, segmentBytes: 2048 };
  await using fixture = await ClusterFixture.open({ limits });
  const leader = await fixture.elected();
  const [offline] = fixture.followers;
  assert.ok(offline !== undefined);
  offline.crash();
  for (let i = 0; i < 10; i += 1) await fixture.result(put(leader.replica, `${i}`.padEnd(200, ".")));
  await fixture.until("it is flushed", () => leader.state.flushedIndex === leader.replica.status.applied);
  let lastInstalled = 0;
  offline.prepareState = (state) => {
    const install = state.install.bind(state);
    state.install = (image) => {
      install(image);
      state.compactSteps = 3;
      lastInstalled = image.index;
    };
  };
  await offline.start();
  await fixture.until("the snapshot is installed", () => lastInstalled > 0);
  await fixture.until("the compaction is done", () => offline.state.compactSteps === 0);
  // No later entry was applied, so the install itself triggered the compaction.
  assert.equal(offline.replica.status.applied, lastInstalled);
});
