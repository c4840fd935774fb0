import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { committedIndex, type JointVoters, voteResult } from "../../../store/raft/quorum.ts";
import { ensureRaftScripts } from "../../support/deps/programs.js";
import { argValues, type Directive, runScript } from "../../support/raft/data-driven.ts";
import { describeAcked, describeIndex } from "./describe.ts";

const RESULTS = { won: "VoteWon", lost: "VoteLost", pending: "VotePending" };
const SCRIPTS = ["joint_commit.txt", "joint_vote.txt", "majority_commit.txt", "majority_vote.txt"];

const folder = path.join(await ensureRaftScripts(), "quorum", "testdata");

suite("etcd-io/raft's quorum scripts", () => {
  test("are all listed", () => assert.deepEqual(readdirSync(folder).sort(), SCRIPTS));

  for (const script of SCRIPTS) {
    test(`committedIndex() and voteResult() match ${script}`, () => {
      runScript(path.join(folder, script), evaluate);
    });
  }
});

/** The configuration that a directive names. `cfgj=zero` is a joint configuration with an empty outgoing half. */
interface QuorumInput {
  readonly voters: JointVoters;
  readonly isJoint: boolean;
  /** Each voter once, in the order of the directive's values. */
  readonly ids: readonly bigint[];
}

function evaluate(directive: Directive): string {
  for (const { key } of directive.args) assert.ok(["cfg", "cfgj", "idx", "votes"].includes(key), key);
  const input = inputOf(directive);
  if (directive.command === "committed") return committed(input, valuesOf(directive, "idx", input));
  assert.equal(directive.command, "vote");
  return vote(input, valuesOf(directive, "votes", input));
}

function inputOf(directive: Directive): QuorumInput {
  const incoming = (argValues(directive, "cfg") ?? []).filter((value) => value !== "").map(BigInt);
  const second = argValues(directive, "cfgj");
  const outgoing = (second ?? []).filter((value) => value !== "zero").map(BigInt);
  return {
    voters: { incoming: new Set(incoming), outgoing: new Set(outgoing) },
    isJoint: second !== undefined,
    ids: [...new Set([...incoming, ...outgoing])],
  };
}

/** The value given for each voter. Voters with `_` are omitted. */
function valuesOf(directive: Directive, key: string, { ids }: QuorumInput): ReadonlyMap<bigint, string> {
  const values = (argValues(directive, key) ?? []).filter((value) => value !== "");
  assert.equal(values.length, ids.length, `a value a voter in ${key}`);
  const given = ids.map((id, i): [bigint, string] => [id, values[i] ?? ""]);
  return new Map(given.filter(([, value]) => value !== "_"));
}

function committed({ voters, isJoint }: QuorumInput, values: ReadonlyMap<bigint, string>): string {
  const acked = new Map(Array.from(values, ([id, value]) => [id, Number(value)]));
  const ackedOf = (id: bigint) => acked.get(id);
  const { incoming, outgoing } = voters;
  const index = committedIndex(voters, ackedOf);
  const others: [string, number][] = isJoint
    ? [["symmetry", committedIndex({ incoming: outgoing, outgoing: incoming }, ackedOf)]]
    : [
        ["alternative computation", countedIndex(incoming, ackedOf)],
        ["zero-joint quorum", committedIndex({ incoming: new Set(), outgoing: incoming }, ackedOf)],
        ["self-joint quorum", committedIndex({ incoming, outgoing: incoming }, ackedOf)],
        ...loweredIndexes(incoming, acked, index),
      ];
  const differing = others.filter(([, other]) => other !== index);
  return [
    describeAcked(incoming.union(outgoing), ackedOf),
    ...differing.map(([how, other]) => `${describeIndex(other)} <-- via ${how}\n`),
    `${describeIndex(index)}\n`,
  ].join("");
}

/** Lowering a voter that is already below the committed index must not change that index. */
function loweredIndexes(
  voters: ReadonlySet<bigint>,
  acked: ReadonlyMap<bigint, number>,
  index: number,
): [string, number][] {
  return [...acked]
    .filter(([, own]) => own < index)
    .flatMap(([id, own]) =>
      [own - 1, 0].map((lowered): [string, number] => {
        const ackedOf = (other: bigint) => (other === id ? lowered : acked.get(other));
        return [
          `overlaying ${id}->${lowered}`,
          committedIndex({ incoming: voters, outgoing: new Set() }, ackedOf),
        ];
      }),
    );
}

/** A naive oracle: the highest index that a majority has acknowledged. */
function countedIndex(voters: ReadonlySet<bigint>, ackedOf: (id: bigint) => number | undefined): number {
  if (voters.size === 0) return Number.MAX_SAFE_INTEGER;
  const held = [...voters].map((id) => ackedOf(id) ?? 0);
  return Math.max(
    0,
    ...held.filter((index) => held.filter((other) => other >= index).length * 2 > voters.size),
  );
}

function vote({ voters }: QuorumInput, values: ReadonlyMap<bigint, string>): string {
  for (const value of values.values()) assert.match(value, /^[yn]$/);
  const voteOf = (id: bigint) => (values.has(id) ? values.get(id) === "y" : undefined);
  const result = voteResult(voters, voteOf);
  const swapped = voteResult({ incoming: voters.outgoing, outgoing: voters.incoming }, voteOf);
  const differing = swapped === result ? "" : `${RESULTS[swapped]} <-- via symmetry\n`;
  return `${differing}${RESULTS[result]}\n`;
}
