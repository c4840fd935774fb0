import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { StoreClient } from "../../../store/client/client.ts";
import { etcdctl, etcdProgram, startEtcd } from "../../support/etcd.ts";
import { eventually, freePort, startProcess, temporaryFolder } from "../../support/process.ts";
import type { SceneStore } from "../../support/scene.ts";
import { openClient, STORES } from "../../support/scene.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { callOptions, LifeBed, PATIENCE } from "./life-bed.ts";

/** A store behind an address that a test can give to another one. */
async function replaceableStore(start: () => Promise<SceneStore>) {
  const port = await freePort();
  const bed = new LifeBed(`http://127.0.0.1:${port}`);
  let proxy: TcpProxy | undefined;
  const replace = async (fill: (client: StoreClient, endpoint: string) => Promise<unknown>) => {
    const store = bed.owned.use(await start());
    using client = openClient(store.endpoint);
    await fill(client, store.endpoint);
    await proxy?.[Symbol.asyncDispose]();
    proxy = bed.owned.use(await TcpProxy.start(store.endpoint, { port }));
  };
  return { bed, replace };
}

/** Takes a store past the revisions that an agent knows, and removes their history. */
async function age(client: StoreClient): Promise<void> {
  let revision = 0;
  for (let left = 30; left > 0; left -= 1)
    ({ revision } = (await client.put("/other", "", callOptions())).header);
  await client.compact(revision, callOptions());
}

for (const [name, start] of Object.entries(STORES)) {
  suite(`whose config do I follow, with ${name}?`, { concurrency: true }, () => {
    test("an agent runs the list of a store that was set up anew, and keeps it through a restart when the next store is empty", async () => {
      const store = await replaceableStore(start);
      await using bed = store.bed;
      await store.replace((client) => bed.put("web", { topic: "a" }, client));
      bed.write("a");
      bed.write("b", "log/b.log");
      const agent = await bed.startAgent();
      await bed.arrives("a", ["a"]);
      await store.replace((client) =>
        bed.put("web", { topic: "b", path: "log/b.log" }, client).then(() => age(client)),
      );
      await bed.arrives("b", ["b"]);

      await agent.stop();
      await store.replace(age);
      bed.write("more", "log/b.log");
      await bed.startAgent();
      await bed.arrives("b", ["b", "more"]);
      await bed.shows(/^web alive none: .*store-older-than-config/);
    });

    test("a key that was deleted while no agent ran stops the tasks, also after a compaction", async () => {
      const store = await replaceableStore(start);
      await using bed = store.bed;
      await store.replace((client) => bed.put("web", { topic: "a" }, client));
      const agent = await bed.startAgent();
      await eventually(
        async () =>
          assert.ok((await bed.client.get("/.logagent/seen/logagent/web/collect_config", callOptions())).kv),
        PATIENCE,
      );
      await agent.stop();
      await bed.client.delete("/logagent/", { prefix: true, ...callOptions() });
      await age(bed.client);
      // On a busy machine the store answers late, and the last good config runs until then.
      await (await bed.startAgent()).waitForLine(/"entries":0,"origin":"store".*config applied/, PATIENCE);
      await bed.shows(/^web alive none: $/);
    });
  });
}

test("an agent signs in again at an etcd with users that was set up anew", async () => {
  const store = await replaceableStore(startEtcd);
  await using bed = store.bed;
  const addUsers = async (endpoint: string) => {
    for (const words of ["user add root:r", "user grant-role root root", "auth enable"])
      assert.equal((await etcdctl(words.split(" "), { endpoint })).code, 0);
  };
  await store.replace(async (client, endpoint) => {
    await age(client);
    await bed.put("web", { topic: "a" }, client);
    await addUsers(endpoint);
  });
  bed.write("a");
  bed.write("b", "log/b.log");
  await bed.startAgent({ config: { store: { endpoints: [bed.endpoint], username: "root", password: "r" } } });
  await bed.arrives("a", ["a"]);
  await store.replace((client, endpoint) =>
    bed.put("web", { topic: "b", path: "log/b.log" }, client).then(() => addUsers(endpoint)),
  );
  await bed.arrives("b", ["b"]);
});

test("a lease is renewed through etcd's grpc-proxy", async () => {
  await using etcd = await startEtcd();
  const address = `127.0.0.1:${await freePort()}`;
  const args = [
    "grpc-proxy",
    "start",
    "--endpoints",
    etcd.endpoint,
    "--listen-addr",
    address,
    "--data-dir",
    temporaryFolder("proxy"),
  ];
  await using _proxy = await startProcess(await etcdProgram("etcd"), args, {
    readyLine: "started gRPC proxy",
  });
  using client = openClient(`http://${address}`);
  const { id } = await client.leaseGrant(60, callOptions());
  for (let left = 5; left > 0; left -= 1)
    assert.equal((await client.leaseKeepAlive(id, callOptions())).ttlSeconds, 60);
});
