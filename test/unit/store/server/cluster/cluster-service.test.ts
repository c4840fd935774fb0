import assert from "node:assert/strict";
import { test } from "node:test";
import { memberId } from "../../../../../store/membership/member-id.ts";
import { unstartedMember } from "../../../../../store/membership/types.ts";
import { StoreError } from "../../../../../store/proto/errors.ts";
import {
  MemberAddRequest,
  MemberAddResponse,
  MemberListRequest,
  MemberListResponse,
  MemberPromoteRequest,
  MemberPromoteResponse,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
} from "../../../../../store/proto/gen/rpc.ts";
import type { Handler } from "../../../../../store/server/rpc/service.ts";
import { CLUSTER, ClusterFixture, started } from "../cluster-fixture.ts";

interface Codec<Message> {
  encode(message: Message): { finish(): Buffer };
  decode(bytes: Uint8Array): Message;
  fromPartial(fields: object): Message;
}

async function call<Request, Response>(
  table: ReadonlyMap<string, Handler>,
  method: string,
  [request, response]: readonly [Codec<Request>, Codec<Response>],
  fields: object,
): Promise<Response> {
  const handler = table.get(`/etcdserverpb.Cluster/${method}`);
  assert.ok(handler?.kind === "unary");
  const context = { metadata: new Map<string, string>(), signal: new AbortController().signal, peer: "test" };
  return response.decode(await handler.call(request.encode(request.fromPartial(fields)).finish(), context));
}

const ADD = [MemberAddRequest, MemberAddResponse] as const;
const REMOVE = [MemberRemoveRequest, MemberRemoveResponse] as const;
const UPDATE = [MemberUpdateRequest, MemberUpdateResponse] as const;
const PROMOTE = [MemberPromoteRequest, MemberPromoteResponse] as const;
const LIST = [MemberListRequest, MemberListResponse] as const;

const three = () => new ClusterFixture([started(1n), started(2n), started(3n)]);
const unhealthy = { code: "Unhealthy", message: "etcdserver: unhealthy cluster" };
const notEnough = {
  code: "MemberNotEnoughStarted",
  message: "etcdserver: re-configuration failed due to not enough started members",
};

test("MemberAdd returns the new member and the full list, with no revision in the header", async () => {
  const fixture = three();
  const before = Math.floor(Date.now() / 1_000);
  const peerURLs = [" http://new:2382", "http://new:2380"];
  const { header, member, members } = await call(fixture.table(), "MemberAdd", ADD, { peerURLs });
  assert.deepEqual(header, { clusterId: CLUSTER, memberId: 1n, revision: 0, raftTerm: 7 });
  const urls = ["http://new:2380", "http://new:2382"];
  assert.deepEqual(member?.peerURLs, urls);
  assert.ok([0, 1, 2].some((late) => member?.ID === memberId(urls, "", before + late)));
  assert.deepEqual(member, { ID: member?.ID, name: "", peerURLs: urls, clientURLs: [], isLearner: false });
  assert.deepEqual(members.map(({ name }) => name).sort(), ["", "m1", "m2", "m3"]);
  assert.deepEqual(fixture.proposed, [`1 addVoter ${member?.ID}`]);
});

test("MemberAdd rejects invalid URLs", async () => {
  for (const peerURLs of [[], ["new:2380"], ["http://new"], ["http://new:2380/x"], ["ftp://new:1"], [""]]) {
    await assert.rejects(call(three().table(), "MemberAdd", ADD, { peerURLs }), {
      code: "MemberBadURLs",
      message: "etcdserver: given member URLs are invalid",
    });
  }
});

test("MemberAdd rejects URLs that are in use, and learners above the limit", async () => {
  await assert.rejects(call(three().table(), "MemberAdd", ADD, { peerURLs: ["http://m2:2380"] }), {
    message: "etcdserver: Peer URLs already exists",
  });
  const fixture = new ClusterFixture([started(1n), started(2n), started(3n), started(4n, true)]);
  const learner = { peerURLs: ["http://new:2380"], isLearner: true };
  await assert.rejects(call(fixture.table(), "MemberAdd", ADD, learner), {
    message: "etcdserver: too many learner members in cluster",
  });
  const { member } = await call(fixture.table({ learnersMax: 2 }), "MemberAdd", ADD, learner);
  assert.equal(member?.isLearner, true);
});

