import assert from "node:assert/strict";
import { mkdirSync, openSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { statOpenFile } from "../../../base/fs/file-stats.ts";
import { criLines } from "../../support/fakes/api-pod.ts";
import { startNode } from "./node.ts";

type Node = Awaited<ReturnType<typeof startNode>>;

const HOUR_MS = 3_600_000;
const ENTRY = { kubernetes: { selector: "!debug" } };

const lostPaths = (node: Node) => node.losses().map(({ path }) => path);

/** Removes a container as the kubelet does. Its directory gets the time of the test's clock. */
function removeContainer({ logOf, fixture: { clock } }: Node, pod: string): void {
  rmSync(logOf(pod));
  clock.advance(5_000);
  utimesSync(dirname(logOf(pod)), clock.wallMs() / 1000, clock.wallMs() / 1000);
  clock.advance(1_000);
}

function runUnseen(node: Node, pod: string): void {
  node.write(pod, "one");
  removeContainer(node, pod);
}

suite("a container that no agent saw", () => {
  for (const entry of [ENTRY, {}])
    test(`gets one possible loss, with ${JSON.stringify(entry)}`, async () => {
      await using node = await startNode(entry);
      await node.run(2_000);
      const pods = [..."abcdefg"];
      await node.restart({}, () => pods.map((pod) => runUnseen(node, pod)));
      for (let starts = 0; starts < 3; starts++) {
        await node.run(20_000, 5_000);
        assert.deepEqual(
          node
            .losses()
            .map(({ path, to, reason }) => [path, to, reason])
            .sort(),
          pods.map((pod) => [node.logOf(pod), "unknown", "gone before it was opened"]),
        );
        await node.restart();
      }
    });

  test("gets one between two scans", async () => {
    await using node = await startNode(ENTRY);
    await node.run(2_000);
    runUnseen(node, "a");
    await node.run(2_000);
    await node.restart();
    await node.run(2_000);
    assert.deepEqual(lostPaths(node), [node.logOf("a")]);
  });

  test("gets one if only the logs of its restarts are left", async () => {
    await using node = await startNode({});
    // No call sets a creation time.
    node.fixture.clock.wallOffsetMs -= HOUR_MS;
    await node.run(2_000);
    await node.restart({}, () => {
      node.write("a", "one");
      renameSync(node.logOf("a"), node.logOf("a").replace("0.log", "2.log"));
    });
    await node.run(2_000);
    assert.deepEqual(lostPaths(node), [node.logOf("a")]);
  });

  for (const end of ["timeout", "stop"])
    test(`gets one at the ${end} if the API server is offline, even after its directory is gone`, async () => {
      await using node = await startNode(ENTRY);
      await node.run(2_000);
      node.api.become("refusing");
      await node.restart({}, () => runUnseen(node, "a"));
      await node.run(2_000);
      node.deletePod("a");
      await (end === "stop" ? node.restart() : node.run(15_000));
      assert.deepEqual(lostPaths(node), [node.logOf("a")]);
    });
});

suite("an empty directory is no loss if its container", () => {
  test("has not started, or predates the entry", async () => {
    await using node = await startNode(ENTRY);
    await node.restart({}, () => runUnseen(node, "earlier"));
    await node.run(2_000);
    await node.restart();
    await node.run(2_000);
    assert.deepEqual(lostPaths(node), []);

    await using other = await startNode(ENTRY);
    other.fixture.clock.wallOffsetMs -= HOUR_MS;
    await other.run(2_000);
    await other.restart({}, () => mkdirSync(dirname(other.logOf("a")), { recursive: true }));
    await other.run(2_000);
    assert.deepEqual(lostPaths(other), []);
  });

  for (const kubernetes of [ENTRY.kubernetes, { namespaces: ["other"] }, { hints: true }])
    test(`is excluded by ${Object.keys(kubernetes)}, and the list of pods is late`, async () => {
      await using node = await startNode({ kubernetes });
      await node.run(2_000);
      node.api.become("refusing");
      await node.restart({}, () => {
        node.api.add("a", { labels: { debug: "1" }, annotations: { "logagent/exclude": "true" } });
        runUnseen(node, "a");
      });
      await node.run(1_000);
      node.api.become("healthy");
      await node.run(15_000);
      assert.deepEqual(lostPaths(node), []);
    });

  test("has a log that a standby hands over", async () => {
    await using node = await startNode({});
    await node.run(2_000);
    await node.restart({}, () => {
      node.write("a", "one");
      const fd = openSync(node.logOf("a"), "r");
      const owner = { entry: node.fixture.path("var/log/pods/*/*/*.log"), topic: "t" };
      node.held.add({ fd, stats: statOpenFile(fd), logPath: node.logOf("a"), owner, hadCheckpoint: "none" });
      removeContainer(node, "a");
    });
    await node.run(120_000, 5_000);
    assert.deepEqual([node.records().length, lostPaths(node)], [1, []]);
  });

  test("was shipped long ago, and the checkpoint goes with the directory", async () => {
    await using node = await startNode({});
    node.write("a", "one");
    await node.run(3_000);
    removeContainer(node, "a");
    await node.run(120_000, 10_000);
    await node.run(30 * HOUR_MS, 3 * HOUR_MS);
    await node.restart();
    await node.run(2_000);
    node.deletePod("a");
    await node.run(30_000, 10_000);
    assert.deepEqual([lostPaths(node), [...node.fixture.checkpoints.all()]], [[], []]);
  });
});

suite("a shipped log that is deleted while no agent runs", () => {
  const app = { name: "app" };
  const exited = (exitCode: number, more = {}) => ({
    containerStatuses: [
      { ...app, containerID: "containerd://1", state: { terminated: { exitCode } }, ...more },
    ],
  });
  const policy = (restartPolicy: string) => ({ restartPolicy, containers: [app] });
  const sidecar = { restartPolicy: "Never", initContainers: [{ ...app, restartPolicy: "Always" }] };
  const CASES = [
    ["a finished pod", 0, {}, { status: { ...exited(1), phase: "Failed" } }],
    [
      "a stopped container of a terminating pod",
      0,
      { deletionTimestamp: "2026-12-01T09:00:00Z" },
      { status: exited(143) },
    ],
    ["a container that never restarts", 0, {}, { spec: policy("Never"), status: exited(1) }],
    ["a job that has succeeded", 0, {}, { spec: policy("OnFailure"), status: exited(0) }],
    ["an init container", 0, {}, { spec: { initContainers: [app] }, status: exited(0) }],
    ["a job that will be retried", 1, {}, { spec: policy("OnFailure"), status: exited(1) }],
    ["a container that always restarts", 1, {}, { spec: policy("Always"), status: exited(0) }],
    ["a sidecar", 1, {}, { spec: sidecar, status: exited(0) }],
    ["a running container", 1, {}, { spec: policy("Never"), status: exited(0, { state: { running: {} } }) }],
    [
      "a container with an unseen restart",
      1,
      {},
      { spec: policy("OnFailure"), status: exited(0, { restartCount: 1 }) },
    ],
  ] as const;

  async function startShipped(): Promise<Node> {
    const node = await startNode(ENTRY);
    node.api.add("a", {});
    node.write("a", "one");
    await node.run(3_000);
    return node;
  }

  for (const [name, losses, metadata, parts] of CASES)
    test(`is ${losses === 0 ? "no" : "a possible"} loss for ${name}`, async () => {
      await using node = await startShipped();
      node.api.add("a", metadata, parts);
      await node.run(1_000);
      await node.restart({}, () => node.deletePod("a"));
      await node.run(3_000);
      assert.deepEqual([node.records().length, node.losses().length], [1, losses]);
    });

  test("is no loss if the container had exited before its log was found", async () => {
    await using node = await startNode(ENTRY);
    node.write("a", "one");
    node.api.add("a", {}, { spec: policy("Never"), status: exited(0) });
    await node.run(3_000);
    await node.restart({}, () => node.deletePod("a"));
    await node.run(3_000);
    assert.deepEqual([node.records().length, lostPaths(node)], [1, []]);
  });

  test("is a possible loss if the container exits in the meantime", async () => {
    await using node = await startShipped();
    await node.restart({}, () => {
      node.api.add("a", {}, { spec: policy("Never"), status: exited(0) });
      runUnseen(node, "a");
    });
    await node.run(3_000);
    assert.deepEqual(lostPaths(node), [node.logOf("a")]);
  });

  test("is a loss if the container's last line was not read", async () => {
    await using node = await startShipped();
    node.write("a", "two");
    node.api.add("a", {}, { spec: policy("Never"), status: exited(0) });
    await new Promise(setImmediate);
    await node.restart({}, () => node.deletePod("a"));
    await node.run(3_000);
    assert.equal(node.losses()[0]?.from, criLines("one").length);
  });

  test("is a possible loss only for the newest instance of a container", async () => {
    await using node = await startShipped();
    const newest = node.logOf("a").replace("0.log", "1.log");
    writeFileSync(newest, criLines("two"));
    await node.run(3_000);
    node.api.add("a", {}, { status: exited(1, { restartCount: 1 }) });
    await node.run(1_000);
    await node.restart({}, () => node.deletePod("a"));
    await node.run(3_000);
    assert.deepEqual(lostPaths(node), [newest]);
  });
});

test("a restart's log that came and went between two others gets one possible loss", async () => {
  await using node = await startNode({});
  const logOf = (restart: number) => node.logOf("a").replace("0.log", `${restart}.log`);
  node.write("a", "one");
  await node.run(2_000);
  await node.restart({}, () => writeFileSync(logOf(2), criLines("three")));
  await node.run(2_000);
  await node.restart({}, () => writeFileSync(logOf(3), criLines("four")));
  await node.run(2_000);
  assert.deepEqual(lostPaths(node), [logOf(1)]);
});

test("an excluded pod that is deleted while no agent runs is no loss", async () => {
  await using node = await startNode(ENTRY);
  node.api.add("a", { labels: { debug: "1" } });
  node.write("a", "one");
  await node.run(5_000);
  await node.restart({}, () => node.deletePod("a"));
  await node.run(5_000);
  assert.deepEqual(lostPaths(node), []);
});
