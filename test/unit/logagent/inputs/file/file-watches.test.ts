import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { FileWatches } from "../../../../../logagent/inputs/file/discovery/file-watches.ts";

/** Requests watches for the descriptors 1 to `files`, each with its number as the priority. */
function requested(options: {
  readonly files: number;
  readonly filesMax: number;
  readonly systemMax?: number;
}) {
  const state = { nowMs: 0, systemMax: options.systemMax ?? Number.POSITIVE_INFINITY };
  const open = new Set<number>();
  const watches = new FileWatches({
    clock: Object.create(systemClock, { monotonicMs: { value: () => state.nowMs } }) as typeof systemClock,
    filesMax: options.filesMax,
    watchOnce(fd) {
      if (open.size >= state.systemMax) return "exhausted";
      open.add(fd);
      assert.ok(open.size <= options.filesMax);
      return { close: () => void open.delete(fd) };
    },
  });
  const add = (number: number) => watches.add(number, number, () => undefined);
  const requests = Array.from({ length: options.files }, (_, index) => add(index + 1));
  const watchedAfter = (ms: number) => {
    state.nowMs += ms;
    watches.watchAgain();
    return [...open].sort((a, b) => a - b);
  };
  return { watches, state, add, requests, watchedAfter };
}

suite("FileWatches", () => {
  test("prefers the highest priorities, and keeps a watch free for a higher one", () => {
    const { watches, add, watchedAfter } = requested({ files: 20, filesMax: 8 });
    assert.deepEqual(watchedAfter(0), [14, 15, 16, 17, 18, 19, 20]);
    assert.equal(watches.isGranted(add(0)), false);
    assert.equal(watches.isGranted(add(21)), true);
  });

  test("grants a watch at once to a waiting file whose priority rises", () => {
    const { watches, add, watchedAfter } = requested({ files: 20, filesMax: 8 });
    watchedAfter(0);
    const request = add(0);
    watches.setPriority(request, 99);
    assert.equal(watches.isGranted(request), true);
  });

  test("passes freed watches to the waiting files", () => {
    const { watches, requests, watchedAfter } = requested({ files: 4, filesMax: 2 });
    assert.deepEqual(watchedAfter(0), [3, 4]);
    for (const request of requests.slice(2)) watches.delete(request);
    assert.deepEqual(watchedAfter(5_000), [1, 2]);
  });

  test("makes room for a directory's watch once, however often that is retried", () => {
    const { watches, watchedAfter } = requested({ files: 4, filesMax: 8, systemMax: 4 });
    for (let retry = 0; retry < 3; retry++) {
      watches.makeRoom();
      assert.deepEqual(watchedAfter(5_000), [3, 4]);
    }
  });

  test("ranks again when watched files lose their priority", () => {
    const { watches, add, requests, watchedAfter } = requested({ files: 20, filesMax: 8 });
    watchedAfter(0);
    for (const request of requests) watches.setPriority(request, 1);
    const request = add(2);
    watchedAfter(5_000);
    assert.equal(watches.isGranted(request), true);
  });

  test("gives back half of its watches when the system has none left, and tries again later", () => {
    const { state, watchedAfter } = requested({ files: 6, filesMax: 8, systemMax: 4 });
    assert.deepEqual(watchedAfter(0), [5, 6]);
    state.systemMax = 100;
    assert.deepEqual(watchedAfter(10_000), [5, 6]);
    assert.deepEqual(watchedAfter(300_000), [1, 2, 3, 4, 5, 6]);
  });
});
