import { setTimeout as sleep } from "node:timers/promises";
import type { LocalMember } from "../../../scripts/demo/cluster/local-member.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import type { PeerLink } from "../../support/faults/peer-network.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";

/** The members that a fault can target. */
interface Targets {
  readonly fixture: ClusterFixture;
  readonly leader: LocalMember;
  readonly followers: readonly [LocalMember, LocalMember];
}

/** A fault that is injected and later healed. */
export interface Fault {
  /** Resolves once the fault is in effect. */
  begin(targets: Targets): Promise<void> | void;
  /** Minimum duration. The fault also lasts until writes succeed again. */
  readonly lastsMs: number;
  end(targets: Targets): Promise<void> | void;
}

/** Longer than the longest randomized election timeout. */
const PAUSE_MS = 2_500;
const CUT_MS = 2_500;
const SLOW_MS = 2_000;
const SYNC_DELAY_MS = 300;
const FULL_ENDS_MS = 20_000;
const FILL_BYTES = 200_000;
const FILL_RETRY_MS = 50;
const FILLER_LIMITS = { dialTimeoutMs: 500, tryTimeoutMs: 1_000, callTimeoutMs: 2_000, backoffMaxMs: 200 };
/** Leaves room for a few writes, so that the disk fills up in the middle of one. */
const FULL_BYTES = 2_000;

export const FAULTS = {
  "leader killed": killed(({ leader }) => leader),
  "follower killed": killed(({ followers: [follower] }) => follower),
  "leader paused": paused(({ leader }) => leader),
  "follower paused": paused(({ followers: [follower] }) => follower),
  "leader cut from both": cut(({ leader, followers: [a, b] }) => [
    ...between(leader, a),
    ...between(leader, b),
  ]),
  "leader cut from one": cut(({ leader, followers: [a] }) => between(leader, a)),
  "followers cut from each other": cut(({ followers: [a, b] }) => between(a, b)),
  "leader is not heard": cut(({ leader, followers: [a, b] }) => [oneWay(leader, a), oneWay(leader, b)]),
  "leader does not hear": cut(({ leader, followers: [a, b] }) => [oneWay(a, leader), oneWay(b, leader)]),
  "follower is not heard": cut(({ leader, followers: [a, b] }) => [oneWay(a, leader), oneWay(a, b)]),
  "leader's disk full": diskFull(({ leader }) => leader),
  "follower's disk full": diskFull(({ followers: [follower] }) => follower),
  "leader's disk slow": diskSlow(({ leader }) => leader),
  "follower's disk slow": diskSlow(({ followers: [follower] }) => follower),
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

/** Faults that must depose the leader. If no election follows, the injection did not work. */
export const DEPOSING: ReadonlySet<FaultName> = new Set<FaultName>([
  "leader killed",
  "leader paused",
  "leader cut from both",
  "leader is not heard",
  "leader does not hear",
  "leader's disk full",
]);

type Choice = (targets: Targets) => LocalMember;

function killed(choose: Choice): Fault {
  return {
    begin: (targets) => choose(targets).kill(),
    lastsMs: 0,
    end: (targets) => choose(targets).start(),
  };
}

function paused(choose: Choice): Fault {
  return {
    begin: (targets) => choose(targets).pause(),
    lastsMs: PAUSE_MS,
    end: (targets) => choose(targets).resume(),
  };
}

function cut(choose: (targets: Targets) => readonly PeerLink[]): Fault {
  return {
    begin: (targets) => targets.fixture.wires.cut(choose(targets)),
    lastsMs: CUT_MS,
    end: ({ fixture }) => fixture.wires.heal(),
  };
}

/**
 * The member must exit when it cannot persist a write, and is restarted once space is free. Its WAL segment is
 * preallocated, so large values are written to make its files grow.
 */
function diskFull(choose: Choice): Fault {
  return {
    begin: async (targets) => {
      const member = choose(targets);
      using client = StoreClient.create({ endpoints: targets.fixture.endpoints, limits: FILLER_LIMITS });
      const tooLate = AbortSignal.timeout(FULL_ENDS_MS);
      const { onUnexpectedEnd } = member;
      let hasEnded = false;
      const ended = member.ended().then(() => {
        hasEnded = true;
      });
      member.onUnexpectedEnd = undefined;
      targets.fixture.disk(member).full(FULL_BYTES);
      while (!hasEnded) {
        if (tooLate.aborted) throw new Error(`Member ${member.name} keeps running with a full disk`);
        await Promise.race([ended, fill(client)]);
      }
      member.onUnexpectedEnd = onUnexpectedEnd;
    },
    lastsMs: 0,
    end: async (targets) => {
      const member = choose(targets);
      targets.fixture.disk(member).heal();
      await member.start();
    },
  };
}

/** The outcome does not matter, because the key is not a register. */
async function fill(client: StoreClient): Promise<void> {
  try {
    await client.put("fill", "x".repeat(FILL_BYTES), { signal: AbortSignal.timeout(FULL_ENDS_MS) });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    await sleep(FILL_RETRY_MS);
  }
}

function diskSlow(choose: Choice): Fault {
  return {
    begin: (targets) => targets.fixture.disk(choose(targets)).slow(SYNC_DELAY_MS),
    lastsMs: SLOW_MS,
    end: (targets) => targets.fixture.disk(choose(targets)).heal(),
  };
}

function oneWay(from: LocalMember, to: LocalMember): PeerLink {
  return { from: from.name, to: to.name };
}

function between(a: LocalMember, b: LocalMember): readonly PeerLink[] {
  return [oneWay(a, b), oneWay(b, a)];
}