test("MemberAdd refuses a voter while too few have started, unless the check is off", async () => {
  const fixture = new ClusterFixture([started(1n), unstartedMember(2n, ["http://m2:2380"])]);
  const fields = { peerURLs: ["http://new:2380"] };
  await assert.rejects(call(fixture.table(), "MemberAdd", ADD, fields), notEnough);
  assert.deepEqual(fixture.proposed, []);
  await call(fixture.table({ isStrict: false }), "MemberAdd", ADD, fields);
  assert.equal(fixture.proposed.length, 1);
});

test("MemberAdd counts the new member as offline, so three members with one offline cannot grow", async () => {
  const fixture = three();
  const fields = { peerURLs: ["http://new:2380"] };
  fixture.connected.delete(3n);
  await assert.rejects(call(fixture.table(), "MemberAdd", ADD, fields), unhealthy);
  await assert.rejects(call(fixture.table(), "MemberAdd", ADD, { ...fields, isLearner: true }), unhealthy);
  fixture.connected.add(3n);
  await call(fixture.table(), "MemberAdd", ADD, fields);
});

test("MemberAdd and MemberRemove count a member when it has been connected for five seconds", async () => {
  const fixture = three();
  const fields = { peerURLs: ["http://new:2380"], isLearner: true };
  fixture.connectedMs.set(3n, 4_999);
  await assert.rejects(call(fixture.table(), "MemberAdd", ADD, fields), unhealthy);
  for (const ID of [1n, 2n, 3n])
    await assert.rejects(call(fixture.table(), "MemberRemove", REMOVE, { ID }), unhealthy);
  assert.deepEqual(fixture.proposed, []);
  fixture.connectedMs.set(3n, 5_000);
  await call(fixture.table(), "MemberAdd", ADD, fields);
  await call(fixture.table(), "MemberRemove", REMOVE, { ID: 2n });
  fixture.connectedMs.set(3n, 0);
  await call(fixture.table({ isStrict: false }), "MemberRemove", REMOVE, { ID: 3n });
});

test("MemberAdd lets a sole member grow", async () => {
  const fixture = new ClusterFixture([started(1n)]);
  const { members } = await call(fixture.table(), "MemberAdd", ADD, { peerURLs: ["http://new:2380"] });
  assert.equal(members.length, 2);
});

test("MemberRemove removes an offline member, or an online one if the others form a quorum", async () => {
  const fixture = three();
  fixture.connected.delete(3n);
  const { header, members } = await call(fixture.table(), "MemberRemove", REMOVE, { ID: 3n });
  assert.equal(header?.revision, 0);
  assert.deepEqual(
    members.map(({ ID }) => ID),
    [1n, 2n],
  );
  await call(three().table(), "MemberRemove", REMOVE, { ID: 1n });
});

test("MemberRemove refuses to lose the quorum, but always allows removing a learner", async () => {
  const fixture = three();
  fixture.connected.delete(3n);
  await assert.rejects(call(fixture.table(), "MemberRemove", REMOVE, { ID: 2n }), unhealthy);
  const half = new ClusterFixture([
    started(1n),
    started(2n),
    unstartedMember(3n, ["http://m3:2380"]),
    started(4n, true),
  ]);
  await assert.rejects(call(half.table(), "MemberRemove", REMOVE, { ID: 2n }), notEnough);
  await call(half.table(), "MemberRemove", REMOVE, { ID: 4n });
});

test("MemberRemove refuses to remove the last member, even without the strict check", async () => {
  for (const isStrict of [true, false]) {
    const fixture = new ClusterFixture([started(1n)]);
    await assert.rejects(call(fixture.table({ isStrict }), "MemberRemove", REMOVE, { ID: 1n }), notEnough);
    assert.equal(fixture.fixture.state.members.length, 1);
  }
});

