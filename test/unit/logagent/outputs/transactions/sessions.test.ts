import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TopicStatus } from "../../../../../logagent/outputs/output.ts";
import { CONSECUTIVE_FAILURES_MAX } from "../../../../../logagent/outputs/transactions/failure-history.ts";
import { LAST_ABORT_MS } from "../../../../../logagent/outputs/transactions/transaction-sink.ts";
import { ProducerLost } from "../../../../../logagent/outputs/transactions/transactional-destination.ts";
import { FakePositionedFile, Fixture, failing, LINGER_MS, NEVER, once, refusal } from "./fixture.ts";

const NO_RESPONSE = new ProducerLost("ETIMEDOUT", "The coordinator does not answer");

describe("TransactionSink.open()", () => {
  it("returns only its own identity's positions, without the run mark", async () => {
    const fixture = new Fixture();
    fixture.broker.positions.set("host/a", Buffer.from("7")).set("host2/a", Buffer.from("9"));
    assert.deepEqual((await fixture.opened()).positions, ["host/a=7"]);
  });

  it("reports why it waits, and recovers automatically", async () => {
    const fixture = new Fixture();
    const sink = fixture.sink();
    fixture.broker.hooks.fence = failing(refusal("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "wait"));
    const opening = sink.open(NEVER);
    await fixture.clock.advance(5_000);
    assert.partialDeepStrictEqual(sink.state, {
      kind: "opening",
      failure: { problem: { code: "transactional-id-not-authorized" } },
    });
    fixture.broker.hooks = {};
    await fixture.clock.advance(30_000);
    await opening;
    assert.deepEqual(sink.state, { kind: "open", failure: undefined });
  });

  it("accepts no lines from a file of the previous session", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened();
    const file = new FakePositionedFile("a");
    await sink.deliver(file.next("t", ["dropped with its session"]), NEVER);
    await sink.open(NEVER);
    const stop = new AbortController();
    const waiting = sink.deliver(file.next("t", ["behind a gap"]), stop);
    await fixture.clock.advance(10_000);
    stop.abort(new Error("the task stops"));
    await assert.rejects(waiting, /the task stops/);
    assert.deepEqual([fixture.broker.lines("t"), sink.inFlightBytes], [[], 0]);
  });
});

describe("A TransactionSink that loses its producer", () => {
  const cases: Readonly<Record<string, (fixture: Fixture) => Fixture["broker"]["hooks"]>> = {
    "to a timeout": ({ broker }) => ({ beforeCommit: once(() => broker.timeOut()) }),
    "while it is idle": ({ broker }) => ({ describe: () => broker.timeOut() }),
    "with a commit that did not arrive": () => ({ beforeCommit: once(failing(NO_RESPONSE)) }),
    "with a commit whose response was lost": () => ({ afterCommit: once(failing(NO_RESPONSE)) }),
  };
  for (const [name, hooksOf] of Object.entries(cases))
    it(`${name} continues, with each line once`, async () => {
      const fixture = new Fixture();
      const { sink, losses } = await fixture.opened();
      const file = new FakePositionedFile("a");
      fixture.broker.hooks = hooksOf(fixture);
      await sink.deliver(file.next("t", ["1"]), NEVER);
      await fixture.clock.advance(LINGER_MS);
      assert.deepEqual([sink.topic("t").kind, file.settledBytes], ["waiting", 0]);
      await sink.deliver(file.next("t", ["2"]), NEVER);
      await fixture.clock.advance(10_000);
      assert.deepEqual(
        [fixture.broker.lines("t"), losses, sink.topic("t").kind, sink.counts.fenced],
        [["1", "2"], [], "ready", 1],
      );
      file.assertComplete();
    });

  it("to a successor gives up without fencing it", async () => {
    const fixture = new Fixture();
    const { sink, losses } = await fixture.opened();
    const file = new FakePositionedFile("a");
    await sink.deliver(file.next("t", ["1"]), NEVER);
    await fixture.opened();
    await fixture.clock.advance(60_000);
    assert.deepEqual(
      [losses, fixture.broker.fences, fixture.broker.lines("t"), file.settledBytes],
      [["superseded"], 2, [], 0],
    );
    assert.deepEqual([sink.state.kind, sink.inFlightBytes], ["closed", 0]);
  });

  it("resends nothing if a successor ran between its check and its new epoch", async () => {
    const fixture = new Fixture();
    const { sink, losses } = await fixture.opened();
    const successor = async () => {
      const { sink: next } = await fixture.opened();
      await next.deliver(new FakePositionedFile("a").next("t", ["1"]), NEVER);
      await next.flush(NEVER);
    };
    fixture.broker.timeOut();
    fixture.broker.hooks.fence = once(successor);
    await sink.deliver(new FakePositionedFile("a").next("t", ["1"]), NEVER);
    await fixture.clock.advance(60_000);
    assert.deepEqual([losses, fixture.broker.lines("t")], [["superseded"], ["1"]]);
  });

  it("and its positions ends the session", async () => {
    const fixture = new Fixture();
    const { sink, losses } = await fixture.opened();
    fixture.broker.timeOut();
    fixture.broker.positions.clear();
    await sink.deliver(new FakePositionedFile("a").next("t", ["1"]), NEVER);
    await fixture.clock.advance(10_000);
    assert.deepEqual([losses, fixture.broker.lines("t")], [["in-doubt"], []]);
  });
});

describe("A TransactionSink with repeated failures", () => {
  const limits = { lingerMs: LINGER_MS, bytes: 64 * 1024, timeoutMs: 5_000 };
  const reasonOf = (status: TopicStatus) => (status.kind === "waiting" ? status.problem.message : "");

  it("has its lines reread for smaller transactions if a transaction batch is too large for the link", async () => {
    const fixture = new Fixture();
    const { sink, losses } = await fixture.opened({ limits });
    const lines = Array.from({ length: 40 }, (_, index) => `${index}`.padEnd(500));
    const ship = async (file: FakePositionedFile) => {
      for (const line of lines) await sink.deliver(file.next("t", [line]), NEVER);
      await fixture.clock.advance(60_000);
    };
    fixture.broker.hooks.send = async (_, sent) => {
      if (sent.length < lines.length / 2) return;
      await fixture.clock.sleep(limits.timeoutMs);
      fixture.broker.timeOut();
    };
    await ship(new FakePositionedFile("a"));
    assert.deepEqual([losses, fixture.broker.lines("t")], [["in-doubt"], []]);
    await sink.open(NEVER);
    await ship(new FakePositionedFile("a"));
    assert.deepEqual(fixture.broker.lines("t"), lines);
  });

  it("suggests raising timeoutMs and keeps its session if even the smallest transaction times out", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened({ limits });
    fixture.broker.hooks.send = async () => {
      await fixture.clock.sleep(limits.timeoutMs);
      fixture.broker.timeOut();
    };
    for (const state of ["closed", "open"]) {
      await sink.open(NEVER);
      await sink.deliver(new FakePositionedFile("a").next("t", ["1"]), NEVER);
      await fixture.clock.advance(60_000);
      assert.equal(sink.state.kind, state);
    }
    assert.match(reasonOf(sink.topic("t")), /raise sink\.transactions\.timeoutMs/);
  });

  it("names the transactional id if another identity keeps fencing it, even with commits in between", async () => {
    const fixture = new Fixture();
    const { sink } = await fixture.opened({ limits });
    const file = new FakePositionedFile("a");
    for (let fences = 1; fences <= CONSECUTIVE_FAILURES_MAX; fences++) {
      await fixture.opened({ identity: "other" });
      await sink.deliver(file.next("t", ["1"]), NEVER);
      await fixture.clock.advance(LINGER_MS);
      assert.equal(
        reasonOf(sink.topic("t")).includes("sink.transactions.id"),
        fences === CONSECUTIVE_FAILURES_MAX,
      );
      await fixture.clock.advance(5_000);
      file.assertComplete();
    }
  });
});

