import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import path from "node:path";
import { suite, test } from "node:test";
import { createLogger } from "../../../base/log/logger.ts";
import { listenOn } from "../../../base/net/listen.ts";
import { systemRandom } from "../../../base/random.ts";
import { nodeVariables } from "../../../conf/agent/cloud-variables.ts";
import { NodeLabels, type NodeLabelsDeps } from "../../../logagent/control/config/node-labels.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { AGENT_IP, CONFIG_KEY, openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, spawnBin, temporaryFolder } from "../../support/process.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";

const WHERE = ["cloud", "region", "zone", "zone_id", "instance"].map((name) => `\${${name}}`).join(" ");
const EKS_NODE = {
  metadata: {
    labels: {
      "topology.kubernetes.io/region": "us-east-1",
      "topology.kubernetes.io/zone": "us-east-1d",
      "topology.k8s.aws/zone-id": "use1-az2",
    },
  },
  spec: { providerID: "aws:///us-east-1d/i-0abc" },
};
const AKS_NODE = {
  metadata: {
    labels: { "topology.kubernetes.io/region": "eastus", "topology.kubernetes.io/zone": "eastus-2" },
  },
  spec: {
    providerID:
      "azure:///subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/virtualMachineScaleSets/pool/virtualMachines/3",
  },
};
const ON_EKS = "aws us-east-1 us-east-1d use1-az2 i-0abc";
const NOWHERE = "unknown unknown unknown unknown unknown";

type Reply = object | "forbidden";

