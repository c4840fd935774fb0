import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pino } from "pino";
import { systemClock } from "../../../../../base/async/clock.ts";
import { CodedError } from "../../../../../base/errors.ts";
import type { KvHash } from "../../../../../store/apply/types.ts";
import {
  AlarmRequest,
  CompactionRequest,
  CompactionResponse,
  HashKVRequest,
  HashKVResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import { CompactionHashCheck } from "../../../../../store/server/corruption/compact-hash-check.ts";
import { COMPACTION_HASH_CALL } from "../../../../../store/server/peers/peer-calls.ts";
import { eventually } from "../../../../support/process.ts";
import { started } from "../cluster-fixture.ts";
import { type FixtureMember, MembersFixture } from "../members-fixture.ts";
import { damage } from "./damage.ts";

/** For each compaction revision: its hash, and the previous compaction's revision. */
type Hashes = Readonly<Record<number, readonly [hash: number, compactRevision: number]>>;

/** Runs the check on leader 1n against fake peers. A member without hashes is offline. */
class CheckFixture {
  readonly requests: string[] = [];
  readonly alarms: bigint[] = [];
  members: readonly (Hashes | undefined)[];
  readonly #check = new CompactionHashCheck();

  constructor(...members: readonly (Hashes | undefined)[]) {
    this.members = members;
  }

  check(): Promise<void> {
    const [own = {}] = this.members;
    const members = this.members.map((_, index) => started(BigInt(index + 1)));
    return this.#check.check({
      replica: {
        memberId: 1n,
        get status() {
          return assert.fail("unexpected read of the status");
        },
        readIndex: () => Promise.reject(new Error("unexpected readIndex()")),
        state: { members, alarms: [], revision: 1_000 },
      },
      hashes: {
        compute: () => Promise.reject(new Error("unexpected compute()")),
        compactions: Object.keys(own)
          .map((revision) => hashAt(own, Number(revision)))
          .reverse(),
      },
      callMember: async ({ peerUrls: [url] }, { method, body }) => {
        assert.equal(method, COMPACTION_HASH_CALL);
        const { revision } = HashKVRequest.decode(body);
        const index = members.findIndex(({ peerUrls }) => peerUrls[0] === url);
        this.requests.push(`${index + 1} at ${revision}`);
        const hashes = this.members[index];
        if (hashes?.[revision] === undefined) throw new CodedError("EPEERCALL", "there is none");
        return HashKVResponse.encode({ header: undefined, ...hashAt(hashes, revision) }).finish();
      },
      proposals: {
        propose: async (_, bytes) => {
          this.alarms.push(AlarmRequest.decode(bytes).memberID);
          return { kind: "done", revision: 1_000, response: Buffer.alloc(0) };
        },
      },
      clock: systemClock,
      logger: pino({ enabled: false }),
      signal: new AbortController().signal,
    });
  }
}

function hashAt(hashes: Hashes, revision: number): KvHash {
  const [hash, compactRevision] = hashes[revision] ?? assert.fail(`a hash at ${revision}`);
  return { hash, compactRevision, hashRevision: revision };
}

suite("CompactionHashCheck.check()", () => {
  const table: readonly [
    what: string,
    members: readonly (Hashes | undefined)[],
    alarms: readonly bigint[],
  ][] = [
    ["raises no alarm if all agree", [{ 9: [5, 3] }, { 9: [5, 3] }, { 9: [5, 3] }], []],
    ["names a member that differs from a quorum", [{ 9: [5, 3] }, { 9: [6, 3] }, { 9: [5, 3] }], [2n]],
    ["names the leader itself", [{ 9: [6, 3] }, { 9: [5, 3] }, { 9: [5, 3] }], [1n]],
    ["names the cluster if no quorum agrees", [{ 9: [5, 3] }, { 9: [6, 3] }, { 9: [7, 3] }], [0n]],
    ["names the cluster if an offline member would decide", [{ 9: [5, 3] }, { 9: [6, 3] }, undefined], [0n]],
    ["skips an offline member", [{ 9: [5, 3] }, { 9: [5, 3] }, undefined], []],
    [
      "skips a member with a different previous compaction",
      [{ 9: [5, 3] }, { 9: [6, 4] }, { 9: [5, 3] }],
      [],
    ],
    [
      "finds a mismatch at an older compaction",
      [{ 4: [1, -1], 9: [5, 4] }, { 4: [2, -1] }, { 4: [1, -1] }],
      [2n],
    ],
    ["has nothing to compare before a compaction", [{}, { 9: [6, 3] }, { 9: [5, 3] }], []],
  ];
  for (const [what, members, alarms] of table) {
    test(what, async () => {
      const fixture = new CheckFixture(...members);
      await fixture.check();
      assert.deepEqual(fixture.alarms, alarms);
    });
  }

  test("skips revisions that were fully compared, and retries while a member's hash is missing", async () => {
    const old: Hashes = { 4: [1, -1] };
    const both: Hashes = { ...old, 9: [5, 4] };
    const fixture = new CheckFixture(both, both, old);
    await fixture.check();
    assert.deepEqual(fixture.requests.splice(0), ["2 at 9", "3 at 9", "2 at 4", "3 at 4"]);
    await fixture.check();
    assert.deepEqual(fixture.requests.splice(0), ["2 at 9", "3 at 9"]);
    fixture.members = [both, both, both];
    await fixture.check();
    assert.deepEqual(fixture.requests.splice(0), ["2 at 9", "3 at 9"]);
    await fixture.check();
    assert.deepEqual(fixture.requests, []);
  });
});

test("the compaction hash check detects a member with a corrupted file [slow]", async () => {
  const flags = [
    "--corrupt-check-time=0",
    "--feature-gates=CompactHashCheck=true",
    "--compact-hash-check-time=100ms",
  ];
  await using fixture = await MembersFixture.open({ flags });
  const leader = await fixture.leader();
  for (const key of ["k", "sound", "k"]) await leader.put(key, "v");
  const compact = async (revision: number) =>
    (await fixture.leader()).call("KV/Compact", [CompactionRequest, CompactionResponse], { revision });
  await compact(3);
  await eventually(() => assert.ok(leader.logged.includes("compaction hashes match on all members")));
  const [victim] = (await fixture.followers()) as [FixtureMember];
  const { id } = victim;
  await victim.stop();
  assert.equal(await damage(victim, "k"), "v");
  await victim.start();
  await fixture.leader();
  await compact(4);
  for (const member of fixture.members) {
    const shown = `memberID:${id} alarm:CORRUPT`;
    await eventually(async () => assert.deepEqual((await member.status()).errors, [shown]));
  }
});
