/** Log files in the volumes of real pods, collected as the guide says. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { read } from "../packaging/deploy/deployed-files.ts";
import { eventually } from "../support/process.ts";
import { replaced, shell, Topic, WAIT } from "./node.ts";
import { GUIDE, lossRecords, rolledOut, uninstall } from "./release.ts";
import { allLines, assertMetadata, create, recordsOf, type Workload } from "./workloads.ts";

const VOLUMES_GUIDE = "docs/guides/pod-metadata.md";

/** Writes 20 lines per second, and rotates every 100. On SIGTERM it rotates once more, and its last line ends with "last". */
const SCRIPT = `umask 077; cd /app/logs; n=0; trap 'stop=1' TERM
  rotate() { for r in 4 3 2 1; do [ ! -e app.log.$r ] || mv app.log.$r app.log.$((r + 1)); done; mv app.log app.log.1; }
  until [ -n "$stop" ]; do
    lines $((n + 1)) $((n + 20)) >>app.log; n=$((n + 20)); [ $((n % 100)) != 60 ] || rotate; sleep 1 & wait
  done
  lines $((n + 1)) $((n + 1)) last >>app.log`;

const claim = (claimName: string) => ({ persistentVolumeClaim: { claimName } });
const VOLUMES = {
  disk: { source: { emptyDir: {} } },
  memory: { source: { emptyDir: { medium: "Memory" } } },
  claim: { source: claim("claim") },
  subpath: { source: claim("subpath"), subPathExpr: "pods/$(POD)" },
};
const WORKLOADS: readonly Workload[] = Object.entries(VOLUMES).map(([name, logVolume]) => ({
  name,
  kind: "Deployment",
  script: SCRIPT,
  logVolume,
}));

export function testVolumes(): void {
  const topic = new Topic();
  before(async () => {
    await topic.open("kubernetes");
    // An uninstall keeps the data directory, with the loss records that earlier suites have provoked.
    await shell("rm -rf /var/lib/logagent-kubernetes");
    await shell(namedBlocks(GUIDE, "Install", ["image", "install"]).install);
    const { upgrade } = namedBlocks(VOLUMES_GUIDE, "Enable it", ["upgrade"]);
    const values = /```yaml\n(.*?)```/s.exec(read(VOLUMES_GUIDE))?.[1];
    await shell(replaced(upgrade, { "volumes.yaml": "- --set agent.podVolumes.readAllFiles=true" }), values);
    await rolledOut();
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    for (const name of ["claim", "subpath"])
      await shell(
        "kubectl create --filename -",
        JSON.stringify({ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name }, spec }),
      );
  });
  after(async () => {
    topic.close();
    await shell("kubectl delete deployments,persistentvolumeclaims --all --namespace default");
    await uninstall();
  });

  test("three rollouts ship every line with its pod's metadata, and block no deletion", async (context) => {
    const rollOut = async (workload: Workload) => {
      const { name } = workload;
      await create(workload);
      const pods: string[] = [];
      const recordsOfPod = (pod: string) =>
        recordsOf(topic, workload).filter(({ line }) => line.includes(` ${pod} `));
      for (const step of ["rollout restart", "rollout restart", "rollout restart", "scale --replicas 0"]) {
        const pod = await eventually(() => {
          const found = recordsOf(topic, workload).map(({ line }) => line.split(" ")[1] ?? "");
          const next = found.find((one) => !pods.includes(one)) ?? assert.fail(`no new pod of ${name}`);
          assert.ok(recordsOfPod(next).length > 160, `${next} has not rotated twice`);
          return next;
        }, WAIT);
        pods.push(pod);
        // The container exits at once, so this is an upper bound of the delay.
        const tookMs = Number(
          await shell(`start=$(date +%s%3N); kubectl ${step} deployment/${name} >/dev/null
            kubectl wait --for delete pod/${pod} --timeout 2m >/dev/null; echo $(($(date +%s%3N) - start))`),
        );
        context.diagnostic(`${pod} was deleted after ${tookMs} ms`);
        const { line } = await eventually(
          () =>
            recordsOfPod(pod).find((one) => one.line.endsWith(" last")) ??
            assert.fail(`no last line of ${pod}`),
          WAIT,
        );
        const ofPod = {
          get records() {
            return recordsOfPod(pod);
          },
        };
        assertMetadata(await allLines(ofPod, workload, Number(line.split(" ")[3])), workload);
      }
    };
    await Promise.all(WORKLOADS.map(rollOut));
    assert.deepEqual(await lossRecords(), []);
  });
}
