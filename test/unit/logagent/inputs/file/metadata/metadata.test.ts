import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { rejectWhenAborted } from "../../../../../../base/async/abort.ts";
import { systemRandom } from "../../../../../../base/random.ts";
import { isFileEntry, unsupportedValue } from "../../../../../../conf/collect/entry.ts";
import { interpolateEntry } from "../../../../../../conf/collect/interpolate.ts";
import { compileSelector } from "../../../../../../conf/collect/label-selector.ts";
import { parseCollectConfig } from "../../../../../../conf/collect/parse-config.ts";
import { POD_PLACEHOLDERS } from "../../../../../../conf/collect/pod-variables.ts";
import { podOf, relatedOf } from "../../../../../../logagent/inputs/file/metadata/pod.ts";
import { DELETED_KEPT_MS, PodCache } from "../../../../../../logagent/inputs/file/metadata/pod-cache.ts";
import { openMetadataSource } from "../../../../../../logagent/inputs/file/metadata/sources.ts";
import { TailSource } from "../../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../../logagent/inputs/file/task/context.ts";
import type { MissingLines } from "../../../../../../logagent/inputs/missing-lines.ts";
import { apiPod, criLines, podLog } from "../../../../../support/fakes/api-pod.ts";
import { SourceFixture } from "../../../../../support/source-fixture.ts";

const WEB = {
  labels: { app: "web", "app.kubernetes.io/name": "web", "pod-template-hash": "7d4b9" },
  annotations: { team: "payments", other: "x" },
  ownerReferences: [{ kind: "ReplicaSet", name: "web-7d4b9", controller: true }],
};

const entriesOf = (entry: object) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ topic: "t", ...entry }]))).entries;

/** A task for all pod logs. The test plays the watch, by calling the cache. */
async function startNode(fields: object, options: { autoAck?: boolean; openFilesMax?: number } = {}) {
  const fixture = await SourceFixture.open(options);
  const requests: string[] = [];
  const missing: MissingLines[] = [];
  const openCache = () =>
    PodCache.open({
      ...fixture.deps,
      disk: fixture.disk,
      path: join(fixture.folder, "pods.json"),
      nodeName: "node1",
      random: systemRandom,
      client: async function* (resource, { fieldSelector }, signal) {
        requests.push(`${resource}?${fieldSelector}`);
        yield await rejectWhenAborted({ signal });
      },
    });
  const path = fixture.path("docker" in fields ? "containers/*/*-json.log" : "var/log/pods/*/*/*.log");
  const [written = assert.fail()] = entriesOf({ path, container: "auto", ...fields });
  const { entry, refusal } = interpolateEntry(written, POD_PLACEHOLDERS);
  assert.ok(isFileEntry(entry) && refusal === undefined, refusal);
  fixture.owners.add(path);
  const start = async () => {
    const cache = await openCache();
    const context = new SourceContext(entry, {
      ...fixture.deps,
      onMissing: (lines) => missing.push(lines),
      openMetadata: (one) => openMetadataSource(one, cache),
    });
    return { cache, context, source: new TailSource(context) };
  };
  const stop = async () => {
    await fixture.stop(running);
    await running.context.metadata?.close?.();
  };
  let running = await start();
  running.cache.podWatch.listed([]);
  return {
    fixture,
    requests,
    missing,
    cache: () => running.cache,
    add: (name: string, metadata?: object) =>
      running.cache.podWatch.changed(podOf(apiPod(name, metadata)), false),
    write: (file: string, text: string) => {
      mkdirSync(dirname(fixture.path(file)), { recursive: true });
      appendFileSync(fixture.path(file), text);
    },
    run: (ms = 3000) => fixture.run(running, ms),
    /** Like `run`, but doesn't wait for shipments to end. */
    poll: async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 250) {
        fixture.clock.advance(250);
        await running.source.poll();
        // Real I/O runs between the steps of the fake clock. idle() would wait for the blocked deliveries.
        await Promise.race([running.source.idle(), sleep(50)]);
      }
    },
    records: () =>
      fixture.sink.arrived.map(({ topic, value }) => ({ topic, ...JSON.parse(value.toString()) })),
    problems: () => running.context.metadata?.problems.map(({ code }) => code),
    totals: () => running.context.totals,
    restart: async () => {
      await stop();
      running = await start();
    },
    [Symbol.asyncDispose]: async () => {
      await stop();
      await fixture[Symbol.asyncDispose]();
    },
  };
}

