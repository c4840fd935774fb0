/** The guide's release of the chart, as its operator and its agents see it. */
import assert from "node:assert/strict";
import { packageVersion } from "../../base/version.ts";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { read } from "../packaging/deploy/deployed-files.ts";
import { eventually } from "../support/process.ts";
import { checkOut } from "../support/release.ts";
import { NODE_NAME, NODE_SCRIPT, replaced, shell, succeed, WAIT } from "./node.ts";

export const GUIDE = "docs/guides/kubernetes.md";
export const CHART_PAGE = "docs/reference/helm-chart.md";
export const KUBECTL = "kubectl --namespace logagent";
export const AGENT_PODS = "pods --selector app.kubernetes.io/name=logagent";
export const GROUP_CONFIG = "/logagent/groups/kubernetes/collect_config";

export interface Login {
  readonly user: string;
  readonly password: string;
}

export function logctlFunction(): string {
  return namedBlocks(GUIDE, "Check the agents", ["agents"]).agents.split("\n")[0] ?? "";
}

export function asOperator(args: string, stdin = ""): Promise<string> {
  return shell(`${logctlFunction()}\nlogctl ${args}`, stdin);
}

/** Returns `pod/<name>`. */
export async function agentPod(node = NODE_NAME): Promise<string> {
  const pod = await shell(
    `${KUBECTL} get ${AGENT_PODS} --field-selector spec.nodeName=${node} --output name`,
  );
  assert.notEqual(pod, "", `no agent pod on ${node}`);
  return pod.trim();
}

export async function inAgent(command: string, stdin = ""): Promise<string> {
  return shell(`${KUBECTL} exec --stdin ${await agentPod()} --container logagent -- ${command}`, stdin);
}

/** Runs logctl in the agent's pod, with the agents' shared certificate and optionally a login. */
export function asAgent(login: Login | undefined, args: string): Promise<string> {
  const tls =
    "--cacert /etc/logagent/tls/ca.crt --cert /etc/logagent/tls/tls.crt --key /etc/logagent/tls/tls.key";
  const user = login === undefined ? "" : `--user '${login.user}:${login.password}'`;
  return inAgent(`logctl --endpoints https://logagent-store-0.logagent-store:2379 ${tls} ${user} ${args}`);
}

/** Waits until the node's agent has a login that the store accepts. */
export function savedLogin(): Promise<Login> {
  return eventually(async () => {
    const login = JSON.parse(await inAgent("cat /var/lib/logagent/store-login.json")) as Login;
    assert.notEqual(await asAgent(login, `get ${GROUP_CONFIG}`), "");
    assert.notEqual(await asAgent(login, `get /logagent/${NODE_NAME}/status`), "");
    return login;
  }, WAIT);
}

/** Asserts that neither the node's login nor the shared certificate can change what belongs to others. */
export async function assertConfined(): Promise<void> {
  const login = await savedLogin();
  const otherKey = "/logagent/other/collect_config";
  await asOperator(`put ${otherKey} '[]'`);
  const state = async () => [
    await asOperator(`get ${GROUP_CONFIG}`),
    await asOperator("get /logagent/other/ --prefix"),
    await asOperator("member list"),
    await asOperator("user list"),
  ];
  const before = await state();
  for (const credentials of [login, undefined]) {
    const denied = (args: string) => assert.rejects(asAgent(credentials, args), /permission denied/, args);
    await denied(`put --force ${GROUP_CONFIG} '[]'`);
    await denied("put --force /logagent/groups/all/collect_config '[]'");
    await denied(`put --force /logagent/${NODE_NAME}/collect_config '[]'`);
    await denied(`del ${otherKey}`);
    await denied("put /logagent/other/status '{}'");
    // The store does not say which permission an unknown user lacks.
    const refusal = credentials === undefined ? /permission denied|user name not found/ : /permission denied/;
    for (const args of [
      "member add extra --learner --peer-urls https://logagent-store-3.logagent-store:2380",
      "user add extra --no-password",
      "auth disable",
    ])
      await assert.rejects(asAgent(credentials, args), refusal, args);
  }
  assert.deepEqual(await state(), before);
  await asOperator(`del ${otherKey}`);
}

export async function lossRecords(): Promise<{ readonly path: string }[]> {
  const text = await shell(
    "cd /var/lib/logagent-kubernetes/checkpoints; [ ! -e losses.jsonl ] || cat losses.jsonl",
  );
  return text
    .split("\n")
    .filter(Boolean)
    .map((line) => JSON.parse(line) as { path: string });
}

export async function rolledOut(): Promise<void> {
  for (const name of ["statefulset/logagent-store", "deployment/logagent-controller", "daemonset/logagent"])
    await shell(`${KUBECTL} rollout status ${name} --timeout 5m`);
}

/** Follows the guide's steps. */
export async function restore(backup: string): Promise<void> {
  const command = /logctl snapshot restore.*?--mark-compacted/s.exec(read(CHART_PAGE))?.[0];
  await shell(`${KUBECTL} scale statefulset/logagent-store --replicas 0
    ${KUBECTL} wait --for delete pod/logagent-store-{0,1,2} --timeout 2m`);
  const restoreMember = async (member: string) => {
    const name = `restore-${member}`;
    const image = `registry.example.com/logagent:${packageVersion()}`;
    const spec = {
      securityContext: { runAsUser: 65532, runAsGroup: 65532 },
      terminationGracePeriodSeconds: 1,
      containers: [
        {
          name,
          image,
          command: ["sleep", "600"],
          volumeMounts: [{ name: "data", mountPath: "/var/lib/logstore" }],
        },
      ],
      volumes: [{ name: "data", persistentVolumeClaim: { claimName: `data-${member}` } }],
    };
    await shell(
      `${KUBECTL} create --filename -`,
      JSON.stringify({ apiVersion: "v1", kind: "Pod", metadata: { name }, spec }),
    );
    await shell(
      `${KUBECTL} wait --for condition=Ready pod/${name} --timeout 2m; ${KUBECTL} cp ${backup} ${name}:/tmp/backup.db`,
    );
    await shell(
      `${KUBECTL} exec --stdin ${name} -- sh -e`,
      `mv /var/lib/logstore/data /var/lib/logstore/old; NAME=${member}\n${command}`,
    );
    await shell(`${KUBECTL} delete pod/${name}`);
  };
  await Promise.all([0, 1, 2].map((index) => restoreMember(`logagent-store-${index}`)));
  await shell(`${KUBECTL} scale statefulset/logagent-store --replicas 3`);
}

/** Installs the chart and image of an earlier commit, with an empty data directory. */
export async function installRelease(commit: string): Promise<void> {
  const folder = await checkOut(commit);
  for (const step of ["images", "load"]) await succeed(NODE_SCRIPT, [step, folder]);
  const { install } = namedBlocks(GUIDE, "Install", ["image", "install"]);
  await shell("rm -rf /var/lib/logagent-kubernetes");
  await shell(replaced(install, { "deploy/helm/logagent": `${folder}/deploy/helm/logagent --wait` }));
}

export async function uninstall(): Promise<void> {
  await shell(namedBlocks(GUIDE, "Uninstall", ["uninstall"]).uninstall);
}
