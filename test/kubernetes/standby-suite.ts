/** Rollouts with `agent.standby`, from the chart and image of 0.5.0 and back, while short pods come and go. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { packageVersion } from "../../base/version.ts";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { eventually } from "../support/process.ts";
import { shell, Topic, WAIT } from "./node.ts";
import {
  AGENT_PODS,
  agentPod,
  asOperator,
  GUIDE,
  inAgent,
  installRelease,
  KUBECTL,
  lossRecords,
  rolledOut,
  savedLogin,
  uninstall,
} from "./release.ts";
import { allLines, assertMetadata, create, logFolder, startWriter, type Workload } from "./workloads.ts";

const RELEASE_0_5_0 = "c2aeb5a59";
const SHORT_PODS_AT_ONCE = 3;
const SHORT_POD_LINES = 40;
/** The last lines are written just before the kubelet deletes the log. */
const SHORT_POD_SCRIPT = `trap 'lines 21 ${SHORT_POD_LINES}; exit' TERM; lines 1 20; idle`;
const RESTART = `${KUBECTL} rollout restart daemonset/logagent`;
const POD_VOLUMES = "--set 'agent.podVolumes.enabled=true,agent.podVolumes.allow={/app/logs/**}'";

export function testStandby(): void {
  const topic = new Topic();
  const { upgrade } = namedBlocks(GUIDE, "Upgrade", ["upgrade"]);
  const upgradeWith = (flags: string) => `${upgrade.trim()} ${flags}`;

  before(async () => {
    await topic.open("kubernetes");
    await installRelease(RELEASE_0_5_0);
  });
  after(async () => {
    topic.close();
    await shell("kubectl delete deployments,pods --all --namespace default");
    await uninstall();
  });

  test("five rollouts beside short pods ship every line once, and report no loss", async (context) => {
    const login = await savedLogin();
    const writer = await startWriter(topic, "steady");
    const pods: Workload[] = [];
    for (const [index, command] of [upgrade, RESTART, RESTART, upgradeWith(POD_VOLUMES), RESTART].entries()) {
      pods.push(...(await besideShortPods(`short-${index}`, replaceAgent(command))));
      assert.match(await shell(`${KUBECTL} logs ${await agentPod()}`), /standing by.*taking over/s);
      assert.ok((await inAgent("logagent --version")).includes(packageVersion()));
    }
    context.diagnostic(`${pods.length} short pods`);
    assertMetadata(await writer.finish(), writer.workload);
    for (const pod of pods) assertMetadata(await allLines(topic, pod, SHORT_POD_LINES), pod);
    assert.deepEqual(await lossRecords(), []);
    assert.match(await asOperator("watermark --wait 2m"), /\bcomplete\b/i);
    assert.deepEqual(await savedLogin(), login);
  });

  test("a pod that only the standby has seen is shipped with its metadata", async () => {
    const pod: Workload = { name: "unseen", kind: "Pod", script: SHORT_POD_SCRIPT };
    const id = await shell(
      `${KUBECTL} get ${await agentPod()} --output 'jsonpath={.status.containerStatuses[0].containerID}'`,
    );
    const signalOldAgent = (signal: string) =>
      shell(`ctr --namespace k8s.io tasks kill --signal ${signal} ${id.replace("containerd://", "")}`);
    const whileOldAgentHangs = async () => {
      await eventually(async () => {
        assert.match(
          await shell(`${KUBECTL} logs --selector app.kubernetes.io/name=logagent --tail 1`),
          /standing by/,
        );
      }, WAIT);
      await signalOldAgent("SIGSTOP");
      await createAndDelete(pod);
      await eventually(() => shell(`! ls ${logFolder(pod)}/*.log`), WAIT);
      await signalOldAgent("SIGCONT");
    };
    await Promise.all([replaceAgent(RESTART), whileOldAgentHangs()]);
    assertMetadata(await allLines(topic, pod, SHORT_POD_LINES), pod);
    assert.match(await asOperator("watermark --wait 2m"), /\bcomplete\b/i);
  });

  test("an image without --standby fails the release", async () => {
    const running = await agentPod();
    await assert.rejects(shell(upgradeWith("--set image.tag=0.5.0")));
    assert.match(await shell(`${KUBECTL} logs job/logagent-check`), /set agent.standby=false/);
    assert.equal(await agentPod(), running);
  });

  test("another user is refused beside the running agent, and works without a standby", async () => {
    const writer = await startWriter(topic, "other-user");
    const owner = () => shell("stat --format %u /var/lib/logagent-kubernetes");
    await shell(upgradeWith("--set agent.podSecurityContext.runAsUser=1234"));
    await eventually(async () => {
      const states = await shell(
        `${KUBECTL} get ${AGENT_PODS} --output 'jsonpath={..initContainerStatuses}'`,
      );
      assert.match(states, /running in it as user 65531/);
    }, WAIT);
    assert.equal(await owner(), "65531\n");
    await replaceAgent(upgradeWith("--set agent.standby=false"));
    assert.equal(await owner(), "1234\n");
    assertMetadata(await writer.finish(), writer.workload);
  });

  test("a rollback from a standby to 0.5.0 ships every line once", async () => {
    await replaceAgent(upgrade);
    const writer = await startWriter(topic, "rolled-back");
    await replaceAgent("helm rollback logagent 1 --namespace logagent");
    assert.match(await inAgent("logagent --version"), /0\.5\.0/);
    assertMetadata(await writer.finish(), writer.workload);
  });
}

/** `rollout status` alone can return before the hand-over, because a standby is ready. */
async function replaceAgent(command: string): Promise<void> {
  const oldPods = (await agentPod()).replaceAll("\n", " ");
  await shell(command);
  await shell(`${KUBECTL} wait --for delete ${oldPods} --timeout 5m`);
  await rolledOut();
  const readyz = `/api/v1/namespaces/logagent/${(await agentPod()).replace("pod/", "pods/")}:2381/proxy/readyz`;
  await eventually(
    async () => assert.doesNotMatch(await shell(`kubectl get --raw ${readyz}`), /standing by/),
    WAIT,
  );
}

/** Creates and deletes pods until the rollout has ended, and returns them. */
async function besideShortPods(prefix: string, rollout: Promise<void>): Promise<Workload[]> {
  const pods: Workload[] = [];
  let hasEnded = false;
  const churn = async () => {
    while (!hasEnded) {
      const pod: Workload = { name: `${prefix}-${pods.length}`, kind: "Pod", script: SHORT_POD_SCRIPT };
      pods.push(pod);
      await createAndDelete(pod);
    }
  };
  const ended = rollout.finally(() => {
    hasEnded = true;
  });
  await Promise.all([ended, ...Array.from({ length: SHORT_PODS_AT_ONCE }, churn)]);
  return pods;
}

async function createAndDelete(pod: Workload): Promise<void> {
  await create(pod);
  await shell(`kubectl wait --for condition=Ready pod/${pod.name} --timeout 2m
    kubectl delete pod/${pod.name} --timeout 2m`);
}
