import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { test } from "node:test";
import { apiPod, criLines, podLog } from "../support/fakes/api-pod.ts";
import { openClient, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, freePort } from "../support/process.ts";

test("an exactly-once entry waits for pod metadata across a restart, and its watch doesn't keep a stopped agent alive", async () => {
  const [kafka, port, topic] = [await sharedKafka(), await freePort(), uniqueTopic("pods")];
  const items = [apiPod("a", { labels: { app: "web" } }), apiPod("excluded")];
  let isAllowed = false;
  await using api = createServer(({ url }, response) => {
    if (!isAllowed) response.writeHead(403).end();
    else if (url?.includes("watch=")) response.flushHeaders();
    else response.end(JSON.stringify({ metadata: { resourceVersion: "1" }, items }));
  });
  await once(api.listen(port, "127.0.0.1"), "listening");
  await kafka.createTopic(topic);
  await using store = await startLogstore();
  const [{ brokers }, { endpoint }] = [kafka, store];
  await using agent = await startAgent({
    endpoint,
    sink: { brokers },
    more: { ip: topic, kubernetes: { apiServer: `http://127.0.0.1:${port}` } },
  });
  const logOf = (pod: string) => path.join(agent.logs, podLog(pod));
  for (const pod of ["a", "excluded", "gone"]) {
    mkdirSync(path.dirname(logOf(pod)), { recursive: true });
    writeFileSync(logOf(pod), criLines(pod));
  }
  using client = openClient(endpoint);
  const kubernetes = { selector: "app=web", timeoutMs: 1000 };
  const entry = { path: logOf("*"), topic, container: "cri", kubernetes, delivery: "exactly-once" };
  const put = (changes: object) =>
    client.put(`/logagent/${topic}/collect_config`, JSON.stringify([{ ...entry, ...changes }]), {
      signal: AbortSignal.timeout(20_000),
    });
  const wait = { timeoutMs: 90_000 };
  const records = async (count: number) => {
    const all = await consumeAll({ brokers, topic, until: ({ length }) => length >= count, ...wait });
    return all
      .map(({ value }) => JSON.parse(String(value)))
      .map(({ line, kubernetes }) => `${line} ${kubernetes.labels?.app}`)
      .sort();
  };
  await put({});
  await eventually(async () => assert.match(await agent.tasks(), /RBAC.* and 2 more wait/s), wait);
  rmSync(logOf("gone"));
  await agent.running().stop();
  isAllowed = true;
  await agent.restart();
  assert.deepEqual(await records(1), ["a web"]);
  await put({ missingMetadata: "ship" });
  assert.deepEqual(await records(2), ["a web", "gone undefined"]);
  assert.partialDeepStrictEqual(await agent.running().stop(), { code: 0 });
});
