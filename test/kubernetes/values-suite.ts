/** The chart's options that the other suites don't install. The API server validates them in a dry run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { shell } from "./node.ts";

const render = (flags: string, release = "logs") =>
  shell(
    `helm template ${release} deploy/helm/logagent --set image.repository=logagent,kafka.brokers={kafka:9092} ${flags}`,
  );

async function validated(flags: string): Promise<string> {
  const yaml = await render(flags);
  await shell("kubectl create --dry-run=server --validate=strict --filename -", yaml);
  return yaml;
}

export function testValues(): void {
  test("an external etcd replaces the store and the certificates", async () => {
    const yaml = await validated("--set externalEtcd.endpoints={http://etcd:2379}");
    assert.doesNotMatch(yaml, /kind: (StatefulSet|Secret)|secretName/);
    assert.match(yaml, /- http:\/\/etcd:2379/);
  });

  test("existing Secrets replace the generated ones", async () => {
    const yaml = await validated(`--set store.tls.existingSecret=a,agent.tls.existingSecret=b \
      --set kafka.tls.enabled=true,kafka.tls.existingSecret=c \
      --set kafka.sasl.mechanism=plain,kafka.sasl.username=ann,kafka.sasl.existingSecret=d`);
    assert.doesNotMatch(yaml, /kind: Secret/);
    const names = [...yaml.matchAll(/(?:secretName|secretKeyRef: \{ name): "(.*?)"/g)].map(
      ([, name]) => name,
    );
    assert.deepEqual(new Set(names), new Set(["a", "b", "c", "d"]));
  });

  test("without RBAC, no pod gets a token", async () => {
    const yaml = await validated("--set rbac.create=false,collectConfig.enabled=false,agent.runtime=docker");
    assert.doesNotMatch(yaml, /ClusterRole|automountServiceAccountToken: true|kind: Job/);
  });

  test("renders a PodMonitor for the agents and one for the store", async () => {
    assert.equal((await render("--set podMonitor.enabled=true")).match(/^kind: PodMonitor$/gm)?.length, 2);
  });

  test("with ipv6, nothing listens on IPv4 only", async () => {
    const yaml = await validated("--set ipv6=true");
    assert.doesNotMatch(yaml, /0\.0\.0\.0/);
    assert.match(yaml, /\[::\]:2381/);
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
      ["store.replicas=2", /must be one of/],
      ["store.tls.existingSecret=a", /Set both/],
      ["kafka.sasl.mechanism=plain", /requires kafka.sasl.existingSecret/],
      ["agent.config.groups={web}", /Add it to agent.config.groups/],
      ["rbac.create=false", /requires rbac.create/],
    ] as const)
      await assert.rejects(render(`--set ${value}`), error);
  });
}
