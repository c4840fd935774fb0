import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ByteSemaphore } from "../../../../base/async/byte-semaphore.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

const signal = new AbortController().signal;

/** Runs enough microtasks for pending grants to resolve. */
async function settle(): Promise<void> {
  for (let i = 0; i < 5; i += 1) await Promise.resolve();
}

suite("ByteSemaphore", () => {
  test("acquire() resolves if the bytes are available, and waits otherwise", async () => {
    const semaphore = new ByteSemaphore(100);
    await semaphore.acquire(60, { signal });
    let granted = false;
    const waiting = semaphore.acquire(50, { signal }).then(() => {
      granted = true;
    });
    await settle();
    assert.deepEqual([granted, semaphore.heldBytes, semaphore.waiting], [false, 60, 1]);
    semaphore.release(10);
    await waiting;
    assert.deepEqual([granted, semaphore.heldBytes, semaphore.waiting], [true, 100, 0]);
  });

  test("acquire() is FIFO: a small request does not overtake a large one", async () => {
    const semaphore = new ByteSemaphore(100);
    await semaphore.acquire(90, { signal });
    const order: string[] = [];
    const large = semaphore.acquire(80, { signal }).then(() => order.push("large"));
    const small = semaphore.acquire(5, { signal }).then(() => order.push("small"));
    assert.equal(semaphore.tryAcquire(5), false, "nor does one that does not wait");
    await settle();
    assert.deepEqual(order, []);
    semaphore.release(90);
    await Promise.all([large, small]);
    assert.deepEqual(order, ["large", "small"]);
  });

  test("acquire() grants a request larger than the limit once nothing else is held", async () => {
    const semaphore = new ByteSemaphore(100);
    await semaphore.acquire(1, { signal });
    const huge = semaphore.acquire(1000, { signal });
    semaphore.release(1);
    await huge;
    assert.equal(semaphore.tryAcquire(1), false);
    semaphore.release(1000);
    assert.equal(semaphore.tryAcquire(100), true);
  });

  test("acquire() rejects with the signal's reason and holds nothing, whether or not it was waiting", async () => {
    const semaphore = new ByteSemaphore(100);
    const reason = new Error("stop");
    await assert.rejects(semaphore.acquire(1, { signal: AbortSignal.abort(reason) }), reason);
    assert.equal(semaphore.heldBytes, 0);
    await semaphore.acquire(90, { signal });
    const controller = new AbortController();
    const waiting = semaphore.acquire(50, { signal: controller.signal });
    controller.abort(reason);
    await assert.rejects(waiting, reason);
    assert.deepEqual([semaphore.heldBytes, semaphore.waiting], [90, 0]);
  });

  test("acquire() wakes the waiters behind an aborted request", async () => {
    const semaphore = new ByteSemaphore(100);
    await semaphore.acquire(90, { signal });
    const controller = new AbortController();
    const first = semaphore.acquire(50, { signal: controller.signal });
    const second = semaphore.acquire(10, { signal });
    controller.abort(new Error("stop"));
    await assert.rejects(first);
    await second;
    assert.equal(semaphore.heldBytes, 100);
  });

  test("acquire() ignores an abort that comes after the grant", async () => {
    const semaphore = new ByteSemaphore(100);
    const controller = new AbortController();
    await semaphore.acquire(100, { signal });
    const waiting = semaphore.acquire(10, { signal: controller.signal });
    semaphore.release(100);
    controller.abort(new Error("late"));
    await waiting;
    assert.equal(semaphore.heldBytes, 10);
  });

  test("release() throws if more is released than is held", () => {
    const semaphore = new ByteSemaphore(100);
    assert.equal(semaphore.tryAcquire(10), true);
    assert.throws(() => semaphore.release(11), /released 11 bytes more than were held/);
  });

  test("stays within its limit and serves every waiter under random load", async () => {
    const random = seededRandom(42);
    const semaphore = new ByteSemaphore(1000);
    let served = 0;
    const user = async () => {
      for (let i = 0; i < 50; i += 1) {
        const bytes = 1 + Math.floor(random.next() * 700);
        await semaphore.acquire(bytes, { signal });
        assert.ok(semaphore.heldBytes <= 1000, `${semaphore.heldBytes} held`);
        if (random.next() < 0.5) await settle();
        semaphore.release(bytes);
        served += 1;
      }
    };
    await Promise.all(Array.from({ length: 20 }, user));
    assert.deepEqual([served, semaphore.heldBytes, semaphore.waiting], [1000, 0, 0]);
  });

  test("resize() grants what now fits, revokes nothing, and grants nothing at a limit of 0", async () => {
    const semaphore = new ByteSemaphore(100);
    await semaphore.acquire(80, { signal });
    semaphore.resize(50);
    assert.equal(semaphore.heldBytes, 80);
    let granted = 0;
    const waiting = [30, 200].map((bytes) => semaphore.acquire(bytes, { signal }).then(() => granted++));
    semaphore.resize(0);
    semaphore.release(80);
    await settle();
    assert.deepEqual([granted, semaphore.heldBytes, semaphore.tryAcquire(1)], [0, 0, false]);
    semaphore.resize(50);
    await waiting[0];
    assert.deepEqual([granted, semaphore.heldBytes], [1, 30]);
    semaphore.release(30);
    await waiting[1];
    assert.deepEqual([granted, semaphore.heldBytes], [2, 200]);
  });
});
