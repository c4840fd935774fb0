import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type BootstrapConfig,
  bootstrapEntries,
  bootstrapPlan,
} from "../../../../store/membership/bootstrap.ts";
import { clusterId, memberId } from "../../../../store/membership/member-id.ts";
import type { RemoteCluster } from "../../../../store/membership/remote-cluster.ts";
import { type Member, unstartedMember } from "../../../../store/membership/types.ts";

const TOKEN = "token";
const THREE = new Map([
  ["a", ["http://a:2380"]],
  ["b", ["http://b:2380", "http://b:2381"]],
  ["c", ["http://c:2380"]],
]);
const a: BootstrapConfig = {
  name: "a",
  advertisePeerUrls: ["http://a:2380"],
  initialCluster: THREE,
  clusterToken: TOKEN,
  isNew: true,
  learnersMax: 1,
};

interface FakeNetwork {
  /** Responses by peer URL. Other URLs refuse the connection. */
  readonly clusters?: Readonly<Record<string, RemoteCluster>>;
  readonly addresses?: Readonly<Record<string, string>>;
  readonly requests?: string[];
}

function deps({ clusters = {}, addresses = {}, requests = [] }: FakeNetwork) {
  const { signal } = new AbortController();
  return {
    signal,
    fetchMembers: async (url: string, { timeoutMs }: { readonly timeoutMs: number }) => {
      requests.push(`${url} ${timeoutMs}`);
      return clusters[url] ?? Promise.reject(new Error("connection refused"));
    },
    lookup: async (host: string) =>
      addresses[host] ?? Promise.reject(new Error(`lookup ${host}: no such host`)),
  };
}

function plan(config: Partial<BootstrapConfig>, network: FakeNetwork = {}, hasData = false) {
  return bootstrapPlan({ ...a, ...config }, hasData, deps(network));
}

function refused(what: string, config: Partial<BootstrapConfig>, message: string, network: FakeNetwork = {}) {
  test(`bootstrapPlan() refuses ${what}`, () =>
    assert.rejects(plan(config, network), (error: Error & { code?: string }) => {
      assert.equal(error.message, message);
      assert.equal(error.code, "EBOOTSTRAP");
      return true;
    }));
}

/** The running cluster, with its own ids and member order. */
const running: RemoteCluster = {
  clusterId: 0xc1n,
  members: [
    {
      ...unstartedMember(0xbn, ["http://b:2381", "http://b:2380"]),
      name: "b",
      clientUrls: ["http://b:2379"],
    },
    { ...unstartedMember(0xan, ["http://a:2380"]), name: "" },
    { ...unstartedMember(0xcn, ["http://c:2380"], true), name: "c", clientUrls: ["http://c:2379"] },
  ],
};

test("bootstrapPlan() of a new cluster gives every member the same ids, members and entries", async () => {
  const asA = await plan({});
  const asB = await plan({ name: "b", advertisePeerUrls: ["http://b:2381", "http://b:2380"] });
  assert.ok(asA.kind === "new" && asB.kind === "new");
  assert.equal(asA.memberId, memberId(["http://a:2380"], TOKEN));
  assert.equal(asB.memberId, memberId(["http://b:2380", "http://b:2381"], TOKEN));
  assert.deepEqual({ ...asA, memberId: 0n }, { ...asB, memberId: 0n });
  assert.equal(asA.clusterId, clusterId(asA.members.map(({ id }) => id)));
  assert.deepEqual(asA.members.map(({ name }) => name).sort(), ["a", "b", "c"]);
  assert.deepEqual(
    asA.members.map(({ id }) => id),
    asA.members.map(({ id }) => id).sort((x, y) => (x < y ? -1 : 1)),
  );
  assert.deepEqual(asA.entries, bootstrapEntries(asA.members));
});

test("bootstrapPlan() gives another cluster id for another token", async () => {
  const [one, other] = [await plan({}), await plan({ clusterToken: "other" })];
  assert.ok(one.kind === "new" && other.kind === "new");
  assert.notEqual(one.clusterId, other.clusterId);
});

test("bootstrapPlan() queries each peer, with a 1 s timeout, to check that this member is new", async () => {
  const requests: string[] = [];
  await plan({}, { requests });
  assert.deepEqual(requests, ["http://b:2380 1000", "http://b:2381 1000", "http://c:2380 1000"]);
});

test("bootstrapPlan() ignores the flags of a member that has data", async () => {
  const requests: string[] = [];
  assert.deepEqual(await plan({ name: "nobody" }, { requests }, true), { kind: "restart" });
  assert.deepEqual(await plan({ isNew: false }, { requests }, true), { kind: "restart" });
  assert.deepEqual(requests, []);
});

test("bootstrapPlan() resolves host names to compare URLs", async () => {
  const { kind } = await plan(
    { advertisePeerUrls: ["http://10.0.0.1:2380"] },
    { addresses: { a: "10.0.0.1" } },
  );
  assert.equal(kind, "new");
});

test("bootstrapPlan() treats different spellings of an IPv6 address as equal", async () => {
  const { kind } = await plan({
    initialCluster: new Map([["a", ["http://[fd00:0:0::1]:2380"]]]),
    advertisePeerUrls: ["http://[fd00::1]:2380"],
  });
  assert.equal(kind, "new");
});

