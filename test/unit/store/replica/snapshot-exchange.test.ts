import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import type { SnapshotContent } from "../../../../store/peer/transport.ts";
import type { HardState, SnapshotMessage, SnapshotMeta } from "../../../../store/raft/types.ts";
import { type OutgoingSnapshot, SnapshotExchange } from "../../../../store/replica/snapshot-exchange.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { NO_PEERS, NO_SNAPSHOTS } from "../../../support/raft/no-peers.ts";
import { turns } from "./replica-fixture.ts";

const CONF_STATE = {
  voters: [1n, 2n],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

function at(index: number): SnapshotMeta {
  return { index, term: 1, confState: CONF_STATE };
}

function message(to: bigint, index = 5): SnapshotMessage {
  return { kind: "snapshot", from: 1n, to, term: 3, snapshot: at(index) };
}

interface Delivery {
  readonly message: SnapshotMessage;
  readonly signal: AbortSignal;
  readonly done: PromiseWithResolvers<void>;
}

/** A SnapshotExchange whose snapshot creation and transfers are completed by the test. */
class Fixture {
  readonly events: string[] = [];
  readonly logged: Record<string, unknown>[] = [];
  readonly deliveries: Delivery[] = [];
  readonly making: PromiseWithResolvers<void>[] = [];
  readonly clock = new ManualClock();
  readonly exchange: SnapshotExchange;
  isMadeAtOnce = true;

  constructor() {
    this.exchange = new SnapshotExchange({
      store: {
        ...NO_SNAPSHOTS,
        create: ({ signal }) => this.#make(signal),
        install: async ({ index }) => void this.events.push(`install ${index}`),
      },
      wal: {
        reset: async ({
          to,
          hardState,
        }: {
          readonly to: { readonly index: number };
          readonly hardState: HardState;
        }) => {
          this.events.push(`reset to ${to.index}, commit ${hardState.commit}`);
        },
      },
      transport: {
        ...NO_PEERS,
        sendSnapshot: (sent, _content, { signal }) => {
          const done = Promise.withResolvers<void>();
          this.deliveries.push({ message: sent, signal, done });
          return done.promise;
        },
      },
      clock: this.clock,
      logger: pino({ level: "info" }, { write: (line) => void this.logged.push(JSON.parse(line)) }),
      onSent: (to, outcome) => this.events.push(`${outcome} to ${to}`),
    });
  }

  get warnings(): readonly unknown[] {
    return this.logged.filter(({ level }) => level === 40).map(({ reason }) => reason);
  }

  async #make(signal: AbortSignal): Promise<OutgoingSnapshot> {
    const gate = Promise.withResolvers<void>();
    this.making.push(gate);
    signal.addEventListener("abort", () => gate.reject(signal.reason), { once: true });
    if (this.isMadeAtOnce) gate.resolve();
    await gate.promise;
    return { meta: at(7), content: CONTENT, remove: async () => void this.events.push("removed") };
  }
}

const CONTENT: SnapshotContent = {
  bytes: 1,
  body: (async function* () {
    yield Buffer.of(7);
  })(),
};

suite("SnapshotExchange.send()", () => {
  test("sends a fresh snapshot with its own metadata, removes the copy, and reports delivery", async () => {
    const fixture = new Fixture();
    fixture.exchange.send(message(2n));
    await turns(1);
    const [delivery] = fixture.deliveries;
    assert.deepEqual(delivery?.message, { ...message(2n), snapshot: at(7) });
    assert.deepEqual(fixture.events, []);
    delivery?.done.resolve();
    await turns(1);
    assert.deepEqual(fixture.events, ["removed", "delivered to 2"]);
  });

  test("fails a second transfer to the same follower immediately, but allows one to another", async () => {
    const fixture = new Fixture();
    fixture.exchange.send(message(2n));
    await turns(1);
    fixture.exchange.send(message(2n));
    assert.deepEqual(fixture.events, ["failed to 2"]);
    fixture.exchange.send(message(3n));
    await turns(1);
    assert.equal(fixture.deliveries.length, 2);
    for (const { done } of fixture.deliveries) done.resolve();
    await turns(1);
    fixture.exchange.send(message(2n));
    await turns(1);
    assert.equal(fixture.deliveries.length, 3, "the first is over");
  });

  test("reports and logs a failure to send or to create a snapshot", async () => {
    const fixture = new Fixture();
    fixture.exchange.send(message(2n));
    await turns(1);
    fixture.deliveries[0]?.done.reject(new Error("it is full there"));
    await turns(1);
    assert.deepEqual(fixture.events, ["removed", "failed to 2"]);
    fixture.isMadeAtOnce = false;
    fixture.exchange.send(message(2n));
    fixture.making[1]?.reject(new Error("it is full here"));
    await turns(1);
    fixture.clock.advance(100);
    await turns(1);
    assert.deepEqual(fixture.events, ["removed", "failed to 2", "failed to 2"]);
    assert.deepEqual(fixture.warnings, ["it is full there", "it is full here"]);
  });

  test("backs off on consecutive failures, so that a follower with a full disk is not flooded", async () => {
    const fixture = new Fixture();
    const fail = async () => {
      fixture.exchange.send(message(2n));
      await turns(1);
      fixture.deliveries.at(-1)?.done.reject(new Error("it is full there"));
      await turns(1);
    };
    const reportedAfter = async (waitMs: number) => {
      fixture.events.length = 0;
      fixture.clock.advance(waitMs - 1);
      await turns(1);
      assert.deepEqual(fixture.events, []);
      fixture.clock.advance(1);
      await turns(1);
      assert.deepEqual(fixture.events, ["failed to 2"]);
    };
    await fail();
    assert.deepEqual(fixture.events, ["removed", "failed to 2"], "the first one at once");
    for (const waitMs of [100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000]) {
      await fail();
      await reportedAfter(waitMs);
    }
    fixture.exchange.send(message(2n));
    await turns(1);
    fixture.deliveries.at(-1)?.done.resolve();
    await turns(1);
    fixture.events.length = 0;
    await fail();
    assert.deepEqual(fixture.events, ["removed", "failed to 2"], "a delivery resets the backoff");
  });
});

suite("SnapshotExchange.close()", () => {
  test("aborts creation and transfers, removes the copies, and reports nothing", async () => {
    const fixture = new Fixture();
    fixture.exchange.send(message(2n));
    await turns(1);
    fixture.isMadeAtOnce = false;
    fixture.exchange.send(message(3n));
    let isClosed = false;
    const closing = fixture.exchange.close().then(() => {
      isClosed = true;
    });
    await turns(1);
    assert.equal(isClosed, false, "the transport still has one");
    const [delivery] = fixture.deliveries;
    assert.equal(delivery?.signal.aborted, true);
    delivery?.done.reject(delivery.signal.reason);
    await closing;
    assert.deepEqual([fixture.events, fixture.warnings], [["removed"], []]);
    await fixture.exchange.close();
  });
});

suite("SnapshotExchange.install()", () => {
  test("resets the WAL before it replaces the state", async () => {
    const fixture = new Fixture();
    await fixture.exchange.install(at(9), { term: 4, vote: 0n, commit: 9 });
    assert.deepEqual(fixture.events, ["reset to 9, commit 9", "install 9"]);
  });
});
