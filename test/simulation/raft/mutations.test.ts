import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedsFrom } from "../../support/simulation/seeds-from.ts";
import { Violation } from "../../support/simulation/violation.ts";
import type { Mutation } from "./checks/observer.ts";
import { MUTATIONS } from "./mutations.ts";
import { type Plan, planOf } from "./plan.ts";
import { runSeed } from "./run-seed.ts";
import { outsideOfMicrotasks } from "./runtime/microtasks.ts";

/** A bug that survives this many seeds would also survive any run of practical length. */
const SEEDS_MAX = 1000;
/** The search starts at the seed that last found each bug, to save time, and falls back to the other seeds. */
const FIRST_SEEDS = new Map<Mutation, number>([
  [MUTATIONS.earlierTermCommitted, 29],
  [MUTATIONS.walTruncatedTooFar, 11],
  [MUTATIONS.flushWithinEntry, 21],
  [MUTATIONS.appliedIndexTooEarly, 21],
]);

/** The invariants that a partially applied entry can violate. */
const PARTIAL_APPLY_INVARIANTS = [
  "equal state",
  "watch atomic",
  "watch complete",
  "linearizable",
  "history",
  "no reason to end",
];

suite("the simulator detects", () => {
  test("a vote that is not persisted", async () => {
    const invariants = [
      "one leader by term",
      "log matching",
      "state machine safety",
      "equal state",
      "watch atomic",
    ];
    await assertFound(MUTATIONS.voteNotPersisted, invariants, ({ profile }) => profile === "elections");
  });

  test("a commit of an earlier term's entry by counting replicas (Raft §5.4.2)", () =>
    assertFound(
      MUTATIONS.earlierTermCommitted,
      ["leader completeness", "state machine safety"],
      ({ profile }) => profile === "elections",
    ));

  test("a read that is served without a quorum", () =>
    assertFound(
      MUTATIONS.readWithoutQuorum,
      ["linearizable"],
      ({ load, members, profile }) => profile === "any" && load.writeRate === 0.6 && members === 3,
    ));

  test("an event that is sent twice", () => assertFound(MUTATIONS.eventSentTwice, ["watch once"]));

  test("a WAL that is truncated beyond the flushed index", () =>
    assertFound(MUTATIONS.walTruncatedTooFar, ["no reason to end"]));

  test("a flush in the middle of an entry", () =>
    assertFound(MUTATIONS.flushWithinEntry, PARTIAL_APPLY_INVARIANTS));

  test("an applied index that becomes durable with only half of its entry", () =>
    assertFound(MUTATIONS.appliedIndexTooEarly, PARTIAL_APPLY_INVARIANTS));
});

async function assertFound(
  mutation: Mutation,
  invariants: readonly string[],
  isRelevant: (plan: Plan) => boolean = () => true,
): Promise<void> {
  for (const seed of seedsFrom(FIRST_SEEDS.get(mutation) ?? 1, SEEDS_MAX)) {
    if (!isRelevant(planOf(seed))) continue;
    const { violation } = await outsideOfMicrotasks(() => runSeed(seed, { mutation }));
    if (violation === undefined) continue;
    assert.ok(
      violation instanceof Violation && invariants.includes(violation.invariant),
      `seed ${seed}: ${violation}`,
    );
    return;
  }
  assert.fail(`${SEEDS_MAX} seeds found nothing`);
}
