import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { ProgressView } from "../../../../store/raft/progress.ts";
import type { ConfState, RaftCore, RaftStatus, Role } from "../../../../store/raft/types.ts";
import { Leadership } from "../../../../store/replica/leadership.ts";
import { SettlingClock } from "../../../support/fakes/settling-clock.ts";

const TICK_MS = 100;
const ELECTION_TICKS = 10;
const ELECTION_MS = TICK_MS * ELECTION_TICKS;
const { signal } = new AbortController();

interface Follower {
  readonly match: number;
  readonly isLearner?: boolean;
  readonly isActive?: boolean;
}

/** A fake core with a settable status, which records transfers and campaigns. */
class Fixture {
  readonly clock = new SettlingClock();
  readonly transfers: bigint[] = [];
  campaigns = 0;
  role: Role = "leader";
  leader = 1n;
  transferee = 0n;
  voters: bigint[] = [1n, 2n, 3n];
  votersOutgoing: bigint[] = [];
  followers: Record<string, Follower> = {};
  /** Members without a connection. */
  readonly offline = new Set<bigint>();
  onTransfer: (to: bigint) => void = () => undefined;
  readonly leadership: Leadership;

  constructor() {
    this.leadership = new Leadership({
      core: this.#core(),
      transport: { isActive: (id) => !this.offline.has(id) },
      clock: this.clock,
      limits: { tickMs: TICK_MS, electionTicks: ELECTION_TICKS },
    });
  }

  /** Reports a leader change. */
  learns(leader: bigint): void {
    this.leader = leader;
    this.leadership.changed({ role: leader === 1n ? "leader" : "follower", leader, term: 1 });
  }

  /** Advances the clock, and runs the timers that become due. */
  after(ms: number): Promise<void> {
    return this.clock.advance(ms);
  }

  #core(): RaftCore {
    const fixture = this;
    const core: Pick<RaftCore, "status" | "confState" | "progress" | "transferLeader" | "campaign"> = {
      get status(): RaftStatus {
        const { role, leader, transferee } = fixture;
        const rest = { term: 1, vote: 0n, commit: 9, applied: 9, lastIndex: 9, isLearner: false };
        return { id: 1n, role, leader, transferee, ...rest };
      },
      get confState(): ConfState {
        const { voters, votersOutgoing } = fixture;
        return { voters, votersOutgoing, learners: [], learnersNext: [], autoLeave: false };
      },
      progress: () => new Map(Object.entries(fixture.followers).map(([id, one]) => [BigInt(id), view(one)])),
      transferLeader: (to) => {
        fixture.transfers.push(to);
        fixture.onTransfer(to);
      },
      campaign: () => {
        fixture.campaigns += 1;
      },
    };
    return core as RaftCore;
  }
}

function view({ match, isLearner = false, isActive = true }: Follower): ProgressView {
  return { match, isLearner, recentActive: isActive } as ProgressView;
}

suite("Leadership.timeoutError()", () => {
  test("returns TimeoutLeaderFail for requests made up to two election timeouts before a leader change", async () => {
    const fixture = new Fixture();
    fixture.learns(2n);
    await fixture.after(10_000);
    fixture.learns(0n);
    await fixture.after(500);
    fixture.learns(3n);
    const electedMs = 10_500;
    const codes = [-2 * ELECTION_MS, -2 * ELECTION_MS + 1, -1, 0, 1].map(
      (ms) => fixture.leadership.timeoutError(electedMs + ms).code,
    );
    assert.deepEqual(codes, ["Timeout", "TimeoutLeaderFail", "TimeoutLeaderFail", "Timeout", "Timeout"]);
    assert.equal(
      fixture.leadership.timeoutError(electedMs - 1).message,
      "etcdserver: request timed out, possibly due to previous leader failure",
    );
  });

  test("returns Timeout if no leader has been elected", async () => {
    const fixture = new Fixture();
    await fixture.after(5000);
    assert.equal(fixture.leadership.timeoutError(4000).code, "Timeout");
    fixture.learns(0n);
    assert.equal(fixture.leadership.timeoutError(4000).code, "Timeout");
  });

  test("does not treat a repeated report of the same leader as a change", async () => {
    const fixture = new Fixture();
    fixture.learns(2n);
    await fixture.after(10_000);
    fixture.learns(2n);
    assert.equal(fixture.leadership.timeoutError(9_900).code, "Timeout");
    fixture.learns(0n);
    fixture.learns(2n);
    assert.equal(fixture.leadership.timeoutError(9_900).code, "TimeoutLeaderFail", "it was lost in between");
  });
});

suite("Leadership.waitForLeader()", () => {
  test("resolves when the given member leads, even after other leaders", async () => {
    const fixture = new Fixture();
    let isReached = false;
    const reached = fixture.leadership.waitForLeader(3n, { signal }).then(() => {
      isReached = true;
    });
    fixture.leader = 2n;
    await fixture.after(300);
    assert.equal(isReached, false);
    fixture.leader = 3n;
    await fixture.after(TICK_MS);
    assert.equal(isReached, true);
    await reached;
    await fixture.leadership.waitForLeader(3n, { signal });
  });

  test("rejects with TimeoutLeaderTransfer after an election timeout", async () => {
    const fixture = new Fixture();
    const reached = fixture.leadership.waitForLeader(3n, { signal });
    let isOver = false;
    const rejected = assert.rejects(reached, { code: "TimeoutLeaderTransfer" }).then(() => {
      isOver = true;
    });
    await fixture.after(ELECTION_MS - 1);
    assert.equal(isOver, false);
    await fixture.after(1);
    await rejected;
  });

  test("rejects with the signal's reason", async () => {
    const fixture = new Fixture();
    const controller = new AbortController();
    const reason = new Error("gone");
    const rejected = assert.rejects(
      fixture.leadership.waitForLeader(3n, { signal: controller.signal }),
      reason,
    );
    controller.abort(reason);
    await rejected;
  });
});

