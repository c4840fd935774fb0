/** The chart's options that the other suites don't install. The API server validates them in a dry run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { read } from "../packaging/deploy/deployed-files.ts";
import { shell } from "./node.ts";
import { CHART_PAGE } from "./release.ts";

const render = (flags: string, release = "logs") =>
  shell(
    `helm template ${release} deploy/helm/logagent --set image.repository=logagent,kafka.brokers={kafka:9092} ${flags}`,
  );

async function validated(flags: string): Promise<string> {
  const yaml = await render(flags);
  await shell("kubectl create --dry-run=server --validate=strict --filename -", yaml);
  return yaml;
}

const json = (values: object) =>
  Object.entries(values)
    .map(([key, value]) => `--set-json '${key}=${JSON.stringify(value)}'`)
    .join(" ");

function resource(yaml: string, kind: string, name: string) {
  const all = parseAllDocuments(yaml).map((document) => document.toJS());
  return (
    all.find((one) => one?.kind === kind && one.metadata.name === name) ?? assert.fail(`no ${kind} ${name}`)
  );
}

const OWN_SECRETS = "--set store.tls.existingSecret=a,agent.tls.existingSecret=b";
const EXTERNAL = "--set externalEtcd.endpoints={https://etcd:2379},agent.tls.existingSecret=b";

export function testValues(): void {
  test("an external etcd replaces the store and the certificates", async () => {
    const yaml = await validated("--set externalEtcd.endpoints={http://etcd:2379}");
    assert.doesNotMatch(yaml, /kind: (StatefulSet|Secret)|secretName/);
    assert.match(yaml, /- http:\/\/etcd:2379/);
  });

  test("agent.env replaces a variable of the chart, and the agent's user is not the store's", async () => {
    const own = { name: "LOGAGENT_IP", value: "a" };
    const yaml = await render(json({ "agent.env": [own] }), "logagent");
    await shell("kubectl apply --server-side --dry-run=server --filename -", yaml);
    const agent = resource(yaml, "DaemonSet", "logagent").spec.template.spec;
    assert.deepEqual(
      agent.containers[0].env.filter(({ name }: typeof own) => name === own.name),
      [own],
    );
    const store = resource(yaml, "StatefulSet", "logagent-store").spec.template.spec;
    for (const id of ["runAsUser", "runAsGroup"])
      assert.notEqual(agent.securityContext[id], store.securityContext[id]);
  });

  test("existing Secrets replace the generated ones", async () => {
    const yaml = await validated(`--set store.tls.existingSecret=a,agent.tls.existingSecret=b \
      --set kafka.tls.enabled=true,kafka.tls.existingSecret=c \
      --set kafka.sasl.mechanism=plain,kafka.sasl.username=ann,kafka.sasl.existingSecret=d`);
    assert.doesNotMatch(yaml, /kind: Secret/);
    const names = [...yaml.matchAll(/(?:secretName|secretKeyRef:\s+key: \S+\s+name): "?([\w-]+)/g)].map(
      ([, name]) => name,
    );
    assert.deepEqual(new Set(names), new Set(["a", "b", "c", "d"]));
  });

  test("without RBAC, no pod gets a token", async () => {
    const yaml = await validated("--set rbac.create=false,collectConfig.enabled=false,agent.runtime=docker");
    assert.doesNotMatch(
      yaml,
      /ClusterRole|automountServiceAccountToken: true|serviceAccountToken:|collect-config\b[^:]/,
    );
    assert.match(yaml, /--logins=shared/);
  });

  test("no hook waits for the pods, and the check needs nothing that a first sync has yet to create", async () => {
    const yaml = await validated(
      `--set kafka.tls.enabled=true,kafka.tls.existingSecret=c ${json({
        "agent.config": { sink: { tls: { cert: "/etc/logagent/kafka/tls.crt" } }, allow: ["/logs/**"] },
        "agent.env": [{ name: "A", valueFrom: { secretKeyRef: { name: "d", key: "a" } } }],
        "agent.volumes": [{ name: "logs", hostPath: { path: "/logs", type: "Directory" } }],
        "agent.volumeMounts": [{ name: "logs", mountPath: "/logs" }],
      })}`,
    );
    assert.deepEqual(yaml.match(/helm.sh\/hook: .*/g), [
      "helm.sh/hook: pre-install,pre-upgrade,pre-rollback",
    ]);
    const { spec } = resource(yaml, "Job", "logagent-logs-check").spec.template;
    assert.deepEqual([spec.serviceAccountName, spec.priorityClassName], [undefined, undefined]);
    assert.partialDeepStrictEqual(spec.containers[0].env, [
      { valueFrom: { secretKeyRef: { optional: true } } },
    ]);
    assert.equal(spec.volumes.length, 3);
    assert.partialDeepStrictEqual(spec.volumes, [
      { downwardAPI: {} },
      { secret: { optional: true } },
      { secret: { secretName: "c", optional: true } },
    ]);
    assert.doesNotMatch(JSON.stringify(resource(yaml, "DaemonSet", "logagent-logs")), /optional/);
  });

  test("no hook has Helm print its log, which crashes Flux's helm-controller", async () => {
    assert.doesNotMatch(await render(""), /hook-output-log-policy/);
  });

  test("two renders are identical with cert-manager or existing Secrets", async () => {
    const certManager = "--set certificates.certManager.enabled=true";
    const ownIssuer = `${certManager},certificates.certManager.issuerRef.name=vault`;
    for (const flags of [certManager, ownIssuer, OWN_SECRETS, EXTERNAL])
      assert.equal(await render(flags), await render(flags));
    const yaml = await render(ownIssuer);
    assert.doesNotMatch(yaml, /^kind: (Issuer|Secret)/m);
    const mounted = [...yaml.matchAll(/secretName: "(.*?)"/g)].map(([, name = ""]) => name);
    assert.equal(new Set(mounted).size, 4);
    for (const name of mounted)
      assert.partialDeepStrictEqual(resource(yaml, "Certificate", name).spec, {
        secretName: name,
        issuerRef: { name: "vault" },
      });
  });

  test("the guide's Argo CD and Flux examples have valid values", async () => {
    const examples = [...read(CHART_PAGE).matchAll(/^```yaml\n(.*?)^```$/gms)].map(
      ([, text = ""]) => parseAllDocuments(text)[0]?.toJS().spec,
    );
    assert.equal(examples.length, 2);
    for (const { source, values } of examples)
      await shell(
        "helm template logagent deploy/helm/logagent --values -",
        JSON.stringify(values ?? source.helm.valuesObject),
      );
  });

  test("never manages the authentication of an external etcd, and serves logins only on request", async () => {
    assert.doesNotMatch(await validated(EXTERNAL), /--manage-auth|--logins|login:/);
    assert.doesNotMatch(await render(`${EXTERNAL},collectConfig.enabled=false`), /kind: Deployment/);
    const yaml = await validated(
      `${EXTERNAL},controller.logins=node,controller.tls.existingSecret=c,externalEtcd.controllerSecret=d`,
    );
    assert.doesNotMatch(yaml, /--manage-auth/);
    assert.match(yaml, /--logins=node.*ETCDCTL_PASSWORD/s);
  });

  test("does not lock out agents that have their own user, or the store's certificate", async () => {
    for (const flags of [
      "--set agent.config.store.username=ann",
      json({ "agent.env": [{ name: "LOGAGENT_STORE_USERNAME", value: "ann" }] }),
      "--set store.tls.existingSecret=a,agent.tls.existingSecret=a",
    ])
      assert.doesNotMatch(await render(flags), /--manage-auth|login:/);
  });

  test("all pods but the agents meet the restricted Pod Security level", async () => {
    const yaml = await render("--namespace restricted");
    const warnings = await shell(
      `kubectl create namespace restricted
      trap 'kubectl delete namespace restricted --wait=false' EXIT
      kubectl label namespace restricted pod-security.kubernetes.io/warn=restricted
      kubectl create --dry-run=server --filename - 2>&1`,
      yaml,
    );
    assert.equal(warnings.match(/would violate/g)?.length, 1, warnings);
    assert.match(warnings, /would violate.*own-data/);
  });

  test("passes on the service account, labels, security contexts and extra objects", async () => {
    const yaml = await validated(
      json({
        serviceAccount: { name: "shipper", annotations: { "eks.amazonaws.com/role-arn": "arn" } },
        "kafka.tls.enabled": true,
        "kafka.sasl": { mechanism: "aws-msk-iam", region: "eu-west-1" },
        "agent.podLabels": { team: "logs", "app.kubernetes.io/name": "other" },
        "agent.podSecurityContext": { runAsUser: 1_000_660_000, seLinuxOptions: { type: "spc_t" } },
        "agent.securityContext.readOnlyRootFilesystem": false,
        "store.podSecurityContext.runAsUser": null,
        "networkPolicy.enabled": true,
        extraObjects: [
          { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "{{ .Release.Name }}-object" } },
          "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}-text",
        ],
      }),
    );
    assert.partialDeepStrictEqual(resource(yaml, "DaemonSet", "logagent-logs").spec.template, {
      metadata: { labels: { team: "logs", "app.kubernetes.io/name": "logagent" } },
      spec: {
        serviceAccountName: "shipper",
        securityContext: {
          runAsUser: 1_000_660_000,
          supplementalGroups: [0],
          seLinuxOptions: { type: "spc_t" },
        },
        initContainers: [{ command: ["1000660000:1000660000"] }],
        containers: [{ securityContext: { readOnlyRootFilesystem: false, capabilities: { drop: ["ALL"] } } }],
      },
    });
    const store = resource(yaml, "StatefulSet", "logagent-logs-store").spec.template.spec;
    assert.equal(store.securityContext.runAsUser, undefined);
    assert.ok(resource(yaml, "ServiceAccount", "shipper").metadata.annotations);
    assert.match(yaml, /--service-account=default:shipper/);
    assert.match(yaml, /mechanism: aws-msk-iam\s+region: eu-west-1/);
    assert.equal(yaml.match(/^kind: NetworkPolicy$/gm)?.length, 3);
    for (const name of ["logs-object", "logs-text"]) resource(yaml, "ConfigMap", name);
  });

  test("podVolumes adds to `allow`, and readAllFiles grants one capability", async () => {
    const podVolumes = {
      enabled: true,
      kubeletDir: "/data/kubelet/",
      allow: ["/app/**"],
      readAllFiles: true,
    };
    const yaml = await validated(json({ "agent.podVolumes": podVolumes }));
    assert.match(yaml, /- \/var\/log\/containers\/\*\*\s+- \/app\/\*\*/);
    const { securityContext, containers } = resource(yaml, "DaemonSet", "logagent-logs").spec.template.spec;
    assert.partialDeepStrictEqual(securityContext, { runAsUser: 0, runAsNonRoot: false });
    assert.deepEqual(containers[0].securityContext.capabilities, { drop: ["ALL"], add: ["DAC_READ_SEARCH"] });
    assert.partialDeepStrictEqual(containers[0].volumeMounts, [
      { mountPath: "/data/kubelet/pods", readOnly: true, mountPropagation: "HostToContainer" },
    ]);
  });

  test("a key that is left empty in a values file renders", async () => {
    const keys = ["env", "volumes", "volumeMounts", "podLabels", "podSecurityContext", "securityContext"];
    await render(`--set ${keys.map((key) => `agent.${key}=null`).join(",")}`);
  });

  test("the agent's container may run as root", async () => {
    const yaml = await render("--set agent.securityContext.runAsUser=0");
    assert.partialDeepStrictEqual(resource(yaml, "DaemonSet", "logagent-logs").spec.template.spec, {
      securityContext: { runAsNonRoot: false },
      initContainers: [{ command: ["0:0"] }],
    });
  });

  test("the check sees store.login, which an old image or a store.username would reject", async () => {
    for (const logins of ["node", "shared"]) {
      const job = resource(await render(`--set controller.logins=${logins}`), "Job", "logagent-logs-check");
      assert.match(job.spec.template.metadata.annotations["logagent/agent-config"], /login:\s+tokenFile:/);
    }
  });

  test("an empty store.username keeps node logins, and another agent ID gets shared ones", async () => {
    assert.match(await render("--set agent.config.store.username="), /--logins=node/);
    const env = [{ name: "LOGAGENT_IP", valueFrom: { fieldRef: { fieldPath: "status.hostIP" } } }];
    assert.match(await render(json({ "agent.env": env })), /--logins=shared/);
  });

  test("renders a PodMonitor for the agents and one for the store", async () => {
    assert.equal((await render("--set podMonitor.enabled=true")).match(/^kind: PodMonitor$/gm)?.length, 2);
  });

  test("with ipv6, nothing listens on IPv4 only", async () => {
    const yaml = await validated("--set ipv6=true");
    assert.doesNotMatch(yaml, /0\.0\.0\.0/);
    assert.match(yaml, /\[::\]:2381/);
  });

  test("agent.standby surges at the pace of maxUnavailable, and leaves the ConfigMap as it is", async () => {
    const off = await render("--set agent.maxUnavailable=3");
    const on = await validated("--set agent.maxUnavailable=3,agent.standby=true");
    const rollout = (yaml: string) => {
      const { updateStrategy, template } = resource(yaml, "DaemonSet", "logagent-logs").spec;
      return { ...updateStrategy.rollingUpdate, command: template.spec.containers[0].command.join(" ") };
    };
    assert.deepEqual(rollout(off), { maxSurge: 0, maxUnavailable: 3, command: "logagent run" });
    assert.deepEqual(rollout(on), { maxSurge: 3, maxUnavailable: 0, command: "logagent run --standby" });
    assert.deepEqual(resource(on, "ConfigMap", "logagent-logs"), resource(off, "ConfigMap", "logagent-logs"));
  });

  test("a numeric namespace stays a string", async () => {
    assert.doesNotMatch(await render("--namespace 123 --set podMonitor.enabled=true"), /namespace: 123/);
  });

  test("rejects release names that would give invalid resource names", async () => {
    await assert.rejects(render("", "logs.eu"), /contains a dot/);
    await assert.rejects(render("", "x".repeat(38)), /longer than 46/);
  });

  test("rejects values that cannot work", async () => {
    for (const [value, error] of [
      ["kafka.brokers=null", /missing property 'brokers'|brokers is required/],
      ["agent.resorces=1", /dditional propert.*resorces/],
      ["agent.standby=true,agent.hostNetwork=true", /dditional propert.*hostNetwork/],
      [
        "agent.standby=true,collectConfig.entries[0].topic=t,collectConfig.entries[0].syslog.listen=udp://0.0.0.0:5514",
        /requires agent.standby=false/,
      ],
      ["store.replicas=2", /must be one of/],
      ["store.tls.existingSecret=a", /Set both/],
      ["kafka.sasl.mechanism=plain", /requires kafka.sasl.existingSecret/],
      ["agent.config.groups={web}", /Add it to agent.config.groups/],
      ["rbac.create=false", /requires rbac.create/],
      ["rbac.create=false,collectConfig.enabled=false,controller.logins=node", /logins=node requires/],
      ["externalEtcd.endpoints={https://etcd},controller.logins=node", /requires controller.tls/],
      ["controller.tls.existingSecret=a", /must share a CA/],
      ["serviceAccount.create=false", /requires serviceAccount.name/],
      ["serviceAccount.name=default", /every pod in the namespace/],
      ["kafka.sasl.mechanism=aws-msk-iam", /requires kafka.tls.enabled/],
      ["agent.podVolumes.enabled=true", /requires agent.podVolumes.allow/],
      ["agent.podSecurityContext.runAsUser=null", /cannot be null/],
      [
        "agent.podVolumes.enabled=true,agent.podVolumes.allow={/a},agent.podVolumes.readAllFiles=true,agent.securityContext.runAsUser=1",
        /unless the agent runs as root/,
      ],
      ["serviceAccount.name=logagent-logs-controller", /the controller's service account/],
      ["certificates.certManager.issuerRef.name=vault", /requires certificates.certManager.enabled/],
      ["externalEtcd.controllerSecret=a", /requires externalEtcd.endpoints/],
      [
        "store.tls.existingSecret=a,agent.tls.existingSecret=a,controller.logins=node",
        /cannot share a Secret/,
      ],
      [
        "externalEtcd.endpoints={https://etcd},controller.logins=node,controller.tls.existingSecret=a,agent.tls.existingSecret=a",
        /cannot share a Secret/,
      ],
    ] as const)
      await assert.rejects(render(`--set ${value}`), error);
  });
}
