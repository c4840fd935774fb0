import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { INSTALL, namedBlocks } from "../install/packages/doc-blocks.ts";
import { NODE_NAME, shell, Topic } from "./node.ts";
import { CHART_PAGE } from "./release.ts";
import { allLines, assertMetadata, create, type Workload } from "./workloads.ts";

export function testManifests(): void {
  const topic = new Topic();
  // The commands write the CA to the current directory.
  const inCopy = (script: string) =>
    shell(`mkdir -p /run/clone; cp -r deploy /run/clone; cd /run/clone\n${script}`);
  before(() => topic.open("kubernetes"));
  after(() => topic.close());

  test("the guide's commands install them, and a pod's lines arrive with the names from its log's path", async () => {
    await inCopy(namedBlocks(CHART_PAGE, "Install without Helm", ["install"]).install);
    const workload: Workload = { name: "plain", kind: "Pod", script: "lines 1 100; idle" };
    await create(workload);
    for (const { host, namespace, pod, container } of await allLines(topic, workload, 100))
      assert.deepEqual([host, namespace, pod, container], [NODE_NAME, "default", "plain", "main"]);
  });

  test(`the commands of ${INSTALL} can be run afterwards`, async () => {
    await inCopy(namedBlocks(INSTALL, "Kubernetes", ["install"]).install);
  });

  test("the chart's agents can use that store as an external etcd, with an existing Secret", async () => {
    await shell(`kubectl --namespace logagent delete daemonset/logagent --cascade=foreground
      helm install external deploy/helm/logagent --namespace logagent --wait \\
        --set image.repository=registry.example.com/logagent,kafka.brokers={kafka.kafka:9092} \\
        --set externalEtcd.endpoints={https://logstore-0.logstore:2379},agent.tls.existingSecret=logagent-tls`);
    const workload: Workload = { name: "external", kind: "Deployment", script: "lines 1 100; idle" };
    await create(workload);
    assertMetadata(await allLines(topic, workload, 100), workload);
    await shell(`helm uninstall external --namespace logagent
      kubectl delete --kustomize deploy/kubernetes --ignore-not-found`);
  });
}
