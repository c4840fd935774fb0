import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MemoryBudget } from "../../../../../logagent/outputs/batching/memory-budget.ts";

const signal = new AbortController().signal;
const isPaused = () => false;

/** Whether `promise` resolves within one turn of the event loop. */
async function isSettled(promise: Promise<void>): Promise<boolean> {
  let settled = false;
  void promise.then(
    () => {
      settled = true;
    },
    () => undefined,
  );
  await new Promise((resolve) => setImmediate(resolve));
  return settled;
}

describe("MemoryBudget", () => {
  it("acquire() leaves capacity for others, however many accounts are stuck", async () => {
    const bytes = new MemoryBudget(1_000_000);
    for (let i = 0; i < 10; i++) {
      const stuck = bytes.newAccount();
      while (bytes.tryAcquire([{ account: stuck, bytes: 10_000 }], isPaused));
      assert.ok(stuck.heldBytes > 0);
    }
    assert.ok(bytes.heldBytes < 950_000, `${bytes.heldBytes} bytes are held`);
    await bytes.acquire([{ account: bytes.newAccount(), bytes: 10_000 }], { signal, isPaused });
  });

  it("tryAcquire() limits one account to a fifth of the budget", () => {
    const bytes = new MemoryBudget(1_000_000);
    const account = bytes.newAccount();
    while (bytes.tryAcquire([{ account, bytes: 1_000 }], isPaused));
    assert.ok(account.heldBytes > 190_000 && account.heldBytes <= 200_000, `${account.heldBytes} bytes`);
  });

  it("resize() grants nothing above a lowered limit, and wakes waiters when it is raised", async () => {
    const bytes = new MemoryBudget(1_000);
    const holder = bytes.newAccount();
    await bytes.acquire([{ account: holder, bytes: 200 }], { signal, isPaused });
    bytes.resize(100);
    const waiting = bytes.acquire([{ account: bytes.newAccount(), bytes: 50 }], { signal, isPaused });
    assert.ok(!(await isSettled(waiting)));
    bytes.resize(250);
    assert.ok(await isSettled(waiting));
    assert.equal(bytes.heldBytes, 250);
  });

  it("acquire() skips an account that has used its share, and is FIFO within an account", async () => {
    const bytes = new MemoryBudget(1_000);
    const busy = bytes.newAccount();
    await bytes.acquire([{ account: busy, bytes: 200 }], { signal, isPaused });
    const first = bytes.acquire([{ account: busy, bytes: 100 }], { signal, isPaused });
    const second = bytes.acquire([{ account: busy, bytes: 1 }], { signal, isPaused });
    const other = bytes.acquire([{ account: bytes.newAccount(), bytes: 100 }], { signal, isPaused });
    assert.deepEqual(await Promise.all([first, second, other].map(isSettled)), [false, false, true]);
    bytes.release(busy, 200);
    assert.deepEqual(await Promise.all([first, second].map(isSettled)), [true, true]);
  });

  it("acquire() grants a request larger than the limit once nothing else is held", async () => {
    const bytes = new MemoryBudget(1_000);
    const a = bytes.newAccount();
    await bytes.acquire([{ account: a, bytes: 10 }], { signal, isPaused });
    const large = bytes.acquire([{ account: bytes.newAccount(), bytes: 5_000 }], { signal, isPaused });
    const behind = bytes.acquire([{ account: bytes.newAccount(), bytes: 1 }], { signal, isPaused });
    assert.deepEqual(await Promise.all([large, behind].map(isSettled)), [false, false]);
    bytes.release(a, 10);
    assert.deepEqual(await Promise.all([large, behind].map(isSettled)), [true, false]);
  });

  it("acquire() waits while paused, until wake()", async () => {
    const bytes = new MemoryBudget(1_000);
    let paused = true;
    const account = bytes.newAccount();
    const waiting = bytes.acquire([{ account, bytes: 10 }], { signal, isPaused: () => paused });
    assert.equal(await isSettled(waiting), false);
    paused = false;
    bytes.wake();
    await waiting;
    assert.equal(account.heldBytes, 10);
  });

  it("acquire() rejects with the signal's reason and holds nothing", async () => {
    const bytes = new MemoryBudget(1_000);
    const aborter = new AbortController();
    const waiting = bytes.acquire([{ account: bytes.newAccount(), bytes: 10 }], {
      signal: aborter.signal,
      isPaused: () => true,
    });
    aborter.abort(new Error("enough"));
    await assert.rejects(waiting, { message: "enough" });
    assert.deepEqual([bytes.heldBytes, bytes.waiting], [0, 0]);
  });

  it("fail() rejects every waiter", async () => {
    const bytes = new MemoryBudget(1_000);
    const waiting = bytes.acquire([{ account: bytes.newAccount(), bytes: 10 }], {
      signal,
      isPaused: () => true,
    });
    bytes.fail(new Error("closing"));
    await assert.rejects(waiting, { message: "closing" });
  });
});
