import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { WaitingReads } from "../../../../store/replica/waiting-reads.ts";

const options = { deadlineMs: 100, caller: new AbortController() };

/** WaitingReads with a fake core that accepts every read index request. */
class Fixture {
  readonly requests: bigint[] = [];
  readonly served: string[] = [];
  readonly reads: WaitingReads;
  #context = 0n;

  constructor() {
    this.reads = new WaitingReads(() => {
      this.#context += 1n;
      return this.#context;
    });
  }

  requestIndex(nowMs = 0): void {
    this.reads.requestIndex((context) => {
      this.requests.push(context);
      return "accepted";
    }, nowMs);
  }

  /** Adds a reader, and records its name when it is served. */
  add(name: string, signal?: AbortSignal): Promise<void> {
    const reader = this.reads.add({ ...options, caller: signal === undefined ? options.caller : { signal } });
    return reader.then(() => void this.served.push(name));
  }
}

suite("WaitingReads", () => {
  test("a reader that arrives after a read index request is not served by that index", async () => {
    const fixture = new Fixture();
    const { reads } = fixture;
    const early = fixture.add("early");
    fixture.requestIndex();
    const late = fixture.add("late");
    fixture.requestIndex();
    assert.deepEqual(fixture.requests, [1n], "one batch at a time");
    reads.handleReadState({ context: 1n, index: 5 });
    reads.appliedTo(4);
    assert.equal(reads.size, 2);
    reads.appliedTo(5);
    await early;
    assert.deepEqual(fixture.served, ["early"]);
    fixture.requestIndex();
    reads.handleReadState({ context: 2n, index: 5 });
    reads.appliedTo(5);
    await late;
    assert.deepEqual([fixture.requests, reads.size], [[1n, 2n], 0]);
  });

  for (const refusal of ["noLeader", "tooMany"] as const) {
    test(`requestIndex() keeps the batch queued after "${refusal}", and retries with a new context`, async () => {
      const fixture = new Fixture();
      const reader = fixture.add("reader");
      fixture.reads.requestIndex(() => refusal, 0);
      const joined = fixture.add("joined");
      fixture.requestIndex();
      assert.deepEqual(fixture.requests, [2n]);
      fixture.reads.handleReadState({ context: 2n, index: 1 });
      fixture.reads.appliedTo(1);
      await Promise.all([reader, joined]);
    });
  }

  test("requestIndex() sends nothing if no reader is waiting", () => {
    const fixture = new Fixture();
    fixture.requestIndex();
    assert.deepEqual(fixture.requests, []);
  });

  test("retry() repeats only a request that was sent before the given time", () => {
    const fixture = new Fixture();
    void fixture.add("reader");
    fixture.requestIndex(100);
    fixture.reads.retry(100);
    fixture.requestIndex(150);
    assert.deepEqual(fixture.requests, [1n]);
    fixture.reads.retry(101);
    fixture.requestIndex(150);
    assert.deepEqual(fixture.requests, [1n, 2n]);
    fixture.reads.retry(150);
    fixture.requestIndex(200);
    assert.deepEqual(fixture.requests, [1n, 2n], "it is as young as its last question");
  });

  test("retry() merges newer readers into the batch, and ignores a late response to the old request", async () => {
    const fixture = new Fixture();
    const first = fixture.add("first");
    fixture.requestIndex();
    const second = fixture.add("second");
    fixture.reads.retry();
    fixture.requestIndex();
    fixture.reads.handleReadState({ context: 1n, index: 1 });
    fixture.reads.appliedTo(1);
    assert.equal(fixture.reads.size, 2, "a response to the old request is ignored");
    fixture.reads.handleReadState({ context: 2n, index: 3 });
    fixture.reads.handleReadState({ context: 2n, index: 9 });
    fixture.reads.appliedTo(3);
    await Promise.all([first, second]);
    assert.deepEqual([fixture.requests, fixture.reads.size], [[1n, 2n], 0]);
  });

  test("retry() skips readers whose index is known", async () => {
    const fixture = new Fixture();
    const reader = fixture.add("reader");
    fixture.requestIndex();
    fixture.reads.handleReadState({ context: 1n, index: 4 });
    fixture.reads.retry();
    fixture.requestIndex();
    assert.deepEqual(fixture.requests, [1n]);
    fixture.reads.appliedTo(4);
    await reader;
  });

  for (const state of ["queued", "requested", "indexed", "merged", "merged and requested"] as const) {
    test(`a reader that aborts while it is ${state} is removed`, async () => {
      const fixture = new Fixture();
      const controller = new AbortController();
      const reason = new Error("gone");
      if (state.startsWith("merged")) {
        void fixture.add("of the older batch");
        fixture.requestIndex();
      }
      const reader = fixture.add("quitter", controller.signal);
      if (state.startsWith("merged")) fixture.reads.retry();
      if (state === "requested" || state === "indexed" || state === "merged and requested")
        fixture.requestIndex();
      if (state === "indexed") fixture.reads.handleReadState({ context: 1n, index: 9 });
      const others = state.startsWith("merged") ? 1 : 0;
      assert.equal(fixture.reads.size, others + 1);
      controller.abort(reason);
      await assert.rejects(reader, reason);
      assert.equal(fixture.reads.size, others);
    });
  }

  test("expire() rejects overdue readers with Timeout, in every state", async () => {
    const { reads } = new Fixture();
    const indexed = reads.add(options);
    reads.requestIndex(() => "accepted", 0);
    reads.handleReadState({ context: 1n, index: 9 });
    const requests = reads.add({ ...options, deadlineMs: 200 });
    reads.requestIndex(() => "accepted", 0);
    const gathering = reads.add({ ...options, deadlineMs: 300 });
    reads.expire(99);
    assert.equal(reads.size, 3);
    reads.expire(250);
    await assert.rejects(indexed, { code: "Timeout" });
    await assert.rejects(requests, { code: "Timeout" });
    assert.equal(reads.size, 1);
    reads.expire(300);
    await assert.rejects(gathering, { code: "Timeout" });
  });
});