suite("pod metadata", () => {
  test("a pod's first lines wait for it, and later lines have its new labels", async () => {
    await using node = await startNode({ kubernetes: { annotations: ["team"] } });
    node.write(podLog("a"), criLines("one"));
    await node.run();
    assert.deepEqual([node.records(), node.problems()], [[], []]);
    node.add("a", WEB);
    await node.run();
    assert.deepEqual(node.records()[0].kubernetes, {
      ...{
        namespace: "shop",
        pod: "a",
        container: "app",
        uid: "uid-a",
        node: "node1",
        image: "example.com:5000/web:1.4",
      },
      ...{
        owner: { kind: "Deployment", name: "web" },
        labels: WEB.labels,
        annotations: { team: "payments" },
      },
    });
    node.add("a", { labels: { app: "new" } });
    node.write(podLog("a"), criLines("two"));
    await node.run();
    assert.deepEqual(node.records()[1].kubernetes.labels, { app: "new" });
  });

  test("with status, the lines of each instance of a container wait for its own ID", async () => {
    await using node = await startNode({
      schema: "fluent-bit",
      kubernetes: { status: true, annotations: ["*"] },
    });
    const report = (container: object) => {
      const containerStatuses = [{ name: "app", imageID: "docker-pullable://web@sha256:1", ...container }];
      node
        .cache()
        .podWatch.changed(
          podOf({ ...apiPod("a", WEB), status: { podIP: "10.0.0.7", containerStatuses } }),
          false,
        );
    };
    report({ restartCount: 0, containerID: "containerd://c0" });
    node.write(podLog("a"), criLines("one"));
    node.write(podLog("a").replace("0.log", "1.log"), criLines("restarted"));
    await node.run();
    assert.equal(node.records().length, 1);
    assert.partialDeepStrictEqual(node.records()[0].kubernetes, {
      pod_ip: "10.0.0.7",
      container_hash: "web@sha256:1",
      annotations: WEB.annotations,
    });
    report({
      restartCount: 1,
      containerID: "containerd://c1",
      lastState: { terminated: { containerID: "containerd://c0" } },
    });
    await node.run();
    node.write(podLog("a"), criLines("late"));
    await node.run();
    assert.deepEqual(
      node.records().map(({ log, kubernetes }) => `${log} ${kubernetes.docker_id}`),
      ["one c0", "restarted c1", "late c0"],
    );
  });

  test("lines are shipped without a status that doesn't arrive in time", async () => {
    await using node = await startNode({ kubernetes: { status: true, timeoutMs: 1000 } });
    node.add("a");
    node.write(podLog("a"), criLines("one"));
    await node.run(5000);
    assert.deepEqual(
      node.records().map(({ kubernetes }) => [kubernetes.uid, kubernetes.containerId]),
      [["uid-a", undefined]],
    );
  });

  test("a pod chooses one of the entry's parsers by name", async () => {
    const parsers = { annotation: "p", byName: { words: { pattern: "^(?P<first>.) (?P<second>.)$" } } };
    await using node = await startNode({ parse: { preset: "json", target: "app" }, kubernetes: { parsers } });
    for (const [name, p, line] of [
      ["a", "words", "x y"],
      ["b", "constructor", '{"n":1}'],
    ] as const) {
      node.add(name, { annotations: { p } });
      node.write(podLog(name), criLines(line));
      await node.run();
    }
    assert.deepEqual(
      node.records().map(({ app }) => app),
      [{ first: "x", second: "y" }, { n: 1 }],
    );
    assert.deepEqual(node.problems(), ["invalid-pod-hint"]);
  });

  test("a pod's parser omits the text of an unparsed line if the entry's does", async () => {
    const parsers = { annotation: "p", byName: { words: { pattern: "^(?P<first>.)$" } } };
    await using node = await startNode({
      parse: { preset: "json", omitUnparsed: true },
      kubernetes: { parsers },
    });
    node.add("a", { annotations: { p: "words" } });
    node.write(podLog("a"), criLines("hidden"));
    await node.run();
    assert.deepEqual(
      node.records().map(({ line, parseError }) => [line, parseError]),
      [[undefined, "the line does not match the pattern"]],
    );
  });

  test("a recreated pod and a static pod get their own metadata", async () => {
    await using node = await startNode({ kubernetes: {} });
    node.add("db-0", { uid: "old", labels: { v: "1" } });
    node.add("db-0", { uid: "new", labels: { v: "2" } });
    node.add("etcd", { labels: { v: "3" }, annotations: { "kubernetes.io/config.mirror": "hash" } });
    for (const [name, logId] of [
      ["db-0", "old"],
      ["db-0", "new"],
      ["etcd", "hash"],
    ] as const)
      node.write(podLog(name, { logId }), criLines(logId));
    await node.run();
    const versions = node.records().map(({ line, kubernetes }) => [line, kubernetes.labels.v]);
    assert.deepEqual(Object.fromEntries(versions), { old: "1", new: "2", hash: "3" });
  });

  test("missingMetadata ships lines without it, unfiltered, even from a deleted file", async () => {
    await using node = await startNode({
      missingMetadata: "ship",
      kubernetes: { selector: "app=web" },
      includeWhen: [{ "kubernetes.labels.app": "web" }],
      topic: "logs-${labels.app}",
    });
    node.write(podLog("a"), criLines("one"));
    await node.run();
    rmSync(node.fixture.path("var/log/pods/shop_a_uid-a"), { recursive: true });
    await node.run(12_000);
    const [{ topic, line, kubernetes }] = node.records();
    assert.deepEqual(
      [topic, line, kubernetes],
      ["logs-unknown", "one", { namespace: "shop", pod: "a", container: "app" }],
    );
    node.cache().podWatch.responded();
    assert.deepEqual([node.problems(), node.totals().bytesLost], [["pod-not-found"], 0]);
  });

  test("during a long outage, a new pod doesn't wait and the status says why", async () => {
    await using node = await startNode({ kubernetes: {} });
    node.cache().podWatch.failed("ECONNREFUSED");
    await node.run(11_000);
    node.write(podLog("a"), criLines("one"));
    await node.run();
    assert.deepEqual([node.records().length, node.problems()], [1, ["kubernetes-unavailable"]]);
  });

  test("a deleted pod is kept across a restart, and until it has no checkpoint", async () => {
    await using node = await startNode({ kubernetes: {} });
    for (const name of ["a", "b"]) node.add(name, WEB);
    node.cache().podWatch.listed([]);
    await node.restart();
    node.write(podLog("a"), criLines("last"));
    await node.run();
    assert.equal(node.records()[0].kubernetes.labels.app, "web");
    node.fixture.clock.advance(DELETED_KEPT_MS);
    node.cache().podWatch.listed([]);
    assert.deepEqual(
      [node.cache().get("shop_a_uid-a")?.pod.uid, node.cache().get("shop_b_uid-b")],
      ["uid-a", undefined],
    );
  });

  test("after a restart, saved labels apply only if the API server doesn't respond in time", async () => {
    await using node = await startNode({ kubernetes: { selector: "app=web" } });
    node.add("a", { labels: { app: "db" } });
    await node.restart();
    node.write(podLog("a"), criLines("relabelled meanwhile"));
    await node.run();
    node.cache().podWatch.listed([podOf(apiPod("a", WEB))]);
    await node.run();
    await node.restart();
    node.write(podLog("a"), criLines("no response"));
    await node.run(12_000);
    assert.deepEqual(
      node.records().map(({ line, kubernetes }) => [line, kubernetes.labels.app]),
      [
        ["relabelled meanwhile", "web"],
        ["no response", "web"],
      ],
    );
  });

  for (const [name, autoAck, app, gaps] of [
    [
      "the backlog of a pod that loses its label is reported",
      false,
      "web",
      [["deselected", [[0, criLines("one").length]]]],
    ],
    ["a shipped pod that loses its label is not reported", true, "web", []],
    ["a pod that was never selected is not reported", false, "db", []],
  ] as const)
    test(name, async () => {
      await using node = await startNode({ kubernetes: { selector: "app=web" } }, { autoAck });
      node.add("a", { labels: { app } });
      node.write(podLog("a"), criLines("one"));
      await node.run();
      await node.restart();
      node.cache().podWatch.listed([podOf(apiPod("a", { labels: { app: "none" } }))]);
      node.write(podLog("a"), criLines("two"));
      await node.run();
      assert.deepEqual(
        node.missing.map(({ fate, ranges }) => [fate, ranges]),
        gaps,
      );
    });

  test("a file changes its topic only when none of its lines is in flight", async () => {
    await using node = await startNode(
      { kubernetes: {}, topic: "${namespace}-${labels.app}" },
      { autoAck: false },
    );
    for (const app of ["a", "b", "c"]) {
      node.add("p", { labels: { app } });
      if (app === "c") node.fixture.sink.ackAll();
      node.write(podLog("p"), criLines(app));
      await node.run();
    }
    assert.deepEqual(
      node.records().map(({ topic }) => topic),
      ["shop-a", "shop-c", "shop-c"],
    );
  });

  test("lines that wait for a missing topic move on when the metadata names another", async () => {
    await using node = await startNode({ kubernetes: { timeoutMs: 0 }, topic: "${labels.app}" });
    node.fixture.sink.closeTopic("unknown");
    const released: unknown[] = [];
    Object.assign(node.fixture.sink, { abandon: (task: unknown) => released.push(task) });
    node.write(podLog("a"), criLines("one"));
    await node.poll(3000);
    node.add("a", WEB);
    await node.poll(3000);
    assert.deepEqual(
      node.records().map(({ topic, line }) => [topic, line]),
      [["web", "one"]],
    );
    assert.deepEqual(released, [{ topics: ["unknown"], files: [] }]);
  });

  test("lines don't wait for it at the limit of open files", async () => {
    await using node = await startNode({ kubernetes: {} }, { openFilesMax: 2 });
    for (const name of "abcd") node.write(podLog(name), criLines(name));
    await node.run(7000);
    assert.deepEqual(
      node
        .records()
        .map(({ line }) => line)
        .sort(),
      [..."abcd"],
    );
  });

  test("a line can't escape a filter on metadata, or forge a label", async () => {
    const excludeWhen = [{ "kubernetes.labels.audit": { exists: false } }];
    await using node = await startNode({ kubernetes: {}, parse: { preset: "json" }, excludeWhen });
    node.add("a", WEB);
    node.add("b", { labels: { audit: "true" } });
    for (const name of "ab")
      node.write(podLog(name), criLines('{"kubernetes":{"labels":{"audit":"x","b":"y"}}}', "text"));
    await node.run();
    assert.deepEqual(
      node.records().map(({ kubernetes }) => [kubernetes.pod, kubernetes.labels]),
      Array(2).fill(["b", { audit: "true" }]),
    );
  });

  test("a filter on the namespace applies without it", async () => {
    await using node = await startNode({
      kubernetes: { timeoutMs: 0 },
      excludeWhen: [{ "kubernetes.namespace": "shop" }],
    });
    node.write(podLog("a"), criLines("one"));
    await node.run();
    assert.deepEqual([node.records(), node.totals().linesDropped], [[], 1]);
  });

  test("label variables are case-sensitive, and safe in a topic", async () => {
    await using node = await startNode({
      kubernetes: {},
      topic: "${labels.App}.${labels.app}",
      fields: { f: "${labels.App}" },
    });
    node.add("a", { labels: { App: "A ${pod}", app: "b" } });
    node.write(podLog("a"), criLines("one"));
    await node.run();
    assert.partialDeepStrictEqual(node.records(), [{ topic: "A___pod_.b", f: "A ${pod}" }]);
  });

  test("selects pods by namespace, label and annotation, and counts the other lines as dropped", async () => {
    await using node = await startNode({
      kubernetes: { namespaces: ["shop"], selector: "app=web", hints: true },
    });
    node.add("a", WEB);
    node.add("b", { labels: { app: "db" } });
    node.add("c", { ...WEB, annotations: { "logagent/exclude": "true", "logagent/exclude.proxy": "false" } });
    for (const name of ["a", "b", "c"]) node.write(podLog(name), criLines(name));
    node.write(podLog("c", { container: "proxy" }), criLines("proxy"));
    node.write(podLog("d", { namespace: "other" }), criLines("d"));
    await node.run();
    assert.deepEqual(
      node
        .records()
        .map(({ line }) => line)
        .sort(),
      ["a", "proxy"],
    );
    assert.deepEqual([node.totals().linesDropped, node.totals().bytesAcked], [3, node.totals().bytesRead]);
  });

  for (const hints of [true, false])
    test(`annotations choose presets only with hints (${hints})`, async () => {
      await using node = await startNode({ kubernetes: { hints } });
      node.add("a", { annotations: { "logagent/multiline": "java", "logagent/parser": "java" } });
      node.add("b", { annotations: { "logagent/parser": "cobol" } });
      node.write(
        podLog("a"),
        criLines("10:00:01 ERROR failed", "java.lang.Error: x", "\tat a.B.c(B.java:1)"),
      );
      node.write(podLog("b"), criLines("plain"));
      await node.run(6000);
      const traces = node.records().flatMap(({ stack_trace }) => stack_trace ?? []);
      assert.deepEqual(
        [node.records().length, traces, node.problems()],
        hints
          ? [2, ["java.lang.Error: x\n\tat a.B.c(B.java:1)"], ["invalid-pod-hint"]]
          : [4, [], ["pod-hint-ignored"]],
      );
    });

  const otelResource = (record: {
    resourceLogs: { resource: { attributes: { key: string; value: { stringValue: string } }[] } }[];
  }) =>
    Object.fromEntries(
      record.resourceLogs[0]!.resource.attributes.map(({ key, value }) => [key, value.stringValue]),
    );
  const elastic = {
    kubernetes: {
      pod: { name: "a", uid: "uid-a" },
      deployment: { name: "web" },
      labels: { "app_kubernetes_io/name": "web" },
    },
    container: { image: { name: "example.com:5000/web:1.4" } },
  };
  for (const [schema, expected] of Object.entries({
    ecs: elastic,
    filebeat: elastic,
    "fluent-bit": {
      kubernetes: {
        pod_name: "a",
        namespace_name: "shop",
        pod_id: "uid-a",
        host: "node1",
        labels: WEB.labels,
      },
    },
    vector: {
      source_type: "kubernetes_logs",
      kubernetes: { pod_name: "a", pod_uid: "uid-a", pod_labels: WEB.labels },
    },
    otel: {
      "k8s.deployment.name": "web",
      "k8s.pod.label.app": "web",
      "container.image.name": "example.com:5000/web",
      "container.image.tag": "1.4",
    },
  }))
    test(`has the names of the schema ${schema}`, async () => {
      await using node = await startNode({ kubernetes: {}, schema });
      node.add("a", WEB);
      node.write(podLog("a"), criLines("one"));
      await node.run();
      const [record] = node.records();
      assert.partialDeepStrictEqual(schema === "otel" ? otelResource(record) : record, expected);
    });
});