suite("Leadership.handOver()", () => {
  test("picks the active voter with the longest log, and waits for it", async () => {
    const fixture = new Fixture();
    fixture.followers = {
      1: { match: 9 },
      2: { match: 5 },
      3: { match: 8 },
      4: { match: 9, isLearner: true },
      5: { match: 9, isActive: false },
    };
    let isOver = false;
    const over = fixture.leadership.handOver().then(() => {
      isOver = true;
    });
    assert.deepEqual(fixture.transfers, [3n]);
    await fixture.after(TICK_MS);
    assert.equal(isOver, false);
    fixture.leader = 3n;
    await fixture.after(TICK_MS);
    await over;
  });

  test("gives up after an election timeout, without an error", async () => {
    const fixture = new Fixture();
    fixture.followers = { 2: { match: 5 } };
    const over = fixture.leadership.handOver();
    await fixture.after(ELECTION_MS);
    await over;
    assert.deepEqual(fixture.transfers, [2n]);
  });

  test("does nothing without an eligible voter, or on a follower", async () => {
    const fixture = new Fixture();
    fixture.followers = {
      1: { match: 9 },
      2: { match: 9, isActive: false },
      3: { match: 9, isLearner: true },
    };
    await fixture.leadership.handOver();
    fixture.followers = { 2: { match: 9 } };
    fixture.role = "follower";
    await fixture.leadership.handOver();
    assert.deepEqual(fixture.transfers, []);
  });
});

suite("Leadership.tick()", () => {
  test("transfers leadership to one voter at a time once this leader is no longer a voter", () => {
    const fixture = new Fixture();
    fixture.voters = [2n, 3n];
    fixture.onTransfer = (to) => {
      fixture.transferee = to;
    };
    fixture.leadership.tick();
    assert.deepEqual(fixture.transfers, [], "nobody is heard of");
    fixture.followers = { 2: { match: 5 }, 3: { match: 4 } };
    fixture.leadership.tick();
    fixture.leadership.tick();
    assert.deepEqual(fixture.transfers, [2n]);
    fixture.transferee = 0n;
    fixture.followers = { 2: { match: 5, isActive: false }, 3: { match: 4 } };
    fixture.leadership.tick();
    assert.deepEqual(fixture.transfers, [2n, 3n], "the core gave up on the first");
  });

  test("does nothing on a leader that is a voter, or on a removed follower", () => {
    const fixture = new Fixture();
    fixture.followers = { 2: { match: 5 } };
    fixture.leadership.tick();
    fixture.voters = [2n, 3n];
    fixture.role = "follower";
    fixture.leadership.tick();
    assert.deepEqual(fixture.transfers, []);
  });
});

suite("Leadership.membersChanged()", () => {
  test("campaigns when there is one voter, and not before a joint configuration is left", () => {
    const fixture = new Fixture();
    fixture.leadership.membersChanged();
    fixture.voters = [1n];
    fixture.votersOutgoing = [1n, 2n, 3n];
    fixture.leadership.membersChanged();
    assert.equal(fixture.campaigns, 0);
    fixture.votersOutgoing = [];
    fixture.leadership.membersChanged();
    assert.equal(fixture.campaigns, 1);
  });
});

suite("Leadership.on()", () => {
  test("reports each change until unsubscribed, even from within the listener", () => {
    const fixture = new Fixture();
    const [all, some]: [bigint[], bigint[]] = [[], []];
    fixture.leadership.on(({ leader }) => void all.push(leader));
    const end = fixture.leadership.on(({ leader }) => {
      some.push(leader);
      if (leader === 0n) end();
    });
    for (const leader of [2n, 0n, 3n]) fixture.learns(leader);
    assert.deepEqual(
      [all, some],
      [
        [2n, 0n, 3n],
        [2n, 0n],
      ],
    );
  });
});

test("timeoutError() returns TimeoutConnectionLost if a follower lost its leader connection during the wait", async () => {
  const fixture = new Fixture();
  fixture.learns(2n);
  await fixture.after(60_000);
  const before = fixture.clock.monotonicMs();
  fixture.offline.add(2n);
  fixture.leadership.tick();
  assert.equal(fixture.leadership.timeoutError(before - 1).code, "TimeoutConnectionLost");
  fixture.offline.clear();
  await fixture.after(TICK_MS);
  fixture.leadership.tick();
  assert.equal(fixture.leadership.timeoutError(before - 1).code, "TimeoutConnectionLost");
  assert.equal(fixture.leadership.timeoutError(before + 1).code, "Timeout");
  fixture.offline.add(3n);
  fixture.leadership.tick();
  assert.equal(fixture.leadership.timeoutError(before + 1).code, "Timeout");
});

test("timeoutError() returns TimeoutConnectionLost if a leader is not connected to a quorum", async () => {
  const fixture = new Fixture();
  fixture.learns(1n);
  await fixture.after(60_000);
  const before = fixture.clock.monotonicMs() - 1;
  fixture.offline.add(2n);
  fixture.leadership.tick();
  assert.equal(fixture.leadership.timeoutError(before).code, "Timeout");
  fixture.offline.add(3n);
  fixture.leadership.tick();
  assert.equal(fixture.leadership.timeoutError(before).code, "TimeoutConnectionLost");
});
