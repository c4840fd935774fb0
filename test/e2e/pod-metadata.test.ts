import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { createServer } from "node:https";
import path from "node:path";
import { test } from "node:test";
import { apiPod, criLines, podLog } from "../support/fakes/api-pod.ts";
import { openClient, putConfig, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, freePort, temporaryFolder } from "../support/process.ts";
import { TestCa } from "../support/store-tls.ts";

const LONG_WAIT = { timeoutMs: 90_000 };

/** Serves one pod over TLS. test/kubernetes has a real API server, whose token can't be rotated on demand. */
async function startApiServer() {
  const ca = await TestCa.make();
  const serviceAccountDir = temporaryFolder("service-account");
  copyFileSync(ca.ca, path.join(serviceAccountDir, "ca.crt"));
  const watches = new Set<ServerResponse>();
  let token = "";
  const server = createServer(ca.contents("members/m1"), ({ url = "", headers }, response) => {
    if (headers.authorization !== `Bearer ${token}`)
      response.writeHead(401).end('{"message":"Unauthorized"}');
    else if (url.includes("watch=true")) {
      response.flushHeaders();
      watches.add(response);
    } else
      response.end(
        JSON.stringify({
          metadata: { resourceVersion: "1" },
          items: [apiPod("a", { labels: { app: "web" } })],
        }),
      );
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const rotateToken = () => {
    token += "x";
    writeFileSync(path.join(serviceAccountDir, "token"), `${token}\n`);
    watches.clear();
    server.closeAllConnections();
  };
  rotateToken();
  const stop = () => server.close().closeAllConnections();
  const config = { apiServer: `https://127.0.0.1:${port}`, serviceAccountDir };
  return { config, watches, rotateToken, stop, [Symbol.dispose]: stop };
}

for (const delivery of ["at-least-once", "exactly-once"]) {
  test(`pod metadata survives a rotated token, an outage and a restart, ${delivery}`, async () => {
    const kafka = await sharedKafka();
    const prefix = uniqueTopic("pods");
    await Promise.all(["web", "unknown"].map((app) => kafka.createTopic(`${prefix}-shop-${app}`)));
    using api = await startApiServer();
    await using store = await startLogstore();
    const sink = {
      type: "kafka",
      brokers: kafka.brokers,
      transactions: { positionsTopic: uniqueTopic("positions") },
    };
    await using agent = await startAgent({
      endpoint: store.endpoint,
      sink,
      more: { kubernetes: api.config },
    });
    await using client = openClient(store.endpoint);
    const write = (file: string, line: string) => {
      mkdirSync(path.dirname(path.join(agent.logs, file)), { recursive: true });
      appendFileSync(path.join(agent.logs, file), criLines(line));
    };
    const shipped = async (app: string, last: string) => {
      const until = (records: readonly { value: Buffer }[]) =>
        records.some(({ value }) => value.includes(`"line":"${last}"`));
      const records = await consumeAll({
        brokers: kafka.brokers,
        topic: `${prefix}-shop-${app}`,
        until,
        ...LONG_WAIT,
      });
      const texts = records.map(({ key, value }) => {
        const { line, kubernetes } = JSON.parse(value.toString());
        return `${line} ${key} ${kubernetes.uid}`;
      });
      return delivery === "exactly-once" ? texts : [...new Set(texts)];
    };
    write(podLog("a"), "one");
    // The topic of this namespace doesn't exist, and isn't needed.
    write(podLog("x", { namespace: "other" }), "dropped");
    await putConfig(client, agent, [
      {
        path: `${agent.logs}/var/log/pods/*/*/*.log`,
        container: "cri",
        topic: `${prefix}-\${namespace}-\${labels.app}`,
        key: "${labels.app}",
        kubernetes: { namespaces: ["shop"] },
        delivery,
      },
    ]);
    await eventually(() => assert.equal(api.watches.size, 1), LONG_WAIT);

    api.rotateToken();
    await eventually(() => assert.equal(api.watches.size, 1), LONG_WAIT);
    const added = JSON.stringify({ type: "ADDED", object: apiPod("b", { labels: { app: "web" } }) });
    for (const watch of api.watches) watch.write(`${added}\n`);
    await shipped("web", "one");
    write(podLog("b"), "two");
    await shipped("web", "two");

    api.stop();
    await agent.restart();
    write(podLog("b"), "three");
    write(podLog("c"), "four");
    assert.deepEqual((await shipped("web", "three")).sort(), [
      "one web uid-a",
      "three web uid-b",
      "two web uid-b",
    ]);
    assert.deepEqual(await shipped("unknown", "four"), ["four unknown undefined"]);
    assert.match(await agent.tasks(), /Cannot watch pods.*ECONNREFUSED/);
    await eventually(async () => {
      const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
      assert.match(metrics, /^logagent_bytes_behind\{.*\} 0$/m);
    }, LONG_WAIT);
  });
}