test("Docker metadata comes from the file beside the log, without the environment", async () => {
  await using node = await startNode({
    docker: true,
    fields: { service: "${labels.com.docker.compose.service}" },
  });
  const labels = { "com.docker.compose.service": "web" };
  const config = {
    ID: "c1",
    Name: "/shop-web-1",
    Config: { Image: "nginx:1", Labels: labels, Env: ["PASSWORD=secret"] },
  };
  const row = '{"log":"hi\\n","stream":"stdout","time":"2026-12-01T09:04:05.1Z"}\n';
  node.write("containers/c1/c1-json.log", row);
  await node.run();
  assert.deepEqual([node.records()[0].docker, node.problems()], [undefined, ["docker-config-unreadable"]]);
  writeFileSync(node.fixture.path("containers/c1/config.v2.json"), JSON.stringify(config));
  node.write("containers/c1/c1-json.log", row);
  await node.run();
  const { docker, service } = node.records()[1];
  assert.deepEqual(
    [docker, service, node.problems()],
    [{ id: "c1", name: "shop-web-1", image: "nginx:1", labels }, "web", []],
  );
});

test("in Docker's directory, a pod's container also gets the pod's metadata", async () => {
  await using node = await startNode({
    docker: true,
    kubernetes: {},
    topic: "${labels.app}.${labels.own}.${docker.name}",
  });
  const run = async (ID: string, Labels: object) => {
    node.write(
      `containers/${ID}/config.v2.json`,
      JSON.stringify({ ID, Name: ID, Config: { Image: "i", Labels } }),
    );
    node.write(
      `containers/${ID}/${ID}-json.log`,
      '{"log":"hi\\n","stream":"stdout","time":"2026-12-01T09:04:05.1Z"}\n',
    );
    await node.run();
  };
  await run("plain", { own: "1" });
  assert.deepEqual(node.requests, []);
  node.add("a", WEB);
  await run("in-pod", { own: "2", "io.kubernetes.container.logpath": `/${podLog("a")}` });
  assert.deepEqual(
    node.records().map(({ topic, docker, kubernetes }) => [topic, docker.id, kubernetes?.uid]),
    [
      ["unknown.1.plain", "plain", undefined],
      ["web.2.in-pod", "in-pod", "uid-a"],
    ],
  );
});

