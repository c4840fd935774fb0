import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CodedError } from "../../../../../base/errors.ts";
import { systemRandom } from "../../../../../base/random.ts";
import type { BootstrapPlan } from "../../../../../store/membership/bootstrap.ts";
import { unstartedMember } from "../../../../../store/membership/types.ts";
import { PutRequest } from "../../../../../store/proto/gen/rpc.ts";
import { type OpenedMember, openMember } from "../../../../../store/server/bootstrap/open-member.ts";
import { encodeRaftRequest } from "../../../../../store/server/rpc/raft-request.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { CLUSTER_ID, MEMBER_ID, singleMemberOptions } from "../single-member.ts";

function open(dataFolder: string): Promise<OpenedMember> {
  return openMember({ ...singleMemberOptions(dataFolder), random: systemRandom });
}

/** Returns a closed data folder with `count` keys. */
async function filledFolder(count: number): Promise<string> {
  const folder = temporaryFolder("member");
  await using member = await open(folder);
  const { replica } = member;
  for (let i = 0; i < count; i += 1) {
    const request = PutRequest.encode(PutRequest.fromPartial({ key: Buffer.from(`k${i}`) })).finish();
    const id = replica.nextRequestId();
    await replica.propose(id, encodeRaftRequest("put", id, request), { signal: AbortSignal.timeout(10_000) });
  }
  return folder;
}

test("openMember() refuses a backend from another WAL, even with the same member and cluster ids", async () => {
  const [own, other] = [await filledFolder(5), await filledFolder(4)];
  cpSync(join(other, "member/db"), join(own, "member/db"));
  rmSync(join(own, "member/db-lock"));
  await assert.rejects(open(own), {
    code: "EWALMISMATCH",
    message: /belongs to log [0-9a-f]+, but the backend belongs to log [0-9a-f]+$/,
  });
});

test("openMember() rebuilds a lost backend from a complete WAL, and binds it to that WAL", async () => {
  const folder = await filledFolder(5);
  rmSync(join(folder, "member/db"));
  rmSync(join(folder, "member/db-lock"));
  for (const _ of ["anew", "again"]) {
    await using member = await open(folder);
    assert.equal(member.replica.state.revision, 6);
  }
  const other = await filledFolder(9);
  rmSync(join(folder, "member/wal"), { recursive: true });
  cpSync(join(other, "member/wal"), join(folder, "member/wal"), { recursive: true });
  await assert.rejects(open(folder), { code: "EWALMISMATCH" });
});

const OTHER_ID = 7n;
const JOIN: BootstrapPlan = {
  kind: "join",
  clusterId: CLUSTER_ID,
  memberId: MEMBER_ID,
  members: [unstartedMember(OTHER_ID, ["http://127.0.0.1:9"]), unstartedMember(MEMBER_ID, ["http://p:2380"])],
};

/** Opens and closes a joining member. Returns its peers, and the `hasData` argument of each plan() call. */
async function openJoining(
  dataFolder: string,
  whenJoining: () => BootstrapPlan = () => JOIN,
  options = singleMemberOptions(dataFolder),
): Promise<{ readonly known: readonly bigint[]; readonly requests: readonly boolean[] }> {
  const requests: boolean[] = [];
  await using member = await openMember({
    ...options,
    bootstrap: { ...options.bootstrap, isNew: false },
    plan: async (hasData) => {
      requests.push(hasData);
      return hasData ? { kind: "restart" } : whenJoining();
    },
    random: systemRandom,
  });
  assert.equal(member.replica.memberId, MEMBER_ID);
  assert.equal(member.replica.clusterId, CLUSTER_ID);
  return { known: [...member.transport.counters().keys()], requests };
}

test("openMember() fetches the members again if it joined but received no entries", async () => {
  const folder = temporaryFolder("join");
  const expected = { known: [OTHER_ID], requests: [false] };
  assert.deepEqual(await openJoining(folder), expected);
  assert.deepEqual(await openJoining(folder), expected);
});

test("openMember() starts and logs the error if it joined, received no entries, and cannot reach the cluster", async () => {
  const folder = temporaryFolder("join");
  await openJoining(folder);
  const { log, lines } = recordedLog();
  const nobody = () => {
    throw new CodedError("EBOOTSTRAP", "nobody is there");
  };
  const found = await openJoining(folder, nobody, { ...singleMemberOptions(folder), logger: log });
  assert.deepEqual(found, { known: [], requests: [false, true] });
  assert.ok(
    lines.some(
      ({ msg, reason }) =>
        reason === "nobody is there" && /waiting for the cluster to contact/.test(`${msg}`),
    ),
  );
  // On the first start it is an error, because the member has no identity yet.
  await assert.rejects(openJoining(temporaryFolder("join"), nobody), { code: "EBOOTSTRAP" });
});
