// Compares /health, /livez, /readyz and /version with etcd's in each member state. The tests depend on their order.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponse,
  AlarmType,
  PutRequest,
  PutResponse,
} from "../../../store/proto/gen/rpc.ts";
import { RawClient } from "../../support/etcd/raw-client.ts";
import { Scrape } from "../../support/etcd/scrape.ts";
import { eventually, type RunningProcess } from "../../support/process.ts";
import { initialClusterFlag, launchAll, type MemberSlot, newSlot, type Program } from "./member-slots.ts";

const PROGRAMS = ["etcd", "logstore"] as const;
const PATIENCE = { timeoutMs: 60_000, intervalMs: 200 };
const ALWAYS_SAME = [
  "/health",
  "/health?serializable=true",
  "/livez",
  "/livez?verbose",
  "/livez/serializable_read",
  "/readyz/data_corruption",
  "/readyz/non_learner",
  "/version",
];

type Pair = Readonly<Record<Program, MemberSlot>>;

const stack = new AsyncDisposableStack();
const { signal } = new AbortController();
let first: Pair;
let second: Pair;
let secondMembers: RunningProcess[];

before(async () => {
  first = { etcd: await newSlot("one"), logstore: await newSlot("one") };
  second = { etcd: await newSlot("two"), logstore: await newSlot("two") };
  await onBoth((program) =>
    launchAll(program, [first[program]], { stack, args: [initialClusterFlag([first[program]])] }),
  );
  // etcd determines its cluster and storage versions shortly after it starts serving.
  await eventually(() => same(first, ["/version"]), PATIENCE);
});
after(() => stack.disposeAsync());

test("a healthy member responds to each path and query as etcd does, with the same health check metrics", async () => {
  await same(first, [
    ...ALWAYS_SAME,
    ...[
      "/readyz",
      "/readyz?verbose",
      "/readyz?verbose=false",
      "/readyz?verbose&exclude=linearizable_read&exclude=non_learner",
    ],
    ...[
      "/readyz?exclude=unknown&exclude=&verbose",
      "/livez?verbose&exclude=serializable_read",
      "/health?exclude=NOSPACE",
    ],
    ...["/readyz/serializable_read?verbose", "/readyz/linearizable_read?verbose&exclude=linearizable_read"],
    ...["/readyz/", "/readyz/unknown", "/livez/linearizable_read", "/health/", "/healthz"],
  ]);
  await same(first, ["/health", "/livez", "/readyz", "/readyz/non_learner", "/version", "/nothing"], "POST");
  const [real, own] = await onBoth(async (program) => {
    const { samples } = await Scrape.of(first[program]);
    const counts = samples.filter(({ name }) => name.startsWith("etcd_server_health"));
    return counts
      .map(({ name, labels, value }) => `${name} ${Object.entries(labels).sort()} ${value}`)
      .sort();
  });
  assert.deepEqual(own, real);
});

test("the same call counts the same number of received client bytes as in etcd", async () => {
  const [real, own] = await onBoth(async (program) => {
    const slot = first[program];
    const before = await Scrape.of(slot);
    using client = new RawClient(slot.endpoint);
    const response = await client.call("KV/Put", [PutRequest, PutResponse], {
      key: Buffer.from("k"),
      value: Buffer.alloc(5_000),
    });
    const now = await Scrape.of(slot);
    const grown = (name: string) => now.sum(name) - before.sum(name);
    assert.equal(
      grown("etcd_network_client_grpc_sent_bytes_total"),
      PutResponse.encode(response).finish().length,
    );
    return grown("etcd_network_client_grpc_received_bytes_total");
  });
  assert.equal(own, real);
});

test("HEAD and the content type of /health stay as in release 0.1", async () => {
  const response = await fetch(`${first.logstore.endpoint}/health`, { method: "HEAD" });
  assert.deepEqual([response.status, response.headers.get("content-type")], [200, "application/json"]);
});

test("with a NOSPACE alarm it responds as etcd does, but /readyz fails as in release 0.1", async () => {
  await using _ = await withAlarm(AlarmType.NOSPACE);
  await same(first, [
    ...ALWAYS_SAME,
    "/health?exclude=NOSPACE",
    "/health?exclude=CORRUPT",
    "/readyz?verbose&exclude=NOSPACE",
  ]);
  assert.equal((await probe(first.etcd, "/readyz")).status, 200);
  const { status, lines } = await probe(first.logstore, "/readyz");
  assert.deepEqual([status, lines.filter(isFailure)], [503, ["[-]NOSPACE failed: ALARM NOSPACE"]]);
});