const NOT_LISTED = `couldn't find local name "x" in the initial cluster configuration`;
refused("a new cluster without this member", { name: "x" }, NOT_LISTED);
refused("to join a cluster without this member", { name: "x", isNew: false }, NOT_LISTED);
refused(
  "URLs that it does not advertise",
  { name: "b", advertisePeerUrls: ["http://b:2380"] },
  '--initial-cluster has b=http://b:2381 but missing from --initial-advertise-peer-urls=http://b:2380 (len(["http://b:2380"]) != len(["http://b:2380" "http://b:2381"]))',
);
refused(
  "a URL that resolves to another address",
  { advertisePeerUrls: ["http://z:2380"] },
  '--initial-cluster has a=http://a:2380 but missing from --initial-advertise-peer-urls=http://z:2380 (resolved urls: "http://10.0.0.9:2380" != "http://10.0.0.1:2380")',
  { addresses: { a: "10.0.0.1", z: "10.0.0.9" } },
);
refused(
  "a URL that does not resolve",
  { advertisePeerUrls: ["http://z:2380"] },
  '--initial-cluster has a=http://a:2380 but missing from --initial-advertise-peer-urls=http://z:2380 (failed to resolve "http://z:2380" (lookup z: no such host))',
  { addresses: { a: "10.0.0.1" } },
);
refused(
  "advertised URLs that are not listed",
  { advertisePeerUrls: ["http://a:2380", "http://a:2381"] },
  "--initial-advertise-peer-urls has http://a:2381 but missing from --initial-cluster=a=http://a:2380,a=http://a:2381",
);
refused(
  "two members with one URL",
  { initialCluster: new Map([...THREE, ["d", ["http://c:2380"]]]) },
  "initial cluster a=http://a:2380,b=http://b:2380,b=http://b:2381,c=http://c:2380,d=http://c:2380 has duplicate url",
);
{
  const own = memberId(["http://a:2380"], TOKEN);
  const known = (clientUrls: readonly string[]): FakeNetwork => ({
    clusters: {
      "http://c:2380": {
        clusterId: 1n,
        members: [{ ...unstartedMember(own, ["http://a:2380"]), clientUrls }],
      },
    },
  });
  refused(
    "to bootstrap again a member that has lost its data",
    {},
    `member ${own.toString(16)} has already been bootstrapped`,
    known(["http://a:2379"]),
  );
  test("bootstrapPlan() bootstraps a member that never started while the others already run", async () => {
    assert.equal((await plan({}, known([]))).kind, "new");
  });
}

test("bootstrapPlan() gives a joining member the cluster's ids, matched by peer URLs", async () => {
  const requests: string[] = [];
  const joined = await plan({ isNew: false }, { clusters: { "http://c:2380": running }, requests });
  assert.deepEqual(joined, {
    kind: "join",
    clusterId: 0xc1n,
    memberId: 0xan,
    members: [running.members[1], running.members[0], running.members[2]],
  });
  assert.deepEqual(requests, ["http://b:2380 10000", "http://b:2381 10000", "http://c:2380 10000"]);
});

const JOIN = { isNew: false };
refused(
  "to join if no peer responds",
  JOIN,
  "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
);
refused(
  "to join a cluster that knows no members",
  JOIN,
  "cannot fetch cluster info from peer urls: failed to get raft cluster member(s) from the given URLs",
  { clusters: { "http://b:2380": { clusterId: 1n, members: [] } } },
);
refused(
  "to join a cluster that has not added it",
  JOIN,
  "error validating peerURLs {ClusterID:c1 Members:[&{ID:b RaftAttributes:{PeerURLs:[http://b:2381 http://b:2380] IsLearner:false} Attributes:{Name:b ClientURLs:[http://b:2379]}}] RemovedMemberIDs:[]}: member count is unequal",
  { clusters: { "http://b:2380": { clusterId: 0xc1n, members: running.members.slice(0, 1) } } },
);
{
  const elsewhere: Member[] = running.members.map((member) =>
    member.id === 0xan ? { ...member, peerUrls: ["http://10.0.0.1:9"] } : member,
  );
  refused(
    "to join a cluster that knows it by another URL",
    JOIN,
    'error validating peerURLs {ClusterID:c1 Members:[&{ID:a RaftAttributes:{PeerURLs:[http://10.0.0.1:9] IsLearner:false} Attributes:{Name: ClientURLs:[]}} &{ID:b RaftAttributes:{PeerURLs:[http://b:2381 http://b:2380] IsLearner:false} Attributes:{Name:b ClientURLs:[http://b:2379]}} &{ID:c RaftAttributes:{PeerURLs:[http://c:2380] IsLearner:true} Attributes:{Name:c ClientURLs:[http://c:2379]}}] RemovedMemberIDs:[]}: PeerURLs: no match found for existing member (a, [http://10.0.0.1:9]), last resolver error (resolved urls: "http://10.0.0.1:9" != "http://10.0.0.1:2380")',
    {
      clusters: { "http://b:2380": { clusterId: 0xc1n, members: elsewhere } },
      addresses: { a: "10.0.0.1", b: "10.0.0.2", c: "10.0.0.3" },
    },
  );
}
refused(
  "to join a cluster with more learners than it may have",
  { ...JOIN, learnersMax: 0 },
  "membership: too many learner members in cluster",
  { clusters: { "http://b:2380": running } },
);
{
  const started = running.members.map((one) => ({
    ...one,
    clientUrls: [`http://${one.id.toString(16)}:2379`],
  }));
  refused(
    "to join under the name and the URLs of a member that has run",
    JOIN,
    "member a has already been bootstrapped",
    { clusters: { "http://b:2380": { ...running, members: started } } },
  );
}

test("bootstrapPlan() rejects when its signal aborts", async () => {
  const controller = new AbortController();
  const waiting = bootstrapPlan({ ...a, ...JOIN }, false, {
    ...deps({}),
    signal: controller.signal,
    fetchMembers: (_, { signal }) =>
      new Promise((_resolve, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  });
  controller.abort(new Error("stop"));
  await assert.rejects(waiting, /^Error: stop$/);
});