for (const [rules, waits] of [
  [{ routes: [{ topic: "audit", when: { "kubernetes.labels.audit": "true" } }] }, true],
  [{ excludeWhen: [{ "kubernetes.owner.kind": "Job" }] }, true],
  [{ excludeWhen: [{ "kubernetes.container": "proxy" }] }, false],
  [{ sample: [{ oneIn: 1000, by: "kubernetes.uid" }] }, false],
  [{ fields: { app: "${labels.app}" } }, false],
] as const)
  test(`an unknown pod's lines ${waits ? "wait" : "are shipped"} with ${JSON.stringify(rules)}`, async () => {
    await using node = await startNode({ kubernetes: { timeoutMs: 0 }, ...rules });
    node.write(podLog("a"), criLines("one"));
    await node.run();
    assert.deepEqual([node.records().length, node.totals().linesDropped], [waits ? 0 : 1, 0]);
  });

for (const name of ["kubernetes.image", "kubernetes.imageId"])
  test(`a filter on ${name} keeps the lines of a container that is newer than its cached pod`, async () => {
    await using node = await startNode({
      kubernetes: { timeoutMs: 0, status: true },
      parse: { preset: "json" },
      excludeWhen: [{ [name]: "shell" }],
    });
    node.add("a");
    node.write(podLog("a", { container: "debugger" }), criLines("{}"));
    await node.run();
    assert.deepEqual([node.records(), node.totals().linesDropped], [[], 0]);
  });