test("a corrupt member is live but not ready, as in etcd, and reports that it serves no reads", async () => {
  await using _ = await withAlarm(AlarmType.CORRUPT);
  await same(first, [...ALWAYS_SAME, "/readyz?exclude=serializable_read&exclude=linearizable_read"]);
  const statuses = await onBoth(async (program) => (await probe(first[program], "/readyz")).status);
  assert.deepEqual(statuses, [503, 503]);
  assert.match(
    (await probe(first.logstore, "/readyz/serializable_read")).lines.join(),
    /failed: etcdserver: corrupt cluster/,
  );
});

test("a learner responds as etcd does, but /readyz passes as in release 0.1", async () => {
  secondMembers = (
    await onBoth(async (program) => {
      using client = StoreClient.create({ endpoints: [first[program].endpoint] });
      await client.cluster.add([second[program].peerUrl], { isLearner: true, signal });
      const args = [
        initialClusterFlag([first[program], second[program]]),
        "--initial-cluster-state=existing",
      ];
      return launchAll(program, [second[program]], { stack, args });
    })
  ).flat();
  await eventually(() => same(second, [...ALWAYS_SAME, "/readyz?verbose&exclude=non_learner"]), PATIENCE);
  const statuses = (path: string) => onBoth(async (program) => (await probe(second[program], path)).status);
  assert.deepEqual(await statuses("/readyz/non_learner"), [503, 503]);
  await eventually(async () => assert.deepEqual(await statuses("/readyz"), [503, 200]), PATIENCE);
});

test("a member without a leader is live but not ready, as in etcd", async () => {
  await onBoth(async (program) => {
    using client = StoreClient.create({ endpoints: [first[program].endpoint] });
    await eventually(async () => {
      const learner = (await client.memberList({ signal })).members.find(({ isLearner }) => isLearner);
      if (learner !== undefined) await client.cluster.promote(learner.id, { signal });
    }, PATIENCE);
  });
  await Promise.all(secondMembers.map((member) => member.kill()));
  await onBoth((program) =>
    eventually(
      async () => assert.equal((await Scrape.of(first[program])).sum("etcd_server_has_leader"), 0),
      PATIENCE,
    ),
  );
  await same(first, [...ALWAYS_SAME, "/readyz?verbose&exclude=linearizable_read"]);
  // etcd waits for the read to time out and reports that. logstore responds immediately.
  const [real, own] = await onBoth((program) => probe(first[program], "/readyz"));
  const withoutReason = (response = own) => [
    response?.status,
    response?.lines.map((line) => line.replace(/failed: .*/, "failed")),
  ];
  assert.deepEqual(withoutReason(own), withoutReason(real));
  assert.deepEqual(own?.lines.filter(isFailure), ["[-]linearizable_read failed: RAFT NO LEADER"]);
  assert.equal((await probe(first.logstore, "/readyz?serializable=true")).status, 200);
});

function onBoth<Result>(act: (program: Program) => Promise<Result>): Promise<Result[]> {
  return Promise.all(PROGRAMS.map(act));
}

async function same(pair: Pair, paths: readonly string[], method = "GET"): Promise<void> {
  for (const path of paths) {
    const [real, own] = await onBoth((program) => probe(pair[program], path, method));
    assert.deepEqual({ path, ...own }, { path, ...real });
  }
}

/** The lines are sorted, because etcd runs its checks in any order. */
async function probe({ endpoint }: MemberSlot, path: string, method = "GET") {
  const response = await fetch(endpoint + path, { method });
  const { status, headers } = response;
  const type = path.startsWith("/health") ? "differs" : headers.get("content-type");
  return { status, type, allow: headers.get("allow"), lines: (await response.text()).split("\n").sort() };
}

function isFailure(line: string): boolean {
  return line.startsWith("[-]");
}

async function withAlarm(alarm: AlarmType): Promise<AsyncDisposable> {
  const change = async (action: AlarmRequest_AlarmAction) => {
    await onBoth(async (program) => {
      using client = new RawClient(first[program].endpoint);
      const types = [AlarmRequest, AlarmResponse] as const;
      const { header } = await client.call("Maintenance/Alarm", types, {
        action: AlarmRequest_AlarmAction.GET,
      });
      await client.call("Maintenance/Alarm", types, { action, alarm, memberID: header?.memberId });
    });
  };
  await change(AlarmRequest_AlarmAction.ACTIVATE);
  return { [Symbol.asyncDispose]: () => change(AlarmRequest_AlarmAction.DEACTIVATE) };
}
