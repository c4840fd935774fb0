import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { apiPod, criLines, podLog } from "../support/fakes/api-pod.ts";
import { openClient, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, freePort, type RunningProcess, spawnBin } from "../support/process.ts";

const WAIT = { timeoutMs: 90_000 };

function holds({ pid }: RunningProcess, path: string): boolean {
  return execFileSync("sh", ["-c", `ls -l /proc/${pid}/fd 2>&1 || :`], { encoding: "utf8" }).includes(path);
}

/** A node with a running agent, which has shipped a line of the pod `web`. */
async function startNode(t: TestContext, delivery: string) {
  const stack = new AsyncDisposableStack();
  t.after(() => stack.disposeAsync());
  const [kafka, port, topic] = [await sharedKafka(), await freePort(), uniqueTopic("standby")];
  const pods = new Set<string>();
  const watches: ServerResponse[] = [];
  const podOf = (name: string) => apiPod(name, { labels: { app: name } });
  const api = stack.use(
    createServer(({ url }, response) => {
      if (url?.includes("watch=")) watches[watches.push(response) - 1]?.flushHeaders();
      else response.end(JSON.stringify({ metadata: { resourceVersion: "1" }, items: [...pods].map(podOf) }));
    }),
  );
  await once(api.listen(port, "127.0.0.1"), "listening");
  await kafka.createTopic(topic);
  const [{ brokers }, { endpoint }] = [kafka, stack.use(await startLogstore())];
  const more = { ip: topic, kubernetes: { apiServer: `http://127.0.0.1:${port}` } };
  const agent = stack.use(await startAgent({ endpoint, sink: { brokers }, more }));
  const config = {
    ...JSON.parse(readFileSync(agent.configFile, "utf8")),
    http: `127.0.0.1:${await freePort()}`,
  };
  const configFile = `${agent.configFile}.new`;
  writeFileSync(configFile, JSON.stringify(config));
  const logOf = (pod: string) => join(agent.logs, podLog(pod));
  const notify = (type: string, pod: string) => {
    for (const watch of watches) watch.write(`${JSON.stringify({ type, object: podOf(pod) })}\n`);
  };
  const node = {
    old: agent.running(),
    dataDir: config.dataDir as string,
    configure: (more: object) => writeFileSync(configFile, JSON.stringify({ ...config, ...more })),
    logOf,
    write(pod: string, line: string) {
      if (!pods.has(pod)) notify("ADDED", pod);
      pods.add(pod);
      mkdirSync(dirname(logOf(pod)), { recursive: true });
      appendFileSync(logOf(pod), criLines(line));
    },
    remove(pod: string) {
      rmSync(dirname(dirname(logOf(pod))), { recursive: true });
      pods.delete(pod);
      notify("DELETED", pod);
    },
    run: async (flags: readonly string[], options = {}) =>
      stack.use(await spawnBin("logagent", ["run", "--config", configFile, ...flags], options)),
    async standBy() {
      const { length } = watches;
      const standby = await node.run(["--standby"], { readyLine: "standing by until" });
      await eventually(
        async () =>
          assert.equal(await (await fetch(`http://${config.http}/readyz`)).text(), "ok\nstanding by\n"),
        WAIT,
      );
      await eventually(() => assert.ok(watches.length > length), WAIT);
      return standby;
    },
    async records(count: number) {
      const all = await consumeAll({ brokers, topic, until: ({ length }) => length >= count, ...WAIT });
      return all
        .map(({ value }) => JSON.parse(String(value)))
        .map(({ line, kubernetes }) => `${kubernetes.labels.app} ${line}`)
        .sort();
    },
    async assertComplete(sinceMs: number) {
      const range = ["--since", new Date(sinceMs).toISOString(), "--until", new Date().toISOString()];
      await eventually(
        async () => {
          await using ctl = await spawnBin("logctl", [
            "--endpoints",
            endpoint,
            "watermark",
            "--topic",
            topic,
            ...range,
          ]);
          assert.equal((await ctl.exited).code, 0, ctl.output());
        },
        { ...WAIT, intervalMs: 1_000 },
      );
    },
  };
  node.write("web", "1");
  using client = openClient(endpoint);
  const entry = {
    path: logOf("*"),
    topic,
    container: "cri",
    kubernetes: { selector: "app" },
    ignoreOlderThanSeconds: 3_600,
    delivery,
  };
  await client.put(`/logagent/${topic}/collect_config`, JSON.stringify([entry]), t);
  await node.records(1);
  await eventually(
    () => assert.match(readFileSync(join(node.dataDir, "last-good.json"), "utf8"), /selector/),
    WAIT,
  );
  await node.assertComplete(Date.now() - 1_000);
  return node;
}