const DOCKER_ROW = '{"log":"hi\\n","stream":"stdout","time":"2026-12-01T09:04:05.1Z"}\n';
const dockerConfig = (Labels: object) =>
  JSON.stringify({ ID: "c1", Name: "web", Config: { Image: "i", Labels } });

for (const rules of [
  { excludeWhen: [{ "docker.labels.private": "true" }] },
  { fields: { name: "${docker.name}" }, excludeWhen: [{ name: "vault" }] },
  { kubernetes: { namespaces: ["shop"] } },
])
  test(`lines wait for Docker's config with ${JSON.stringify(rules)}`, async () => {
    await using node = await startNode({ docker: true, ...rules });
    node.write("containers/c1/c1-json.log", DOCKER_ROW);
    await node.run();
    assert.deepEqual([node.records(), node.problems()], [[], ["docker-config-unreadable"]]);
    node.write("containers/c1/config.v2.json", dockerConfig({}));
    await node.run();
    assert.equal(node.records().length, 1);
  });

test("a removed Docker container keeps its pod's metadata after the cache has forgotten the pod", async () => {
  await using node = await startNode({ docker: true, kubernetes: { selector: "app=web" } });
  node.add("a", WEB);
  node.write(
    "containers/c1/config.v2.json",
    dockerConfig({ "io.kubernetes.container.logpath": `/${podLog("a")}` }),
  );
  node.write("containers/c1/c1-json.log", DOCKER_ROW);
  await node.run();
  rmSync(node.fixture.path("containers/c1/config.v2.json"));
  node.cache().podWatch.listed([]);
  node.fixture.clock.advance(2 * DELETED_KEPT_MS);
  node.cache().podWatch.listed([]);
  node.write("containers/c1/c1-json.log", DOCKER_ROW);
  await node.run(15_000);
  assert.deepEqual(
    node.records().map(({ kubernetes }) => kubernetes.uid),
    ["uid-a", "uid-a"],
  );
});