test("MemberRemove and MemberUpdate reject an unknown or removed member", async () => {
  const fixture = three();
  const notFound = { code: "MemberNotFound", message: "etcdserver: member not found" };
  await assert.rejects(call(fixture.table(), "MemberRemove", REMOVE, { ID: 9n }), notFound);
  const fields = { ID: 9n, peerURLs: ["http://new:2380"] };
  await assert.rejects(call(fixture.table(), "MemberUpdate", UPDATE, fields), notFound);
  await call(fixture.table(), "MemberRemove", REMOVE, { ID: 3n });
  await assert.rejects(call(fixture.table(), "MemberRemove", REMOVE, { ID: 3n }), notFound);
});

test("MemberUpdate changes the peer URLs of a member", async () => {
  const fixture = three();
  const peerURLs = ["http://elsewhere:2380"];
  const { members } = await call(fixture.table(), "MemberUpdate", UPDATE, { ID: 2n, peerURLs });
  assert.deepEqual(members[1]?.peerURLs, peerURLs);
  assert.deepEqual(fixture.proposed, ["1 update 2"]);
  const bad = call(fixture.table(), "MemberUpdate", UPDATE, { ID: 2n, peerURLs: ["elsewhere"] });
  await assert.rejects(bad, { code: "MemberBadURLs" });
});

test("MemberPromote waits for a learner to hold 90 % of the leader's log", async () => {
  const fixture = new ClusterFixture([started(1n), started(2n), started(3n), started(4n, true)]);
  fixture.matches({ 1: 100, 2: 100, 3: 100, 4: 89 });
  await assert.rejects(call(fixture.table(), "MemberPromote", PROMOTE, { ID: 4n }), {
    message: "etcdserver: can only promote a learner member which is in sync with leader",
  });
  fixture.matches({ 1: 100, 2: 100, 3: 100, 4: 90 });
  const { members } = await call(fixture.table(), "MemberPromote", PROMOTE, { ID: 4n });
  assert.equal(members[3]?.isLearner, false);
});

test("MemberPromote rejects a voter, an unknown member, and a cluster with too few started members", async () => {
  const fixture = three();
  fixture.matches({ 1: 10, 2: 10, 3: 10 });
  await assert.rejects(call(fixture.table(), "MemberPromote", PROMOTE, { ID: 2n }), {
    message: "etcdserver: can only promote a learner member",
  });
  await assert.rejects(call(fixture.table(), "MemberPromote", PROMOTE, { ID: 9n }), {
    message: "etcdserver: member not found",
  });
  const few = new ClusterFixture([
    started(1n),
    unstartedMember(2n, ["http://m2:2380"]),
    unstartedMember(3n, ["http://m3:2380"]),
    started(4n, true),
  ]);
  few.matches({ 1: 10, 4: 10 });
  await assert.rejects(call(few.table(), "MemberPromote", PROMOTE, { ID: 4n }), notEnough);
});

test("MemberPromote on a follower is forwarded to the leader", async () => {
  const fixture = new ClusterFixture([started(1n), started(2n), started(4n, true)]);
  fixture.leader = 2n;
  const requests: bigint[] = [];
  fixture.forwardPromote = async (id) => {
    requests.push(id);
    const members = [{ ID: 4n, name: "", peerURLs: [], clientURLs: [], isLearner: false }];
    return MemberPromoteResponse.encode({ header: undefined, members }).finish();
  };
  const { header, members } = await call(fixture.table(), "MemberPromote", PROMOTE, { ID: 4n });
  assert.deepEqual([requests, header?.memberId, members.length], [[4n], 1n, 1]);
  fixture.forwardPromote = () => Promise.reject(new StoreError("LearnerNotReady"));
  await assert.rejects(call(fixture.table(), "MemberPromote", PROMOTE, { ID: 4n }), {
    code: "LearnerNotReady",
  });
});

test("MemberList uses a read index only if the request is linearizable", async () => {
  const fixture = three();
  const local = await call(fixture.table(), "MemberList", LIST, {});
  assert.deepEqual([local.members.length, fixture.reads], [3, 0]);
  await call(fixture.table(), "MemberList", LIST, { linearizable: true });
  assert.equal(fixture.reads, 1);
});
