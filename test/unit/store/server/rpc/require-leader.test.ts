import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { SoftState } from "../../../../../store/raft/types.ts";
import { LeaderLoss, requireLeader } from "../../../../../store/server/rpc/require-leader.ts";
import type { CallContext, Handler } from "../../../../../store/server/rpc/service.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { ClusterFixture, started } from "../cluster-fixture.ts";

const ELECTION_MS = 1_000;

/** Handlers wrapped by requireLeader(), on a member whose leader the test sets. */
class LeaderFixture {
  readonly clock = new SettlingClock();
  readonly #fixture = new ClusterFixture([started(1n)]);
  readonly #listeners = new Set<(state: SoftState) => void>();
  readonly leaderLoss: LeaderLoss;
  readonly table;
  responses = 0;

  constructor(leader: bigint) {
    this.#fixture.leader = leader;
    const self = this;
    const replica = {
      get status() {
        return self.#fixture.replica.status;
      },
      onLeadership: (listener: (state: SoftState) => void) => {
        this.#listeners.add(listener);
        return () => void this.#listeners.delete(listener);
      },
    };
    this.leaderLoss = new LeaderLoss({ replica, clock: this.clock, electionMs: ELECTION_MS });
    const echo: Handler = {
      kind: "stream",
      call: async (requests, respond) => {
        for await (const bytes of requests) await respond(bytes);
      },
    };
    const unary: Handler = { kind: "unary", call: async (bytes) => bytes };
    this.table = requireLeader(
      new Map<string, Handler>([
        ["/unary", unary],
        ["/stream", echo],
      ]),
      { replica, leaderLoss: this.leaderLoss },
    );
  }

  follow(leader: bigint): void {
    this.#fixture.leader = leader;
    for (const listener of this.#listeners) listener(this.#fixture.replica.status);
  }

  unary(context: CallContext): Promise<Uint8Array> {
    const handler = this.table.get("/unary");
    assert.ok(handler?.kind === "unary");
    return handler.call(Buffer.from("x"), context);
  }

  stream(requests: AsyncIterable<Uint8Array>, context: CallContext): Promise<void> {
    const handler = this.table.get("/stream");
    assert.ok(handler?.kind === "stream");
    const respond = async () => {
      this.responses += 1;
    };
    return handler.call(requests, respond, context);
  }
}

function contextOf(required: boolean, signal = new AbortController().signal): CallContext {
  const metadata = new Map<string, string>(required ? [["hasleader", "true"]] : []);
  return { metadata, signal, peer: "test" };
}

/** Yields one request, then waits until the call is aborted. */
async function* silent(signal: AbortSignal): AsyncGenerator<Uint8Array> {
  yield Buffer.from("x");
  if (!signal.aborted) await once(signal, "abort");
  throw signal.reason;
}

async function* none(): AsyncGenerator<Uint8Array> {
  // No requests.
}

test("requireLeader() rejects only hasleader calls while there is no leader", async () => {
  const fixture = new LeaderFixture(0n);
  await using _ = fixture.leaderLoss;
  await assert.rejects(fixture.unary(contextOf(true)), { code: "NoLeader" });
  await assert.rejects(fixture.stream(none(), contextOf(true)), { code: "NoLeader" });
  await fixture.unary(contextOf(false));
  await fixture.stream(none(), contextOf(false));
  fixture.follow(2n);
  await fixture.unary(contextOf(true));
  await fixture.stream(none(), contextOf(true));
});

test("requireLeader() ends only hasleader streams, three election timeouts after the leader is lost", async () => {
  const fixture = new LeaderFixture(2n);
  await using _ = fixture.leaderLoss;
  const call = new AbortController();
  const ends: string[] = [];
  const open = (name: string, required: boolean) =>
    fixture.stream(silent(call.signal), contextOf(required, call.signal)).then(
      () => ends.push(`${name}: ok`),
      (error: Error) => ends.push(`${name}: ${error.message}`),
    );
  const streams = [open("led", true), open("free", false)];
  await fixture.clock.advance(10 * ELECTION_MS);
  assert.equal(fixture.responses, 2);
  fixture.follow(0n);
  await fixture.clock.advance(2.5 * ELECTION_MS);
  fixture.follow(3n);
  await fixture.clock.advance(10 * ELECTION_MS);
  assert.deepEqual(ends, []);
  fixture.follow(0n);
  await fixture.clock.advance(3 * ELECTION_MS);
  assert.deepEqual(ends, ["led: etcdserver: no leader"]);
  call.abort(new Error("gone"));
  await Promise.all(streams);
  assert.deepEqual(ends, ["led: etcdserver: no leader", "free: gone"]);
});

test("requireLeader() ends a stream when its client cancels", async () => {
  const fixture = new LeaderFixture(2n);
  await using _ = fixture.leaderLoss;
  const call = new AbortController();
  const stream = assert.rejects(fixture.stream(silent(call.signal), contextOf(true, call.signal)), {
    message: "gone",
  });
  await fixture.clock.advance(0);
  call.abort(new Error("gone"));
  await stream;
});