test("an unknown pod is named by its directory, and gets one action", () => {
  const path = "/var/log/pods/*/*/*.log";
  const pods = ["shop_a_uid-a"];
  assert.equal(
    unsupportedValue({ kubernetes: { shipUnknown: pods } }, { knownFields: [] }),
    '"kubernetes.shipUnknown"',
  );
  for (const [fields, message] of [
    [{ kubernetes: { shipUnknown: ["shop/a"] } }, /NAMESPACE_POD_UID/],
    [{ kubernetes: { shipUnknown: pods, discardUnknown: pods } }, /only one/],
    [{ kubernetes: { discardUnknown: pods }, missingMetadata: "ship" }, /"wait"/],
    [{ kubernetes: { shipUnknown: pods, volumes: true } }, /neither/],
  ] as const)
    assert.throws(() => entriesOf({ path, ...fields }), message);
});

test("missingMetadata needs metadata, and is absent from an entry that doesn't set it", () => {
  const path = "/var/log/pods/*/*/*.log";
  assert.throws(() => entriesOf({ path, missingMetadata: "ship" }), /"kubernetes" or "docker"/);
  assert.doesNotMatch(JSON.stringify(entriesOf({ path, kubernetes: { hints: true } })), /missingMetadata/);
});

test("compileSelector() follows kubectl's syntax", () => {
  const labels = { app: "web", "example.com/tier": "", v: "2" };
  const matching = [
    "app=web",
    "app == web, v!=1",
    "x!=y",
    "v in (1, 2),app",
    "x notin (a)",
    "!x",
    "example.com/tier=",
  ];
  const failing = ["app=db", "app=web,v=1", "x in (a)", "v notin (1,2)", "x", "!app", "constructor"];
  for (const text of [...matching, ...failing])
    assert.equal(compileSelector(text)?.(labels), matching.includes(text), text);
  for (const text of ["", "app=web,", "app: web", "v in 1", "a=b=c"])
    assert.equal(compileSelector(text), undefined, text);
});

