import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  symlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { after, before, suite, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { type KafkaServer, startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { inNamespace } from "../../support/namespace.ts";
import { eventually, runBin } from "../../support/process.ts";
import { FakeNode, type FakePod, type PodOptions } from "./fake-node.ts";

const WAIT = { timeoutMs: 60_000 };
const VOLUMES: Readonly<Record<string, Omit<PodOptions, "app">>> = {
  disk: { kind: "disk" },
  memory: { kind: "memory" },
  csi: { kind: "csi", claim: "one" },
  subpath: { kind: "local", claim: "two", subPathExpr: "logs/$(POD)" },
};

const EXCLUDED = { "logagent/exclude": "true" };

let kafka: KafkaServer;

/** An agent on its own node, with one entry for the pods with the label `app=shop`. */
async function start(fields: object = {}, more: object = {}) {
  const resources = new AsyncDisposableStack();
  const node = resources.use(await FakeNode.start());
  const { endpoint } = resources.use(await startLogstore());
  const topic = uniqueTopic("volumes");
  await kafka.createTopic(topic, { partitions: 1 });
  const kubernetes = { apiServer: node.url, kubeletDir: node.kubeletDir };
  const agent = resources.use(
    await startAgent({
      endpoint,
      sink: { brokers: kafka.brokers, transactions: { id: topic, positionsTopic: `${topic}-positions` } },
      more: { kubernetes, allow: ["/app/**"], shutdown: { drainMs: 200 }, ...more },
    }),
  );
  const client = resources.use(openClient(endpoint));
  const entry = {
    path: "/app/logs/*.log",
    topic,
    fields: { from: "${namespace}/${pod}/${container}" },
    kubernetes: { volumes: true, selector: "app=shop" },
    ...fields,
  };
  await putConfig(client, agent, [entry]);
  const data = join(dirname(agent.configFile), "data");
  const openFiles = () =>
    readdirSync(`/proc/${agent.running().pid}/fd`).flatMap((fd) => {
      try {
        return readlinkSync(`/proc/${agent.running().pid}/fd/${fd}`);
      } catch {
        return [];
      }
    });
  const records = async (count: number) => {
    const until = (all: readonly unknown[]) => all.length >= count;
    const all = await consumeAll({ brokers: kafka.brokers, topic, until, ...WAIT }).catch(async (cause) => {
      throw new Error(`Too few records. Tasks: ${await agent.tasks()}\n${agent.running().output()}`, {
        cause,
      });
    });
    return all.map(({ value }) => JSON.parse(`${value}`));
  };
  return {
    node,
    agent,
    entry,
    data,
    records,
    put: (...entries: Record<string, unknown>[]) => putConfig(client, agent, entries),
    logctl: (...args: string[]) => runBin("logctl", [...args, "--endpoints", endpoint]),
    holds: (pod: FakePod, file = "app.log") =>
      eventually(
        () => assert.ok(openFiles().includes(join(pod.folder, file)), `${pod.name} is not open`),
        WAIT,
      ),
    reports: (pattern: RegExp) => eventually(async () => assert.match(await agent.tasks(), pattern), WAIT),
    /** Resolves when every line is acknowledged, so that a restart sends none again. */
    drained: () =>
      eventually(async () => {
        const verify = ["verify", "--host", "harness", "--drained", "--endpoints", endpoint];
        assert.equal((await runBin("logctl", verify)).code, 0);
      }, WAIT),
    losses() {
      const path = join(data, "checkpoints/losses.jsonl");
      return existsSync(path)
        ? readFileSync(path, "utf8")
            .trim()
            .split("\n")
            .map((line) => JSON.parse(line))
        : [];
    },
    /** Asserts that the topic has the lines of these pods, once and in order, and no others. */
    async hasLinesOf(pods: readonly FakePod[]) {
      const all = await records(pods.flatMap(({ lines }) => lines).length);
      const byPod = Object.groupBy(
        all.map(({ line }) => line),
        (line) => line.split(" ")[0],
      );
      assert.deepEqual({ ...byPod }, Object.fromEntries(pods.map(({ name, lines }) => [name, lines])));
      return all;
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function assertOwnMetadata(
  records: readonly { line: string; from: string; kubernetes: Record<string, unknown> }[],
) {
  for (const { line, from, kubernetes } of records) {
    const [pod] = line.split(" ");
    assert.deepEqual(
      [from, kubernetes.uid, kubernetes.labels],
      [`shop/${pod}/app`, `uid-${pod}`, { app: "shop" }],
    );
  }
}

inNamespace(import.meta.filename, () => {
  before(async () => {
    kafka = await startKafka({ own: true });
  });
  after(() => kafka.stop());

  suite("while Kafka is up", { concurrency: 3 }, () => {
    for (const delivery of ["at-least-once", "exactly-once"])
      test(`three rollouts ship every line ${delivery}, with its pod's metadata, and verify agrees`, async () => {
        await using host = await start({ delivery });
        const pods: FakePod[] = [];
        const rollOut = async ([name, volume]: [string, Omit<PodOptions, "app">]) => {
          for (const revision of [1, 2, 3]) {
            const pod = host.node.run(`${name}-${revision}`, { ...volume, app: "shop" });
            pods.push(pod);
            pod.write(20);
            await host.holds(pod);
            pod.rotate();
            pod.write(20);
            // The kubelet deletes a plain directory at once, but it has to wait for the agent to unmount the others.
            if (volume.kind === "disk") await host.holds(pod);
            pod.write(1, { end: volume.claim === "one" ? "\n" : "" });
            await pod.delete();
          }
        };
        await Promise.all(Object.entries(VOLUMES).map(rollOut));
        assertOwnMetadata(await host.hasLinesOf(pods));
        const verify = [
          "verify",
          "--host",
          "harness",
          "--since",
          "1h",
          "--path",
          "/app/logs/*",
          "--brokers",
          `${kafka.brokers}`,
          "-w",
          "json",
        ];
        await eventually(async () => {
          const { code, stdout, stderr } = await host.logctl(...verify);
          assert.equal(code, 0, stdout + stderr);
          const { result, hosts } = JSON.parse(stdout);
          const files = hosts[0].files.map((file: { result: string }) => file.result);
          assert.deepEqual([result, files], ["complete", Array(2 * pods.length - 2).fill("complete")]);
        }, WAIT);
        assert.deepEqual(host.losses(), []);
        await eventually(() => assert.deepEqual(readdirSync(join(host.data, "pod-volumes")), []));
      });

    test("a pod's links and a Secret ship nothing, and `**` finds a volume below it", async () => {
      await using host = await start({ path: "/app/**/*.log" });
      const hidden = host.node.run("hidden", { kind: "memory", app: "other" });
      const secret = host.node.run("secret", { kind: "secret", app: "shop" });
      const hostile = host.node.run("a-hostile", { kind: "disk", app: "shop" });
      const victim = host.node.run("victim", { kind: "disk", app: "shop" });
      for (const pod of [hidden, secret]) pod.write(1);
      symlinkSync(join(hidden.folder, "app.log"), join(hostile.folder, "hidden.log"));
      symlinkSync(join(victim.folder, "sub/app.log"), join(hostile.folder, "victim.log"));
      symlinkSync(hidden.folder, join(hostile.folder, "folder"));
      symlinkSync("real.txt", join(hostile.folder, "own.log"));
      hostile.write(1, { file: "real.txt" });
      victim.write(1, { file: "sub/app.log" });
      await host.reports(/victim\.log leads out of its volume/);
      await host.reports(/of pod shop\/secret: no container can write/);
      for (const { line, kubernetes } of await host.hasLinesOf([hostile, victim]))
        assert.equal(line, `${kubernetes.pod} 0`);
    });

    test("a pod that loses its label has no loss record, and an unselected pod's file in a claim is not shipped", async () => {
      await using host = await start();
      const web = host.node.run("web", { kind: "csi", claim: "both", app: "shop" });
      const other = host.node.run("other-0", { kind: "csi", claim: "both", app: "other" });
      host.node.run("app", { kind: "csi", claim: "both", app: "other" });
      const ofAllPods = { ...host.entry, path: "/app/audit/*.log", kubernetes: { volumes: true } };
      await host.put(ofAllPods, host.entry);
      const cache = host.node.run("cache", { kind: "memory", app: "shop" });
      other.write(5, { file: "other-0.log" });
      for (const pod of [web, cache]) pod.write(5);
      await host.hasLinesOf([web, cache]);
      for (const pod of [web, cache]) pod.relabel("none");
      await eventually(() => assert.deepEqual(readdirSync(join(host.data, "pod-volumes")), []), WAIT);
      const last = host.node.run("last", { kind: "disk", app: "shop" });
      last.write(1);
      await host.hasLinesOf([web, cache, last]);
      for (const pod of [web, cache]) {
        pod.relabel("shop");
        pod.write(5);
      }
      await host.hasLinesOf([web, cache, last]);
      assert.deepEqual(host.losses(), []);
    });

    test("a mount that does not reach the agent, an absolute symlink and a missed pod are reported", async () => {
      await using host = await start();
      const linking = host.node.run("linking", { kind: "disk", app: "shop" });
      symlinkSync("/app/logs/real.txt", join(linking.folder, "current.log"));
      await host.reports(/current\.log is an absolute symlink/);
      await host.agent.running().stop();
      linking.exit();
      host.node.run("job", { kind: "csi", claim: "job", app: "shop" }).exit();
      await host.agent.restart();
      await host.reports(/of pod shop\/job, which exited before/);
      assert.doesNotMatch(await host.agent.tasks(), /shop\/linking, which/);
      host.node.run("web", { kind: "memory", app: "shop", isHidden: true });
      await host.reports(/Cannot read \/app\/logs of pod shop\/web: the agent sees nothing mounted/);
    });

    test("a file stays with the entry that selects its pod, and a replay sends it again", async () => {
      await using host = await start();
      const other = { ...host.entry, path: "/app/logs/app.*", fields: { from: "other" } };
      await host.put({ ...other, kubernetes: { volumes: true, selector: "app=other" } }, host.entry);
      const pods = ["shop", "other"].map((app) => host.node.run(app, { kind: "memory", app }));
      for (const pod of pods) pod.write(3);
      const sources = (await host.hasLinesOf(pods)).map(({ from }) => from);
      assert.deepEqual(new Set(sources), new Set(["other", "shop/shop/app"]));
      const replay = await host.logctl(
        "replay",
        "--since",
        "1h",
        "--path",
        "/app/logs/app.log",
        "--host",
        "harness",
      );
      assert.equal(replay.code, 0, replay.stderr);
      assert.equal((await host.records(12)).length, 12);
    });

    test("a persistent volume passes to a pod that runs beside the old one", async () => {
      await using host = await start();
      const old = host.node.run("old", { kind: "csi", claim: "shared", app: "shop" });
      old.write(5);
      await host.holds(old);
      const next = host.node.run("next", { kind: "csi", claim: "shared", app: "shop" });
      // A real pod is announced well before its container starts. Once the agent knows a later pod, it knows this one.
      const last = host.node.run("last", { kind: "disk", app: "shop" });
      last.write(1);
      await host.holds(last);
      next.write(5, { file: "next.log" });
      old.write(5);
      await old.delete();
      next.write(5, { file: "next.log" });
      await host.holds(next);
      for (const { line, kubernetes } of await host.hasLinesOf([old, next, last]))
        if (line.startsWith("next")) assert.equal(kubernetes.pod, "next");
      assert.deepEqual(host.losses(), []);
    });

    test("a file in a shared claim has the pod in its name before the API server has returned that pod's claim", async () => {
      await using host = await start();
      const old = host.node.run("old", { kind: "csi", claim: "shared", app: "shop" });
      old.write(1);
      await host.holds(old);
      host.node.claimsDelay = Promise.withResolvers<void>().promise;
      const next = host.node.run("next", { kind: "csi", claim: "shared", app: "shop" });
      const last = host.node.run("last", { kind: "disk", app: "shop" });
      last.write(1);
      await host.holds(last);
      next.write(1, { file: "next.log" });
      assertOwnMetadata(await host.hasLinesOf([old, next, last]));
    });

    test("a persistent volume resumes if its pod was deleted while no agent ran", async () => {
      await using host = await start();
      const old = host.node.run("old", { kind: "csi", claim: "data", app: "shop" });
      old.write(5);
      await host.hasLinesOf([old]);
      await host.drained();
      await host.agent.running().stop();
      await old.delete();
      await host.agent.restart();
      const other = host.node.run("other", { kind: "memory", app: "shop" });
      other.write(1);
      await host.hasLinesOf([old, other]);
      await other.delete();
      const next = host.node.run("next", { kind: "csi", claim: "data", app: "shop" });
      next.write(5);
      assertOwnMetadata(await host.hasLinesOf([old, other, next]));
      // The agent could not know whether the pod had written more.
      assert.deepEqual(
        host.losses().map(({ to }) => to),
        ["unknown"],
      );
    });

    for (const [where, moveAway] of Object.entries({
      "out of its subPath": (pod: FakePod) =>
        renameSync(join(pod.folder, "app.log"), join(pod.volume, "old.log")),
      "to a path longer than PATH_MAX": (pod: FakePod) => {
        const deep = (name: string) => join(pod.folder, name, ...Array(12).fill("d".repeat(200)));
        for (const name of ["a", "b"]) mkdirSync(deep(name), { recursive: true });
        renameSync(join(pod.folder, "app.log"), join(deep("a"), "old.log"));
        renameSync(join(pod.folder, "a"), join(deep("b"), "a"));
      },
    }))
      test(`a pod is deleted although its open file was moved ${where}`, async () => {
        await using host = await start();
        const pod = host.node.run("web", { kind: "memory", subPathExpr: "$(POD)", app: "shop" });
        pod.write(5);
        await host.hasLinesOf([pod]);
        moveAway(pod);
        await pod.delete();
        const next = host.node.run("next", { kind: "memory", app: "shop" });
        next.write(5);
        await host.hasLinesOf([pod, next]);
      });

    test("a pod is deleted after its entry was removed", async () => {
      await using host = await start();
      const pod = host.node.run("web", { kind: "memory", app: "shop" });
      pod.write(5);
      await host.holds(pod);
      await host.put();
      await pod.delete();
    });

    test("a directory outside the volume is not listed", async () => {
      await using host = await start({ path: "/app/logs/*/*.log" });
      const other = host.node.run("other", { kind: "disk", app: "other" });
      other.write(1, { file: "private.log" });
      const pod = host.node.run("web", { kind: "disk", app: "shop" });
      symlinkSync(other.folder, join(pod.folder, "folder"));
      await host.reports(/leads out of its volume/);
      assert.doesNotMatch(await host.agent.tasks(), /private\.log/);
    });

    test("a file in a shared claim belongs to the pod with the longest name in its path", async () => {
      await using host = await start();
      const run = (name: string) => host.node.run(name, { kind: "csi", claim: "shared", app: "shop" });
      // The first is also a name in the mount path.
      const pods = ["logs", "web", "web-2", "db"].map(run);
      const last = host.node.run("last", { kind: "disk", app: "shop" });
      last.write(1);
      await host.holds(last);
      for (const pod of pods) pod.write(1, { file: `${pod.name}.log` });
      assertOwnMetadata(await host.hasLinesOf([...pods, last]));
    });

    test("a claim's backlog skips only the lines of the pod that a hint excludes", async () => {
      // The API server lists no namespace, so the first pod's lines wait, and the others queue up behind them.
      const kubernetes = { volumes: true, hints: true };
      await using host = await start({
        kubernetes: { ...kubernetes, namespaceMetadata: {}, timeoutMs: 500 },
        excludeWhen: [{ "kubernetes.namespaceLabels.logging": "off" }],
      });
      const takeTurn = async (name: string, annotations = {}) => {
        const pod = host.node.run(name, { kind: "csi", claim: "data", app: "shop", annotations });
        pod.write(5);
        await host.holds(pod);
        await pod.delete();
        return pod;
      };
      const first = await takeTurn("first");
      await takeTurn("private", EXCLUDED);
      const last = await takeTurn("last");
      await host.put({ ...host.entry, kubernetes, excludeWhen: undefined });
      assertOwnMetadata(await host.hasLinesOf([first, last]));
      assert.deepEqual(host.losses(), []);
    });

    test("a claim's lines wait while an unknown pod mounts it", async () => {
      await using host = await start({ kubernetes: { volumes: true, selector: "app=shop", hints: true } });
      const volume = { kind: "csi", claim: "shared", app: "shop" } as const;
      const web = host.node.run("web", volume);
      web.write(5);
      await host.hasLinesOf([web]);
      host.node.isDown = true;
      const unknown = [
        host.node.run("private-0", { ...volume, annotations: EXCLUDED }),
        host.node.run("other-0", { ...volume, app: "other" }),
      ];
      // A container starts some time after its volumes are mounted.
      await setTimeout(200);
      for (const pod of unknown) pod.write(5, { file: `${pod.name}.log` });
      web.write(5);
      await host.reports(/and 2 more wait for the metadata/);
      await eventually(() => assert.deepEqual(readdirSync(join(host.data, "pod-volumes")), []), WAIT);
      host.node.isDown = false;
      await host.holds(web);
      web.write(5);
      assertOwnMetadata(await host.hasLinesOf([web]));
      await host.drained();
      assert.deepEqual(host.losses(), []);
    });

    test("without the API server, lines that wait for metadata don't block a pod's deletion", async () => {
      await using host = await start({
        kubernetes: { volumes: true, selector: "app=shop", namespaceMetadata: {}, timeoutMs: 500 },
        excludeWhen: [{ "kubernetes.namespaceLabels.logging": "off" }],
      });
      const deleted = host.node.run("deleted", { kind: "memory", app: "shop" });
      const staying = host.node.run("staying", { kind: "memory", app: "shop" });
      const busy = host.node.run("busy", { kind: "memory", app: "shop" });
      for (const pod of [deleted, staying, busy]) pod.write(5);
      await host.reports(/and 2 more wait for the metadata/);
      host.node.isDown = true;
      {
        // Some of these lines come between the copy to the disk buffer and the close.
        using _writer = setInterval(() => busy.write(1), 5);
        await deleted.delete();
      }
      staying.write(5);
      host.node.isDown = false;
      await host.put({ ...host.entry, missingMetadata: "ship" });
      await host.hasLinesOf([deleted, staying, busy]);
      assert.deepEqual(
        host.losses().map(({ to, reason }) => [to, reason]),
        Array(3).fill(["unknown", "unmounted, and not in the disk buffer"]),
      );
    });

    test("without the API server, shipping goes on and a pod can still be deleted", async () => {
      await using host = await start();
      const pod = host.node.run("web", { kind: "memory", app: "shop" });
      pod.write(5);
      await host.holds(pod);
      await host.drained();
      host.node.isDown = true;
      await host.agent.running().stop();
      await host.agent.restart();
      pod.write(5);
      await host.hasLinesOf([pod]);
      await pod.delete();
    });
  });

  test("while Kafka is down, the files of a shared claim keep their pods after both are deleted", async () => {
    await using host = await start();
    await kafka.kill();
    const pods = ["one", "two"].map((name) =>
      host.node.run(name, { kind: "csi", claim: "shared", app: "shop" }),
    );
    try {
      for (const pod of pods) pod.write(5, { file: `${pod.name}.log` });
      for (const pod of pods) {
        for (const { name } of pods) await host.holds(pod, `${name}.log`);
        await pod.delete();
      }
    } finally {
      await kafka.restart();
    }
    assertOwnMetadata(await host.hasLinesOf(pods));
  });

  test("while Kafka is down, the backlog of a pod that loses its label makes a gap", async () => {
    await using host = await start();
    await kafka.kill();
    try {
      const pod = host.node.run("web", { kind: "disk", app: "shop" });
      pod.write(5);
      const checkpoints = join(host.data, "checkpoints/checkpoints");
      await eventually(() => assert.match(readFileSync(checkpoints, "utf8"), /"selected"/), WAIT);
      pod.relabel("none");
      await eventually(() => assert.deepEqual(readdirSync(join(host.data, "pod-volumes")), []), WAIT);
    } finally {
      await kafka.restart();
    }
    await eventually(async () => {
      const { stdout } = await host.logctl(
        "watermark",
        "--topic",
        host.entry.topic,
        "--wait",
        "5s",
        "-w",
        "json",
      );
      assert.match(stdout, /"deselected"/);
    }, WAIT);
  });

  test("while Kafka is down, a pod is deleted although another pod keeps writing to its file", async () => {
    await using host = await start();
    const web = host.node.run("web", { kind: "csi", claim: "shared", app: "shop" });
    const other = host.node.run("other", { kind: "csi", claim: "shared", app: "other" });
    await kafka.kill();
    try {
      web.write(5);
      await host.holds(web);
      const loop = "while echo other >> app.log; do sleep 0.002; done";
      using _writer = spawn("sh", ["-c", loop], { cwd: other.folder, stdio: "ignore" });
      await web.delete();
    } finally {
      await kafka.restart();
    }
  });

  test("while Kafka is down, pods are deleted, and their lines wait in the disk buffer or get a loss record", async () => {
    await using plain = await start();
    await using once = await start({ delivery: "exactly-once" });
    await using full = await start(
      {},
      { deletedFiles: { maxBufferBytes: 0 }, memory: { maxInFlightBytes: 4 * 1024 * 1024 } },
    );
    // A sink that knows its topic accepts lines during the outage, so they are in flight at each unmount.
    const warmUp = async (host: typeof plain) => {
      const pod = host.node.run("first", { kind: "disk", app: "shop" });
      pod.write(1);
      await host.hasLinesOf([pod]);
      await host.drained();
      return pod;
    };
    await using running = await start();
    const firsts = new Map(
      await Promise.all([running, once].map(async (host) => [host, await warmUp(host)] as const)),
    );
    await kafka.kill();
    const outage = async (host: typeof plain) => {
      const pods = [firsts.get(host) ?? []].flat();
      const rollOut = async ([name, volume]: [string, Omit<PodOptions, "app">]) => {
        for (const revision of [1, 2]) {
          const pod = host.node.run(`${name}-${revision}`, { ...volume, app: "shop" });
          pods.push(pod);
          pod.write(20);
          await host.holds(pod);
          pod.rotate();
          pod.write(20);
          await host.holds(pod);
          await pod.delete();
        }
      };
      await Promise.all(Object.entries(VOLUMES).map(rollOut));
      host.node.run("backup", { kind: "local", claim: "two", subPathExpr: "logs/subpath-2", app: "other" });
      if (host === running) return pods;
      await host.agent.running().stop();
      await host.agent.restart();
      return pods;
    };
    const lost = full.node.run("lost", { kind: "memory", app: "shop" });
    lost.write(20);
    const [ofPlain, ofOnce, ofRunning] = await Promise.all([
      outage(plain),
      outage(once),
      outage(running),
      full.holds(lost).then(() => lost.delete()),
    ]);
    await eventually(() =>
      assert.deepEqual(
        full.losses().map(({ from, to, reason }) => [from, to, reason]),
        [[0, lost.lines.join("\n").length + 1, "unmounted, and not in the disk buffer"]],
      ),
    );

    await kafka.restart();
    for (const [host, pods] of [
      [plain, ofPlain],
      [once, ofOnce],
      [running, ofRunning],
    ] as const) {
      const last = host.node.run("csi-3", { kind: "csi", claim: "one", app: "shop" });
      last.write(20);
      assertOwnMetadata(await host.hasLinesOf([...pods, last]));
      assert.deepEqual(host.losses(), []);
      await eventually(() => assert.deepEqual(readdirSync(join(host.data, "disk-buffer")), []), WAIT);
    }
  });
});
