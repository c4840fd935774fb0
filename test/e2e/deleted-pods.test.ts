import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../logagent/files/times.ts";
import { apiPod, criLines, podLog } from "../support/fakes/api-pod.ts";
import { openClient, startAgent, startLogstore } from "../support/harness.ts";
import { sharedKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { consumeAll } from "../support/kafka/consume.ts";
import { eventually, freePort, spawnBin } from "../support/process.ts";

const WAIT = { timeoutMs: 60_000, intervalMs: 1_000 };

for (const delivery of ["at-least-once", "exactly-once"])
  test(`the watermark passes unknown pods once they are named, and has a gap for a missed one, ${delivery}`, async (t) => {
    const [kafka, port, topic] = [await sharedKafka(), await freePort(), uniqueTopic("pods")];
    const since = new Date().toISOString();
    const containerStatuses = [{ name: "app", containerID: "containerd://1", state: { terminated: {} } }];
    const items = [{ ...apiPod("finished"), status: { phase: "Succeeded", containerStatuses } }];
    await using api = createServer(({ url }, response) => {
      if (url?.includes("watch=")) response.flushHeaders();
      else response.end(JSON.stringify({ metadata: { resourceVersion: "1" }, items }));
    });
    await once(api.listen(port, "127.0.0.1"), "listening");
    await kafka.createTopic(topic);
    await using store = await startLogstore();
    const [{ brokers }, { endpoint }] = [kafka, store];
    const more = { ip: topic, kubernetes: { apiServer: `http://127.0.0.1:${port}` } };
    await using agent = await startAgent({ endpoint, sink: { brokers }, more });
    using client = openClient(endpoint);
    const logOf = (pod: string) => join(agent.logs, podLog(pod));
    const write = (pod: string) => {
      mkdirSync(dirname(logOf(pod)), { recursive: true });
      writeFileSync(logOf(pod), criLines(pod));
    };
    const put = (options: object) => {
      const kubernetes = { hints: true, timeoutMs: 1000, ...options };
      const entry = { path: logOf("*"), topic, container: "cri", kubernetes, delivery };
      return client.put(`/logagent/${topic}/collect_config`, JSON.stringify([entry]), t);
    };
    const podsWithGaps = async () => {
      const range = ["--since", since, "--until", new Date().toISOString(), "--wait", "60s"];
      await using ctl = await spawnBin("logctl", [
        "--endpoints",
        endpoint,
        "watermark",
        "--topic",
        topic,
        ...range,
        "-w",
        "json",
      ]);
      await ctl.exited;
      return [...new Set(ctl.output().match(/(?<=shop_)[a-z]+/g))].sort();
    };

    for (const pod of ["finished", "released", "discarded"]) write(pod);
    await put({});
    await eventually(async () => assert.match(await agent.tasks(), /and 1 more wait/), WAIT);
    for (const pod of ["released", "discarded"]) rmSync(logOf(pod));
    for (const flags of [["--since", since, "--until", new Date().toISOString()], ["--dismiss"]]) {
      await using ctl = await spawnBin("logctl", [
        "--endpoints",
        endpoint,
        "watermark",
        "--host",
        topic,
        ...flags,
      ]);
      await ctl.exited;
      assert.match(ctl.output(), /add "shop_(released|discarded)_uid-\1" to .*shipUnknown/);
    }
    await put({
      shipUnknown: ["shop_released_uid-released"],
      discardUnknown: ["shop_discarded_uid-discarded"],
    });
    const records = await consumeAll({ brokers, topic, until: ({ length }) => length >= 2, ...WAIT });
    assert.deepEqual(records.map(({ value }) => JSON.parse(String(value)).line).sort(), [
      "finished",
      "released",
    ]);
    await eventually(async () => assert.deepEqual(await podsWithGaps(), ["discarded"]), WAIT);

    await agent.running().stop();
    write("missed");
    await sleep(3 * KERNEL_TICK_MS);
    for (const pod of ["finished", "missed"]) rmSync(logOf(pod));
    items.pop();
    await agent.restart();
    assert.deepEqual(await podsWithGaps(), ["discarded", "missed"]);
  });
