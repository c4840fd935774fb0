/** The default chart in a cluster with a second node, which has no kubelet. Each test builds on the previous one. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { eventually } from "../support/process.ts";
import { NODE_NAME, replaced, shell, Topic, WAIT } from "./node.ts";
import {
  agentPod,
  asAgent,
  asOperator,
  assertConfined,
  GROUP_CONFIG,
  GUIDE,
  inAgent,
  KUBECTL,
  type Login,
  rolledOut,
  savedLogin,
  uninstall,
} from "./release.ts";
import { recordsOf, startWriter, type Writer } from "./workloads.ts";

const OFFLINE = "node2";
const CONTROLLER_PODS = "pods --selector app.kubernetes.io/name=logagent-controller";

const upgrade = (values: object, flags = "") =>
  shell(
    `helm upgrade logagent deploy/helm/logagent --namespace logagent --reuse-values --values - ${flags}`,
    JSON.stringify(values),
  );

/** Its records have the field `step`. */
const entryOf = (step: string, path = "/var/log/pods/default_*/*/*.log") => ({
  path,
  topic: "kubernetes",
  format: "json",
  fields: { step },
});
const collect = (...entries: object[]) => ({ collectConfig: { entries } });

export function testCluster(): void {
  const topic = new Topic();
  let writer: Writer;
  const newLinesHave = (step: string) => {
    const seen = recordsOf(topic, writer.workload).length;
    return eventually(
      () => assert.equal(recordsOf(topic, writer.workload).slice(seen).at(-1)?.step, step),
      WAIT,
    );
  };
  const { install } = namedBlocks(GUIDE, "Install", ["image", "install"]);

  before(() => topic.open("kubernetes"));
  after(() => topic.close());

  test("a bad first config installs nothing, and does not block its fix", async () => {
    const bad = `--set-json 'collectConfig.entries=[{"path": "/etc/*", "topic": "t"}]'`;
    await assert.rejects(shell(`${install.trim()} ${bad}`), /pre-install/);
    assert.equal(await shell(`${KUBECTL} get daemonsets,statefulsets,deployments --output name`), "");
    await upgrade({ collectConfig: { entries: [entryOf("install")] } });
    await rolledOut();
    writer = await startWriter(topic, "cluster");
  });

  test(
    "a node's credentials cannot change a config, another node's keys, a member or a user",
    assertConfined,
  );

  let offlineLogin: Login;

  test("a new node gets its own access without a manual step", async () => {
    await addOfflineNode();
    const pod = (await eventually(() => agentPod(OFFLINE), WAIT)).replace("pod/", "");
    const token = await shell(`${KUBECTL} create token logagent --audience logagent-controller \
      --bound-object-kind Pod --bound-object-name ${pod}`);
    offlineLogin = JSON.parse(await requestLogin(OFFLINE, token)) as Login;
    assert.notEqual(await asAgent(offlineLogin, `get ${GROUP_CONFIG}`), "");
    await asAgent(offlineLogin, `put /logagent/${OFFLINE}/status/test x`);
    await asAgent(offlineLogin, `del /logagent/${OFFLINE}/status/test`);
    await assert.rejects(asAgent(offlineLogin, `put /logagent/${NODE_NAME}/status x`), /permission denied/);
    await assert.rejects(
      asAgent(await savedLogin(), `put /logagent/${OFFLINE}/status x`),
      /permission denied/,
    );
    await assert.rejects(requestLogin(NODE_NAME, token), /status 403/);
    await assert.rejects(requestLogin(NODE_NAME, ""), /status 40[01]/);
  });

  test("a config change reaches the healthy agent, although the other one never becomes ready", async () => {
    await upgrade(collect(entryOf("no-wait")));
    await newLinesHave("no-wait");
  });

  test("the change also arrives under --wait, which itself times out", async () => {
    await assert.rejects(upgrade(collect(entryOf("wait")), "--wait --timeout 45s"), /DaemonSet/);
    await newLinesHave("wait");
  });

  test("the change also arrives if the old controller's node is offline", async () => {
    const placed = (node: string) => ({
      controller: { nodeSelector: { "kubernetes.io/hostname": node }, tolerations: [{ operator: "Exists" }] },
    });
    await upgrade(placed(OFFLINE), "--no-hooks");
    await eventually(async () => {
      const nodes = await shell(`${KUBECTL} get ${CONTROLLER_PODS} --output jsonpath='{..nodeName}'`);
      assert.equal(nodes, OFFLINE);
    }, WAIT);
    await upgrade({ ...placed(NODE_NAME), ...collect(entryOf("moved")) });
    await newLinesHave("moved");
  });

  test("a deleted node loses its access, and leaves a possible loss instead of holding the watermark", async () => {
    await asAgent(offlineLogin, `get ${GROUP_CONFIG}`);
    // No agent runs on this Node, so it gets the key that the real node's agent would leave in a crash.
    const keyOf = (node: string) => `/logagent/${node}/questions/watermark`;
    const stored = await eventually(async () => {
      const value = JSON.parse(await asOperator(`get ${keyOf(NODE_NAME)} --print-value-only`));
      assert.deepEqual(value.liveTopics, ["kubernetes"]);
      return value;
    }, WAIT);
    await asOperator(`put ${keyOf(OFFLINE)}`, JSON.stringify({ ...stored, gaps: [] }));
    const hasVerdict = (verdict: string, flags: string) =>
      eventually(async () => {
        const output = await asOperator(`watermark --topic kubernetes -w json ${flags} || true`);
        assert.equal(JSON.parse(output).verdict, verdict, output);
      }, WAIT);
    await hasVerdict("late", `--host ${OFFLINE}`);
    await shell(`kubectl delete node ${OFFLINE}`);
    await eventually(
      () => assert.rejects(asAgent(offlineLogin, `get ${GROUP_CONFIG}`), /authentication failed/),
      WAIT,
    );
    await hasVerdict("possibly-lost", `--host ${OFFLINE}`);
    await hasVerdict("complete", `--since ${new Date().toISOString()}`);
    await rolledOut();
  });

  test("a config that agents would reject fails the release, and changes nothing", async () => {
    const state = async () => [
      await agentPod(),
      await asOperator(`get ${GROUP_CONFIG}`),
      await shell(`${KUBECTL} get configmaps --output jsonpath='{..data}'`),
    ];
    const before = await state();
    const rejected = async (values: object, reason: RegExp) => {
      await assert.rejects(upgrade(values), /pre-upgrade hooks failed/);
      assert.match(await shell(`${KUBECTL} logs job/logagent-check`), reason);
    };
    await rejected(collect({ ...entryOf("bad"), topik: "t" }), /topik/);
    await rejected({ agent: { config: { allow: ["/var/log/containers/**"] } } }, /entries\.json: .*allow/s);
    await rejected({ agent: { config: { shutdown: { drainMz: 1 } } } }, /drainMz/);
    await rejected({ agent: { env: [{ name: "LOGAGENT_LOG_LEVEL", value: "loud" }] } }, /loud/);

    const all = "/logagent/groups/all/collect_config";
    await asOperator(`put ${all}`, JSON.stringify([entryOf("all", "/var/log/containers/none*.log")]));
    await rejected({ agent: { config: { allow: ["/var/log/pods/**"] } } }, /groups\/all.*allow/s);
    await asOperator(`del ${all}`);

    assert.deepEqual(await state(), before);
    await newLinesHave("moved");
  });

  test("the check reads the files that the agent's options name", async () => {
    const agent = {
      config: { redaction: { keyFile: "/etc/redaction/key" } },
      volumes: [{ name: "redaction", secret: { secretName: "redaction" } }],
      volumeMounts: [{ name: "redaction", mountPath: "/etc/redaction" }],
    };
    await assert.rejects(upgrade({ agent }), /pre-upgrade hooks failed/);
    await shell(`${KUBECTL} create secret generic redaction --from-literal key=$(openssl rand -hex 32)`);
    await upgrade({ agent });
    await rolledOut();
  });

  test("`allow` and the entries can change together, and be rolled back", async () => {
    const narrow = (allow: string, step: string) => ({
      agent: { config: { allow: [`${allow}/**`] } },
      ...collect(entryOf(step, `${allow}/*/*.log`)),
    });
    await upgrade(narrow("/var/log/pods/default_cluster-*", "narrow"));
    await rolledOut();
    await newLinesHave("narrow");
    // Each of the two agent configs rejects the other's entries.
    await upgrade(narrow("/var/log/pods/default_other-*", "other"));
    await rolledOut();
    const other = await startWriter(topic, "other");
    for (const { step } of await other.finish()) assert.equal(step, "other");
    await shell("helm rollback logagent --namespace logagent");
    await rolledOut();
    await newLinesHave("narrow");
  });

  test("every line has arrived once", async () => {
    await writer.finish();
    await uninstall();
  });

  test("with only the two Secrets of 0.3.0 and no RBAC, shared logins cannot change a config either", async () => {
    const values = {
      rbac: { create: false },
      store: { replicas: 1, tls: { existingSecret: "logstore-tls" } },
      agent: { tls: { existingSecret: "logagent-tls" } },
      ...collect(entryOf("shared")),
    };
    // The agents' common name is logagent-own, which the chart does not know.
    const secrets = `deploy/certificates --out /run/own --agent own --member logstore=logagent-store-0.logagent-store
      secret() {
        ${KUBECTL} create secret generic $1 --from-file ca.crt=/run/own/ca.pem,tls.crt=/run/own/$2.pem,tls.key=/run/own/$2.key
      }
      secret logstore-tls members/logstore
      secret logagent-tls agents/own`;
    const script = replaced(install, { "helm install": `${secrets}\nhelm install --values - --wait` });
    await shell(script, JSON.stringify(values));
    await assertConfined();
    const shared = await startWriter(topic, "shared");
    for (const { step } of await shared.finish()) assert.equal(step, "shared");
    await uninstall();
  });
}

/** The scheduler binds an agent's pod to this Node, but nothing starts the pod. */
async function addOfflineNode(): Promise<void> {
  const resources = { cpu: "4", memory: "8Gi", pods: "100" };
  const node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: OFFLINE, labels: { "kubernetes.io/os": "linux", "kubernetes.io/hostname": OFFLINE } },
    spec: { taints: [{ key: "offline", effect: "NoSchedule" }] },
    status: { capacity: resources, allocatable: resources },
  };
  await shell("kubectl create --filename -", JSON.stringify(node));
}

/** Returns the body of the controller's response, and fails unless its status is 200. */
function requestLogin(agentId: string, token: string): Promise<string> {
  const script = `
    const response = await fetch("https://logagent-controller:2383/v1/login", {
      method: "POST", headers: { "content-type": "application/json" }, body: fs.readFileSync(0) });
    console.log(response.ok ? await response.text() : "status " + response.status);
    process.exitCode = response.ok ? 0 : 1;`;
  return inAgent(
    `env NODE_EXTRA_CA_CERTS=/etc/logagent/tls/ca.crt node --eval '${script}'`,
    JSON.stringify({ agentId, token: token.trim() || undefined }),
  );
}
