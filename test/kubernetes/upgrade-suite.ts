/** From the chart and image of 0.3.0 to this version and back, while a pod writes numbered lines. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { eventually } from "../support/process.ts";
import { NODE_NAME, replaced, shell, Topic, WAIT } from "./node.ts";
import {
  asAgent,
  asOperator,
  assertConfined,
  CHART_PAGE,
  GROUP_CONFIG,
  inAgent,
  installRelease,
  KUBECTL,
  logctlFunction,
  lossRecords,
  rolledOut,
  uninstall,
} from "./release.ts";
import { assertMetadata, startWriter } from "./workloads.ts";

const RELEASE_0_3_0 = "4f441aa5";

export function testUpgrade(): void {
  const topic = new Topic();
  const blocks = namedBlocks(CHART_PAGE, "Upgrade from 0.3.0", ["upgrade", "rollback"]);
  const whileWriting = async (name: string, version: string, action: () => Promise<unknown>) => {
    const writer = await startWriter(topic, name);
    await action();
    assert.ok((await inAgent("logagent --version")).includes(version));
    await eventually(async () => {
      const status = await asOperator(`get /logagent/${NODE_NAME}/status --print-value-only`);
      assert.equal((JSON.parse(status) as { version: string }).version, version);
    }, WAIT);
    assertMetadata(await writer.finish(), writer.workload);
  };
  const upgrade = async () => {
    await shell(blocks.upgrade);
    await rolledOut();
    await assertConfined();
  };
  let current: string;

  before(async () => {
    await topic.open("kubernetes");
    current = (await shell("node -p 'require(\"./package.json\").version'")).trim();
    await installRelease(RELEASE_0_3_0);
  });
  after(() => topic.close());

  test("in 0.3.0, the agents' certificate can change the config of all nodes", async () => {
    await asAgent(undefined, "put /logagent/groups/all/collect_config '[]'");
    assert.notEqual(await asAgent(undefined, `get ${GROUP_CONFIG}`), "");
  });

  test("--reuse-values fails with advice", async () => {
    const command = replaced(blocks.upgrade, { "--reset-then-reuse-values": "--reuse-values" });
    await assert.rejects(shell(command), /lack this chart's defaults/);
  });

  test("the guide's upgrade confines the agents, and ships every line once", async () => {
    await whileWriting("to-current", current, upgrade);
    // The guide warns of loss records for store pods that are replaced together with the agent.
    const losses = (await lossRecords()).filter(({ path }) => !path.includes("_logagent-store-"));
    assert.deepEqual(losses, []);
  });

  test("the guide's rollback ships every line once", async () => {
    await whileWriting("to-old", "0.3.0", async () => {
      await shell(`${logctlFunction()}\n${replaced(blocks.rollback, { REVISION: "1" })}`);
      for (const name of ["statefulset/logagent-store", "daemonset/logagent"])
        await shell(`${KUBECTL} rollout status ${name} --timeout 5m`);
    });
  });

  test("a second upgrade confines the agents again", async () => {
    await whileWriting("again", current, upgrade);
    await uninstall();
  });
}