describe("TransactionSink.close()", () => {
  it("aborts the open transaction before it closes the destination, with a short timeout", async () => {
    const fixture = new Fixture();
    const calls: string[] = [];
    const close = async () => void calls.push("close");
    const { sink } = await fixture.opened({ destination: { ...fixture.broker.connect(), close } });
    fixture.broker.hooks.retire = () => new Promise(() => calls.push("retire"));
    const closing = sink.close();
    await fixture.clock.advance(LAST_ABORT_MS - 1);
    assert.deepEqual(calls, ["retire"]);
    await fixture.clock.advance(1);
    await closing;
    assert.deepEqual(calls, ["retire", "close"]);
  });
});

describe("TransactionSink.abandon()", () => {
  async function twoFiles() {
    const fixture = new Fixture();
    const { sink, losses } = await fixture.opened();
    const [gone, kept] = [new FakePositionedFile("gone"), new FakePositionedFile("kept")];
    for (const file of [gone, kept, gone, kept]) await sink.deliver(file.next("t", [file.id]), NEVER);
    return {
      fixture,
      sink,
      losses,
      gone,
      kept,
      abandon: () => sink.abandon({ topics: ["t"], files: [gone] }),
    };
  }

  for (const moment of ["before", "within"] as const)
    it(`drops only the lines of the given files, ${moment} their transaction`, async () => {
      const { fixture, sink, losses, gone, kept, abandon } = await twoFiles();
      if (moment === "before") abandon();
      else fixture.broker.hooks.put = once(abandon);
      await sink.flush(NEVER);
      assert.deepEqual(
        [fixture.broker.lines("t"), fixture.positionOf(gone), losses],
        [[kept.id, kept.id], undefined, []],
      );
      assert.deepEqual([gone.settledBytes, sink.inFlightBytes], [0, 0]);
      kept.assertComplete();
    });

  it("ends the session if the commit was already requested, and the next session has the position", async () => {
    const { fixture, sink, losses, gone, abandon } = await twoFiles();
    fixture.broker.hooks.beforeCommit = once(abandon);
    await fixture.clock.advance(LINGER_MS);
    assert.deepEqual([losses, gone.settledBytes], [["in-doubt"], 0]);
    const { positions } = await sink.open(NEVER);
    assert.equal(String(positions.find(({ key }) => String(key) === gone.key)?.value), String(gone.length));
  });

  it("does not fence a successor that started while the commit was in doubt", async () => {
    const { fixture, sink, abandon } = await twoFiles();
    fixture.broker.hooks.beforeCommit = once(abandon);
    await fixture.clock.advance(LINGER_MS);
    await fixture.opened();
    const { lost } = await sink.open(NEVER);
    assert.deepEqual([fixture.broker.fences, sink.state.kind], [2, "closed"]);
    assert.equal((await lost).kind, "superseded");
    await sink.open(NEVER);
    assert.deepEqual([fixture.broker.fences, sink.state.kind], [3, "open"]);
  });

  it("clears the failure of a topic that has no lines left", async () => {
    const { fixture, sink, gone, kept } = await twoFiles();
    fixture.broker.hooks.send = failing(refusal("TOPIC_AUTHORIZATION_FAILED", "wait"));
    await fixture.clock.advance(LINGER_MS);
    assert.equal(sink.topic("t").kind, "waiting");
    sink.abandon({ topics: ["t"], files: [gone, kept] });
    await sink.flush(NEVER);
    assert.deepEqual([sink.topic("t").kind, sink.inFlightBytes], ["ready", 0]);
  });
});
