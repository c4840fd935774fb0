// Sends the same requests to etcd 3.4 and logstore. TEST_SEED replays a run, and V2_REQUESTS sets its length.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startOldEtcd } from "../../support/etcd/old-etcd.ts";
import { eventually } from "../../support/process.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { type Known, RandomRequests } from "./random-requests.ts";
import { Side } from "./side.ts";
import { startV2Store, summaryOf, type V2Request, v2ctl, type Waiter } from "./v2-client.ts";

const REQUESTS = Number(process.env.V2_REQUESTS ?? 900);
const ROUND_REQUESTS = 150;
const ROUND_WAITERS = 8;

const [etcd, store] = await Promise.all([startOldEtcd(), startV2Store()]);
after(() => Promise.all([etcd, store].map((server) => server[Symbol.asyncDispose]())));
const [theirs, ours] = [new Side(etcd.endpoint), new Side(store.endpoint)];

async function sendToBoth(request: V2Request): Promise<{ readonly status: number; readonly body: unknown }> {
  const [expected, actual] = await Promise.all([theirs.send(request), ours.send(request)]);
  assert.deepEqual({ seed: TEST_SEED, request, ...actual }, { seed: TEST_SEED, request, ...expected });
  return actual;
}

/** Deduplicates, because etcd sends a removal twice to a stream that watches the removed key itself. */
function eventsOf(side: Side, { events }: Waiter): readonly string[] {
  return [...new Set(events.map((event) => side.normalize(event)))];
}

test("random requests get the same responses as from etcd 3.4, and waiters get the same events", async () => {
  const random = new RandomRequests(seededRandom(TEST_SEED));
  await sendToBoth({ method: "PUT", path: "/v2/keys/a", form: "dir=true" });
  let nodes: Known["nodes"] = [{ key: "/a", modifiedIndex: "{1}" }];
  const outcomes = new Set<string | number>();
  for (let done = 0; done < REQUESTS; done += ROUND_REQUESTS) {
    using waiters = new DisposableStack();
    const pairs = [];
    for (let count = 0; count < ROUND_WAITERS; count += 1) {
      const key = `${random.path()}?wait=true&recursive=${random.chance(0.6)}&stream=${random.chance(0.7)}`;
      const [expected, actual] = [
        waiters.use(await theirs.client.wait(key)),
        waiters.use(await ours.client.wait(key)),
      ];
      pairs.push({ key, expected, actual });
    }
    const first = ours.writes + 1;
    for (let count = 0; count < ROUND_REQUESTS; count += 1) {
      const { body } = await sendToBoth(random.next({ writes: ours.writes, nodes }));
      const { action, errorCode, node } = JSON.parse(String(body) || "{}");
      outcomes.add(action ?? errorCode);
      if (node?.key !== undefined) nodes = [node, ...nodes.slice(0, 5)];
    }
    for (const { key, expected, actual } of pairs) {
      // A watch from a past index must get the same events as the live watch.
      const late = waiters.use(await ours.client.wait(ours.fill(`${key}&waitIndex={${first}}`)));
      await eventually(() => {
        const all = [actual, late].map(({ events }) => events.map((event) => ours.normalize(event)));
        const wanted = eventsOf(theirs, expected);
        assert.deepEqual({ seed: TEST_SEED, key, all }, { seed: TEST_SEED, key, all: [wanted, wanted] });
        assert.equal(actual.hasEnded, expected.hasEnded);
      });
    }
    await sendToBoth({ method: "GET", path: "/v2/keys?recursive=true&sorted=true" });
  }
  const actions = ["get", "set", "create", "update", "delete", "compareAndSwap", "compareAndDelete"];
  for (const outcome of [...actions, 100, 101, 102, 104, 105, 107, 108, 201, 203, 209, 211, 212])
    assert.ok(outcomes.has(outcome), `the requests of seed ${TEST_SEED} never led to ${outcome}`);
});

