import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { StoreClient } from "../../../store/client/client.ts";
import { eventually, freePort } from "../../support/process.ts";
import type { SceneStore } from "../../support/scene.ts";
import { openClient, STORES } from "../../support/scene.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { callOptions, LifeBed, PATIENCE } from "./life-bed.ts";

/** A store behind an address that a test can give to another one. */
async function replaceableStore(start: () => Promise<SceneStore>) {
  const port = await freePort();
  const bed = new LifeBed(`http://127.0.0.1:${port}`);
  let proxy: TcpProxy | undefined;
  const replace = async (fill: (client: StoreClient) => Promise<unknown>) => {
    const store = bed.owned.use(await start());
    using client = openClient(store.endpoint);
    await fill(client);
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
      assert.match(await (await bed.startAgent()).waitForLine("agent is ready", PATIENCE), /"entries":0/);
      await bed.shows(/^web alive none: $/);
    });
  });
}