for (const delivery of ["at-least-once", "exactly-once"])
  test(`a standby writes nothing, and ships the pods that a killed agent has missed, ${delivery}`, async (t) => {
    const sinceMs = Date.now();
    const node = await startNode(t, delivery);
    const state = () => execFileSync("find", [node.dataDir, "-printf", "%p %s %C@\n"], { encoding: "utf8" });
    await eventually(
      () =>
        assert.match(readFileSync(join(node.dataDir, "checkpoints/checkpoints"), "utf8"), /"offset":[1-9]/),
      WAIT,
    );
    process.kill(node.old.pid, "SIGSTOP");
    await eventually(() => assert.match(readFileSync(`/proc/${node.old.pid}/status`, "utf8"), /stopped/));
    const before = state();
    node.write("ignored", "1");
    utimesSync(node.logOf("ignored"), 1, 1);
    const standby = await node.standBy();
    node.remove("ignored");
    node.write("web", "2");
    node.write("job", "1");
    await eventually(() => assert.ok(holds(standby, node.logOf("job"))), WAIT);
    node.write("job", "2");
    for (const pod of ["web", "job"]) node.remove(pod);
    assert.equal(state(), before);
    await node.old.kill();
    await node.assertComplete(sinceMs);
    assert.deepEqual(await node.records(4), ["job 1", "job 2", "web 1", "web 2"]);
    assert.doesNotMatch(standby.output(), /"loss"/);
    assert.partialDeepStrictEqual(await standby.stop(), { code: 0 });
  });

test("a standby releases a finished file, and withdraws the old agent's loss", async (t) => {
  const sinceMs = Date.now();
  const node = await startNode(t, "at-least-once");
  const standby = await node.standBy();
  assert.ok(holds(standby, node.logOf("web")));
  rmSync(node.logOf("web"));
  await eventually(() => assert.ok(!holds(standby, node.logOf("web"))), WAIT);
  process.kill(node.old.pid, "SIGSTOP");
  node.write("web", "2");
  await eventually(() => assert.ok(holds(standby, node.logOf("web"))), WAIT);
  rmSync(node.logOf("web"));
  process.kill(node.old.pid, "SIGCONT");
  await node.old.waitForLine("gone before it was opened", WAIT);
  await node.old.stop();
  await node.assertComplete(sinceMs);
  assert.deepEqual(await node.records(2), ["web 1", "web 2"]);
});

test("a second agent exits without the flag, or if it can't use the state", async (t) => {
  const node = await startNode(t, "at-least-once");
  const failureOf = async (...flags: readonly string[]) => {
    const second = await node.run(flags);
    assert.equal((await second.exited).code, 1);
    return second.output();
  };
  assert.match(await failureOf(), /it is locked by/);
  assert.partialDeepStrictEqual(await (await node.standBy()).stop(), { code: 0 });
  writeFileSync(join(node.dataDir, "store-login.json"), '{"version":2}');
  assert.match(await failureOf("--standby"), /format version 2/);
  node.configure({ store: { tls: { ca: join(node.dataDir, "missing.pem") } } });
  assert.match(await failureOf("--standby"), /"store.tls.ca".*no such file/);
  node.write("web", "2");
  assert.deepEqual(await node.records(2), ["web 1", "web 2"]);
});