test("unusual paths and methods get the same responses as from etcd 3.4", async () => {
  const paths = [
    "/v2/keys//a?x=1",
    "/v2/keys/a/../b%20c/",
    "/v2/keys/../../metrics",
    "/v2/keys/%2E%2E/x",
    "/v2/keysx",
    "/v2/",
    "/v2/keys/q%2Fr",
    "/v2/members/nobody",
  ];
  for (const path of paths) await sendToBoth({ method: "GET", path });
  await sendToBoth({ method: "GET", path: "/v2/keys/%zz" });
  await sendToBoth({ method: "PATCH", path: "/v2/keys/a" });
  await sendToBoth({ method: "GET", path: "/v2/keys/none?wait=true&quorum=true" });
  await sendToBoth({ method: "PUT", path: "/v2/keys/twice?value=query", form: "value=first&value=second" });
  await sendToBoth({ method: "PUT", path: `/v2/keys${"/d".repeat(300)}`, form: "value=deep" });
  await sendToBoth({ method: "GET", path: "/v2/keys/d?recursive=true" });
  await sendToBoth({ method: "DELETE", path: "/v2/keys/d?recursive=true" });
});

test("etcdctl's v2 commands print the same on both servers", async () => {
  const lines = [
    "mkdir /ctl",
    "set /ctl/net/config hello",
    "mk /ctl/net/config again",
    "set /ctl/net/config new --swap-with-value other",
    "update /ctl/net/config new --ttl 3600",
    "get /ctl/net/config --quorum",
    "updatedir /ctl/net --ttl 3600",
    "ls /ctl --recursive --sort -p",
    "rmdir /ctl",
    "rm /ctl/net/config --with-value new",
    "rm /ctl --recursive",
    "get /ctl",
  ];
  const transcriptAt = async (endpoint: string) => {
    const transcript = [];
    for (const line of lines) transcript.push({ line, ...(await v2ctl(endpoint, line.split(" "))) });
    return transcript.map((result) => ({ ...result, stderr: result.stderr.replace(/\[\d+\]\n/, "") }));
  };
  const [expected, actual] = await Promise.all([transcriptAt(etcd.endpoint), transcriptAt(store.endpoint)]);
  assert.deepEqual(actual, expected);
  const ctl = async (line: string) => (await v2ctl(store.endpoint, line.split(" "))).stdout;
  assert.match(await ctl("member list"), /^[0-9a-f]+: name=one peerURLs=\S+ clientURLs=\S+ isLeader=true\n$/);
  assert.match(await ctl("cluster-health"), /cluster is healthy/);
  assert.equal(await ctl("watch /ctl --recursive --after-index 1"), "[set] /ctl/net/config\nhello\n");
  assert.equal((await ours.client.send({ method: "GET", path: "/v2/machines" })).text, store.endpoint);
});

test("a file and a directory expire as in etcd 3.4, and a refresh extends a TTL without an event", async () => {
  const scenario = async ({ client }: Side) => {
    await client.put("/ttl/dir/key", "value=inside");
    await client.put("/ttl/kept", "value=kept&ttl=3600");
    await client.put("/ttl/file", "value=short&ttl=3600");
    using above = await client.wait("/ttl?wait=true&recursive=true&stream=true");
    using inside = await client.wait("/ttl/dir/key?wait=true");
    await client.put("/ttl/kept", "refresh=true&ttl=7200&prevExist=true");
    await client.put("/ttl/file", "refresh=true&ttl=0");
    await eventually(() => assert.deepEqual(summaryOf(above), ["expire /ttl/file"]));
    await client.put("/ttl/dir", "dir=true&prevExist=true&ttl=1");
    await eventually(() => assert.deepEqual([above.events.length, inside.events.length], [3, 1]));
    const { body } = await client.get("/ttl?recursive=true");
    const masked = ["modifiedIndex", "createdIndex", "expiration"];
    return JSON.stringify([above.events, inside.events, body], (name, value) => {
      if (name === "ttl") return undefined;
      return masked.includes(name) ? typeof value : value;
    });
  };
  const [expected, actual] = await Promise.all([scenario(theirs), scenario(ours)]);
  assert.equal(actual, expected);
});
