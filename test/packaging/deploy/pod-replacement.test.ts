// Replays the kubelet's file operations when the agent's pod is replaced, with deploy/kubernetes/pods.json.
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { followPaths } from "../../../logagent/inputs/file/follow-paths.ts";
import { SourceFixture } from "../../support/source-fixture.ts";
import { read } from "./deployed-files.ts";

const AGENT_POD = "logagent_logagent-x7k2p_5b1c0c52";
const WEB_POD = "shop_web-7d9f-x2_3f6f0a7c";
const ROW = "2030-01-02T03:04:05.000000000Z stdout F a line\n";

const [{ path: pattern, excludePaths }] = JSON.parse(read("deploy/kubernetes/pods.json"));
const { initContainers, containers } = parseAllDocuments(read("deploy/kubernetes/agent.yaml"))
  .map((document) => document.toJS())
  .find(({ kind }) => kind === "DaemonSet").spec.template.spec;

class KubeletNode implements AsyncDisposable {
  readonly fixture: SourceFixture;

  constructor(fixture: SourceFixture) {
    this.fixture = fixture;
    // The logs have real mtimes, and must not look idle.
    fixture.clock.wallOffsetMs = Date.now();
  }

  get losses(): string[] {
    return this.fixture.checkpoints.newestLosses.map((loss) => `${loss.path.split("/pods/")[1]} ${loss.to}`);
  }

  write(log: string, text = ""): void {
    const file = this.fixture.path(`var/log/pods/${log}`);
    mkdirSync(path.dirname(file), { recursive: true });
    appendFileSync(file, text);
  }

  remove(name: string): void {
    rmSync(this.fixture.path(`var/log/pods/${name}`), { recursive: true });
  }

  /** Runs an agent for a while, and stops it. */
  async runAgent(excluded: readonly string[] = excludePaths): Promise<void> {
    const { fixture } = this;
    await fixture.openCheckpoints();
    const fields = { path: fixture.path(pattern), excludePaths: excluded.map((one) => fixture.path(one)) };
    await followPaths([fixture.entry(fields)], fixture.deps);
    const running = fixture.start(fields);
    await fixture.run(running, 20_000);
    await fixture.stop(running);
    await fixture.checkpoints.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.fixture[Symbol.asyncDispose]();
  }
}

test("no container of the agent's own pod causes a loss record when the pod is replaced", async () => {
  await using node = new KubeletNode(await SourceFixture.open());
  for (const { name } of [...initContainers, ...containers]) node.write(`${AGENT_POD}/${name}/0.log`);
  node.write(`${WEB_POD}/nginx/0.log`, ROW);
  await node.runAgent();
  node.remove(AGENT_POD);
  await node.runAgent();
  assert.equal(node.fixture.sink.arrived.length, 1);
  assert.deepEqual(node.losses, []);
});

test("an init container's checkpoint from an earlier config causes no loss record", async () => {
  await using node = new KubeletNode(await SourceFixture.open());
  node.write(`${AGENT_POD}/own-data/0.log`);
  await node.runAgent([]);
  node.remove(AGENT_POD);
  await node.runAgent();
  assert.deepEqual(node.losses, []);
});

for (const [state, text] of Object.entries({ empty: "", "completely shipped": ROW })) {
  test(`the ${state} log of a restarted container is removed without a loss record`, async () => {
    await using node = new KubeletNode(await SourceFixture.open());
    node.write(`${WEB_POD}/nginx/0.log`, text);
    node.write(`${WEB_POD}/nginx/1.log`);
    await node.runAgent();
    node.remove(`${WEB_POD}/nginx/0.log`);
    await node.runAgent();
    assert.deepEqual(node.losses, []);
  });

  test(`deleting the ${state} log of a possibly running container while no agent runs causes a loss record`, async () => {
    await using node = new KubeletNode(await SourceFixture.open());
    node.write(`${WEB_POD}/nginx/0.log`, text);
    await node.runAgent();
    node.write(`${WEB_POD}/nginx/0.log`, ROW);
    node.remove(WEB_POD);
    await node.runAgent();
    assert.deepEqual(node.losses, [`${WEB_POD}/nginx/0.log unknown`]);
  });
}