/** An API server on the loopback that knows one node. */
async function startApiServer(reply: Reply | Promise<Reply>) {
  const server = createServer(async (request, response) => {
    api.requests.push(`${request.method} ${request.url}`);
    const body = await api.reply;
    if (body === "forbidden") response.writeHead(403).end('{"message": "nodes is forbidden"}');
    else response.end(JSON.stringify(body));
  });
  const apiServer = `http://127.0.0.1:${await listenOn(server, { host: "127.0.0.1", port: 0 })}`;
  const api = {
    reply,
    requests: [] as string[],
    options: { cloud: { source: "kubernetes" }, kubernetes: { apiServer, nodeName: "node-1" } },
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
  return api;
}

/** A host without a store. Its log has one line, which is shipped with the field `where`. */
async function prepareHost(options: object, where: string) {
  const folder = temporaryFolder("node");
  const [log, file] = [path.join(folder, "app.log"), path.join(folder, "agent.yaml")];
  const http = `127.0.0.1:${await freePort()}`;
  const collect = [{ path: log, topic: "t", format: "json", fields: { where } }];
  const sink = { type: "file", path: "out" };
  const config = { ip: "node-1", dataDir: "data", allow: [log], http, flushIntervalMs: 0, sink, collect };
  writeFileSync(file, JSON.stringify({ ...config, ...options }));
  const write = () => appendFileSync(log, "line\n");
  write();
  const shipped = () =>
    readFileSync(path.join(folder, "out", "t.log"), "utf8")
      .trimEnd()
      .split("\n");
  return {
    write,
    last: () => JSON.parse(shipped().at(-1) ?? "").where,
    start: async (readyLine = "agent is ready") => {
      const running = await spawnBin("logagent", ["run", "--config", file], { readyLine });
      return { running, [Symbol.asyncDispose]: async () => void (await running.stop()) };
    },
    status: async () => JSON.parse(await (await fetch(`http://${http}/tasks`)).text()),
    hasShipped: (...wanted: string[]) =>
      eventually(() =>
        assert.deepEqual(
          shipped().map((line) => JSON.parse(line).where),
          wanted,
        ),
      ),
  };
}

suite("an agent with cloud.source: kubernetes", { concurrency: 2 }, () => {
  test("has the labels in its first line, and after a restart while the API server hangs", async () => {
    const response = Promise.withResolvers<Reply>();
    using api = await startApiServer(response.promise);
    const host = await prepareHost(api.options, WHERE);
    {
      await using agent = await host.start("config applied");
      assert.doesNotMatch(agent.running.output(), /agent is ready/);
      response.resolve(EKS_NODE);
      await host.hasShipped(ON_EKS);
      assert.deepEqual(api.requests, ["GET /api/v1/nodes/node-1?resourceVersion=0"]);
    }
    api.reply = new Promise(() => undefined);
    host.write();
    await using _ = await host.start();
    await host.hasShipped(ON_EKS, ON_EKS);
  });

  test("ships and reports the problem until it may get the node, and the node has its labels", async () => {
    using api = await startApiServer("forbidden");
    const host = await prepareHost(api.options, WHERE);
    await using _ = await host.start();
    // The pause between the agent's requests doubles up to a minute.
    const untilRetried = { timeoutMs: 75_000 };
    const reports = (reason: RegExp) =>
      eventually(
        async () => assert.match((await host.status()).details["node-zone-unknown"], reason),
        untilRetried,
      );
    await reports(/node-1: .*403: nodes is forbidden/);
    await host.hasShipped(NOWHERE);
    api.reply = { metadata: {}, spec: {} };
    await reports(/no label topology.kubernetes.io\/zone/);
    api.reply = AKS_NODE;
    await eventually(() => {
      host.write();
      assert.match(host.last(), /^azure eastus eastus-2 unknown pool_3$/);
    }, untilRetried);
    assert.deepEqual((await host.status()).flags, []);
  });

  test("ships without the labels if the API server hangs at the first start", async () => {
    using api = await startApiServer(new Promise(() => undefined));
    const host = await prepareHost(api.options, WHERE);
    await using _ = await host.start();
    await host.hasShipped(NOWHERE);
  });

  test("does not hold back a config that doesn't need the labels", async () => {
    using api = await startApiServer(new Promise(() => undefined));
    const host = await prepareHost(api.options, "here");
    await using agent = await host.start("config applied");
    assert.match(agent.running.output(), /agent is ready.*config applied/s);
    await host.hasShipped("here");
  });

  test("sends lines to its rack, and reports a topic without a local partition", async () => {
    using api = await startApiServer(EKS_NODE);
    await using kafka = await FakeCluster.start(3);
    kafka.racks = ["use1-az1", "use1-az2", "use1-az4"];
    kafka.createTopic("t", 30);
    kafka.createTopic("small", 1);
    await using store = await startLogstore();
    await using client = openClient(store.endpoint);
    const sink = { brokers: kafka.brokers };
    await using agent = await startAgent({ endpoint: store.endpoint, sink, more: api.options });
    for (let file = 0; file < 10; file++) writeFileSync(path.join(agent.logs, `${file}.log`), "line\n");
    const port = await freePort();
    const partitioner = "rack-aware";
    const entries = [
      { path: path.join(agent.logs, "*.log"), topic: "t", partitioner },
      { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: "small", partitioner },
    ];
    await client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(20_000) });
    await eventually(() => once(connect(port, "127.0.0.1").end("<13>line\n"), "close"));
    await eventually(async () => {
      const value = await client.get(`/logagent/${AGENT_IP}/status`, { signal: AbortSignal.timeout(5_000) });
      const { details, accepts } = JSON.parse(Buffer.from(value.kv?.value ?? []).toString());
      assert.match(details["no-local-partition"], /topic small: .*us-east-1d or use1-az2.* use1-az1$/);
      assert.equal(accepts.variables.zone, "us-east-1d");
      const calls = kafka.calls.filter(({ topic }) => topic === "t");
      assert.equal(calls.flatMap(({ lines }) => lines).length, 10);
      assert.deepEqual(new Set(calls.map(({ node }) => node)), new Set([1]));
    });
  });
});

test("NodeLabels.holdsBack() outlasts a failed response and one without a zone", async (t) => {
  using api = await startApiServer("forbidden");
  const clock = new ManualClock();
  const labels = new NodeLabels({
    config: {
      kubernetes: api.options.kubernetes,
      dataDir: temporaryFolder("data"),
    } as NodeLabelsDeps["config"],
    variables: nodeVariables({}),
    clock,
    random: { ...systemRandom, next: () => 0.1 },
    log: createLogger({ name: "test", level: "fatal" }),
  });
  const lists = {
    lists: [{ key: CONFIG_KEY, group: undefined, value: Buffer.from(WHERE), revision: 1, isStaged: false }],
  };
  const running = labels.run(t.signal, () => undefined);
  for (const [reason, next] of [
    [/forbidden/, { ...EKS_NODE, metadata: {} }],
    [/no label/, EKS_NODE],
  ] as const) {
    await eventually(() => assert.match(JSON.stringify(labels.conditions), reason));
    assert.equal(labels.holdsBack(lists), true);
    api.reply = next;
    clock.advance(500);
  }
  await running;
  assert.deepEqual([labels.takeOutdated(), labels.holdsBack(lists)], [true, false]);
});
