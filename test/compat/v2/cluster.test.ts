import assert from "node:assert/strict";
import { after, test } from "node:test";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { initialCluster, memberSpec, READY, startMember } from "../../support/store-tls.ts";
import { summaryOf, V2Client, type V2Response, type Waiter } from "./v2-client.ts";

const SLOW = { timeoutMs: 60_000, intervalMs: 100 };

const cluster = await LocalCluster.start({ folder: temporaryFolder("v2"), args: ["--enable-v2"] });
after(() => cluster.close());
const clients = cluster.endpoints.map((endpoint) => new V2Client(endpoint));
const [first = assert.fail()] = clients;

/** Retries on error 300 (outcome unknown), which an election on a busy machine can cause. */
function withRetries(send: () => Promise<V2Response>): Promise<V2Response> {
  return eventually(async () => {
    const response = await send();
    assert.notEqual(response.status, 500, response.text);
    return response;
  }, SLOW);
}

/** Runs `work` `times` times in each of two workers per member. */
async function everywhere<Result>(
  times: number,
  work: (client: V2Client) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = [];
  await Promise.all(
    [...clients, ...clients].map(async (client) => {
      for (let done = 0; done < times; done += 1) results.push(await work(client));
    }),
  );
  return results;
}

/** All events under `key`, up to a marker that is written now. */
async function historyOf(key: string): Promise<Pick<Waiter, "events">> {
  await withRetries(() => first.put(`${key}/end`));
  using waiter = await first.wait(`${key}?wait=true&recursive=true&stream=true&waitIndex=1`);
  const end = () => waiter.events.findIndex(({ node }) => node.key === `${key}/end`);
  await eventually(() => assert.ok(end() >= 0), SLOW);
  return { events: waiter.events.slice(0, end()) };
}

test("compare-and-swap on three members loses no increment", async () => {
  await withRetries(() => first.put("/count/n", "value=0"));
  await everywhere(4, async (client) => {
    for (let status = 412; status === 412;) {
      const { node } = (await withRetries(() => client.get("/count/n"))).body;
      const form = `value=${Number(node.value) + 1}&prevIndex=${node.modifiedIndex}`;
      ({ status } = await withRetries(() => client.put("/count/n", form)));
    }
  });
  const swaps = (await historyOf("/count")).events.filter(({ action }) => action === "compareAndSwap");
  assert.ok(swaps.length >= 24);
  assert.deepEqual(
    swaps.map(({ node }) => Number(node.value)),
    swaps.map((_, at) => at + 1),
  );
});

test("in-order keys from three members have increasing names, even if each is deleted immediately", async () => {
  await everywhere(10, async (client) => {
    const { status, body } = await withRetries(() => client.post("/queue", "value=job"));
    assert.equal(status, 201);
    await withRetries(() => client.delete(body.node.key));
  });
  const names = (await historyOf("/queue")).events
    .filter(({ action }) => action === "create")
    .map(({ node }) => node.key);
  assert.ok(names.length >= 60);
  assert.deepEqual(names, [...new Set(names)].sort());
});

test("racing writes of a file and a directory leave a valid tree, and each reports the node that it replaced", async () => {
  let turn = 0;
  const responses = await everywhere(25, (client) => {
    turn += 1;
    const writes = [
      () => client.put("/race/x", `value=${turn}`),
      () => client.put("/race/x/y/z", `value=${turn}`),
      () => client.put("/race/x", `value=${turn}`),
      () => client.delete("/race/x?recursive=true"),
      () => client.put("/race/x/y/z", `value=${turn}`),
      () => client.delete("/race/x/y/z"),
      () => client.delete("/race/x/y?dir=true"),
    ];
    return withRetries(writes[turn % writes.length] ?? assert.fail());
  });
  const { events } = await historyOf("/race");
  const files = new Map<string, number>();
  for (const { action, node, prevNode } of events) {
    const others = [...files.keys()].filter((key) => key !== node.key);
    if (action === "set" || node.key === "/race/x/y")
      assert.deepEqual(others, [], `${action} ${node.key} was allowed`);
    if (!node.dir) assert.equal(prevNode?.modifiedIndex, files.get(node.key));
    files.clear();
    if (action === "set") files.set(node.key, node.modifiedIndex);
  }
  for (const { body, index } of responses.filter(({ status }) => status < 300))
    assert.deepEqual(
      body,
      events.find(({ node }) => node.modifiedIndex === index),
    );
});

test("each node expires once, across the loss of the leader and a restart of all members", async () => {
  const keys = Array.from({ length: 12 }, (_, at) => `/lease/${10 + at}`);
  for (const [at, key] of keys.entries())
    await withRetries(() => first.put(key, `ttl=${1 + (at % 6)}&dir=${at % 2}&prevExist=false`));
  await withRetries(() => first.put("/lease/stays", "ttl=3600"));
  await (await cluster.waitForLeader()).kill();
  await cluster.waitForLeader();
  await Promise.all(cluster.members.map((member) => member.kill()));
  await cluster.start();
  for (const client of clients)
    await eventually(
      async () =>
        assert.deepEqual(
          (await client.get("/lease")).body.node.nodes?.map(({ key }) => key),
          ["/lease/stays"],
        ),
      SLOW,
    );
  const history = summaryOf(await historyOf("/lease"));
  for (const key of keys) {
    // A retried request may have created its node again.
    const life = history.filter((line) => line.endsWith(key)).map((line) => line.split(" ")[0]);
    assert.match(life.join(""), /^(?:createexpire)+$/, key);
  }
});

test("a follower deletes expired nodes if the leader runs without --enable-v2", async () => {
  await cluster.close();
  const places = await Promise.all(
    ["with", "without"].map(async (name) => {
      const place = await memberSpec(name, "http");
      return { ...place, clientUrl: place.clientUrl.replace("https", "http") };
    }),
  );
  const [withV2 = assert.fail(), without = assert.fail()] = places;
  await using follower = await startMember(withV2, [initialCluster(places), "--enable-v2"]);
  await using leader = await startMember(without, [initialCluster(places)]);
  await Promise.all([follower, leader].map((member) => member.waitForLine(READY)));
  const client = new V2Client(withV2.clientUrl);
  const id = await eventually(async () => {
    const { text } = await client.send({ method: "GET", path: "/v2/members" });
    return /"id":"(\w+)","name":"without"/.exec(text)?.[1] ?? assert.fail(text);
  }, SLOW);
  const endpoint = places.map(({ clientUrl }) => clientUrl).join(",");
  await eventually(
    async () => assert.equal((await etcdctl(["move-leader", id], { endpoint })).code, 0),
    SLOW,
  );
  await withRetries(() => client.put("/key", "ttl=0"));
  await eventually(async () => assert.equal((await client.get("/key")).status, 404), SLOW);
});