test("a config that can't get its metadata is rejected", () => {
  const path = "/var/log/pods/*/*/*.log";
  assert.throws(() => entriesOf({ path: "/var/log/containers/*.log", kubernetes: {} }), /\/var\/log\/pods/);
  assert.throws(
    () => entriesOf({ path, kubernetes: {}, includeWhen: [{ "kubernetes.annotations.a": "b" }] }),
    /to be listed/,
  );
  assert.throws(
    () => entriesOf({ path, kubernetes: {}, includeWhen: [{ "kubernetes.label.a": "b" }] }),
    /records have/,
  );
  const [entry = assert.fail()] = entriesOf({ path, topic: "${labels.app}" });
  assert.match(interpolateEntry(entry, POD_PLACEHOLDERS).refusal ?? "", /labels are available only/);
});

suite("namespace and node metadata", () => {
  const kubernetes = { namespaceMetadata: { annotations: ["owner"] }, nodeMetadata: {} };
  const shop = (team: string, uid = "ns1") =>
    relatedOf({
      metadata: { name: "shop", uid, labels: { "a.io/team": team }, annotations: { owner: "ann", x: "y" } },
    });
  const NODE = relatedOf({
    metadata: { name: "node1", uid: "n1", labels: { zone: "z" } },
    status: {
      addresses: [
        { type: "InternalIP", address: "10.0.0.1" },
        { type: "Hostname", address: "h1" },
      ],
    },
  });

  test("only the resources that an entry uses are watched, and only the agent's own node", async () => {
    await using plain = await startNode({ kubernetes: {} });
    await using full = await startNode({ kubernetes });
    assert.deepEqual(plain.requests, ["pods?spec.nodeName=node1"]);
    assert.deepEqual(full.requests.slice(1), ["namespaces?", "nodes?metadata.name=node1"]);
  });

  for (const [schema, expected] of Object.entries({
    logagent: {
      kubernetes: { namespaceUid: "ns1", namespaceAnnotations: { owner: "ann" }, nodeHostname: "h1" },
    },
    filebeat: {
      kubernetes: {
        namespace_uid: "ns1",
        namespace_labels: { "a_io/team": "red" },
        node: { name: "node1", uid: "n1", hostname: "h1", labels: { zone: "z" } },
        replicaset: { name: "web-7d4b9" },
      },
    },
    "fluent-bit": { kubernetes_namespace: { name: "shop", labels: { "a.io/team": "red" } } },
    vector: {
      kubernetes: {
        namespace_labels: { "a.io/team": "red" },
        node_labels: { zone: "z" },
        pod_ips: ["10.0.0.7", "fd00::7"],
      },
    },
  }))
    test(`lines wait for a namespace that arrives after its pod, with the ${schema} schema`, async () => {
      await using node = await startNode({ schema, kubernetes: { ...kubernetes, status: true } });
      const { podWatch, relatedWatches } = node.cache();
      relatedWatches.namespace.listed([]);
      relatedWatches.node.listed([NODE]);
      const status = {
        podIPs: [{ ip: "10.0.0.7" }, { ip: "fd00::7" }],
        containerStatuses: [{ name: "app", containerID: "cri://c" }],
      };
      podWatch.changed(podOf({ ...apiPod("a", WEB), status }), false);
      node.write(podLog("a"), criLines("one"));
      await node.run();
      assert.deepEqual(node.records(), []);
      relatedWatches.namespace.changed(shop("red"), false);
      await node.run();
      assert.partialDeepStrictEqual(node.records(), [expected]);
    });

  test("without the permission, lines wait only for the labels that a filter tests", async () => {
    const excludeWhen = [{ "kubernetes.namespaceLabels.a.io/team": "red" }];
    await using node = await startNode({ kubernetes, excludeWhen });
    const watches = node.cache().relatedWatches;
    for (const watch of Object.values(watches)) watch.failed("forbidden", 403);
    node.add("a");
    node.write(podLog("a"), criLines("one"));
    await node.run(12_000);
    assert.deepEqual(node.records(), []);
    watches.namespace.listed([shop("blue")]);
    await node.run();
    assert.equal(node.records().length, 1);
  });

  test("without the permission, missingMetadata skips the filters on those labels, until it is granted", async () => {
    await using node = await startNode({
      missingMetadata: "ship",
      kubernetes,
      includeWhen: [{ "kubernetes.namespaceLabels.a.io/team": "blue" }],
      excludeWhen: [{ "kubernetes.labels.app": "web" }],
    });
    const watches = node.cache().relatedWatches;
    watches.namespace.failed("forbidden");
    watches.node.listed([NODE]);
    node.add("a");
    node.add("b", WEB);
    for (const name of ["a", "b"]) node.write(podLog(name), criLines(name));
    await node.run();
    assert.deepEqual(node.problems(), ["kubernetes-metadata-incomplete"]);
    watches.namespace.responded();
    for (const team of ["red", "blue"]) {
      watches.namespace.listed([shop(team)]);
      node.write(podLog("a"), criLines(team));
      await node.run();
    }
    assert.deepEqual([node.records().map(({ line }) => line), node.problems()], [["a", "blue"], []]);
  });

  test("a node that is not listed delays lines only until the timeout", async () => {
    await using node = await startNode({ kubernetes: { nodeMetadata: {}, timeoutMs: 1000 } });
    node.cache().relatedWatches.node.listed([]);
    node.add("a");
    node.write(podLog("a"), criLines("one"));
    await node.run(5000);
    assert.deepEqual([node.records().length, node.problems()], [1, ["kubernetes-metadata-incomplete"]]);
  });

  test("a pod keeps its namespace if that is recreated while the agent is stopped", async () => {
    await using node = await startNode({ kubernetes: { namespaceMetadata: {} } });
    node.cache().relatedWatches.namespace.listed([shop("red")]);
    node.add("a");
    await node.restart();
    node.cache().relatedWatches.namespace.listed([shop("blue", "ns2")]);
    node.cache().podWatch.listed([podOf(apiPod("b"))]);
    for (const name of ["a", "b"]) node.write(podLog(name), criLines(name));
    await node.run();
    assert.deepEqual(
      node
        .records()
        .map((one) => `${one.line} ${one.kubernetes.namespaceUid}`)
        .sort(),
      ["a ns1", "b ns2"],
    );
  });

  test("a condition on labels that the entry doesn't watch is rejected", () => {
    const entry = { path: "/var/log/pods/*/*/*.log", kubernetes: {}, parse: { preset: "json" } };
    assert.throws(
      () => entriesOf({ ...entry, includeWhen: [{ "kubernetes.nodeLabels.zone": "z" }] }),
      /kubernetes.nodeMetadata/,
    );
  });
});
