import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { ensurePythonPackages } from "../../support/deps/language-packages.js";
import { run, temporaryFolder } from "../../support/process.ts";
import { read, root } from "../deploy/deployed-files.ts";
import { KUBERNETES, render, renderSecrets, renderWith, resourcesIn } from "./manifests.ts";

/** The oldest and newest versions that kubernetes-validate supports. */
const VERSIONS = ["1.25", "1.37"];

async function validate(yaml: string) {
  const PYTHONPATH = await ensurePythonPackages(
    path.join(root, "test/support/deps/recipes/kubernetes-validate"),
  );
  const versions = VERSIONS.flatMap((version) => ["--kubernetes-version", version]);
  const file = path.join(temporaryFolder("manifests"), "all.yaml");
  writeFileSync(file, yaml);
  return run("python3", ["-m", "kubernetes_validate", "--strict", ...versions, file], {
    env: { PYTHONPATH },
  });
}

suite("deploy/kubernetes", () => {
  test("validates against the Kubernetes schemas, including its Secrets and components", async () => {
    const secrets = await renderSecrets(temporaryFolder("certificates"));
    const yaml = `${await render(KUBERNETES)}---\n${await renderWith("docker-engine")}${secrets}`;
    const { code, stdout, stderr } = await validate(yaml);
    assert.equal(code, 0, stdout + stderr);
    // A kind without a schema gets only a warning.
    assert.equal(
      stdout.match(/^INFO .* passed /gm)?.length,
      resourcesIn(yaml).length * VERSIONS.length,
      stdout,
    );
  });

  test("with node-labels, lets the agents get nodes and nothing else", async () => {
    const yaml = await renderWith("node-labels");
    const { code, stdout, stderr } = await validate(yaml);
    assert.equal(code, 0, stdout + stderr);
    const find = (kind: string) => resourcesIn(yaml).find((one) => one.kind === kind);
    const account = { name: "logagent", namespace: "logagent" };
    assert.partialDeepStrictEqual(find("ServiceAccount"), { metadata: account });
    assert.partialDeepStrictEqual(find("ClusterRoleBinding"), { subjects: [account] });
    assert.deepEqual(Reflect.get(find("ClusterRole") ?? {}, "rules"), [
      { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
    ]);
    assert.partialDeepStrictEqual(find("DaemonSet")?.spec?.template?.spec, {
      serviceAccountName: account.name,
      automountServiceAccountToken: true,
      containers: [
        { env: [{ name: "LOGAGENT_CLOUD_SOURCE", value: "kubernetes" }, { name: "LOGAGENT_MACHINE_NAME" }] },
      ],
    });
  });

  test("fails validation with a misspelled field", async () => {
    const { code, stdout } = await validate(
      (await render(KUBERNETES)).replace("readOnlyRootFilesystem", "readOnlyRoot"),
    );
    assert.equal(code, 1);
    assert.match(stdout, /'readOnlyRoot' was unexpected/);
  });

  test("has the settings that bootstrapping the store needs on a real cluster", async () => {
    const resources = resourcesIn(await render(KUBERNETES));
    const find = (kind: string) => resources.find((one) => one.kind === kind) ?? assert.fail(kind);
    const [service, store, budget] = [find("Service"), find("StatefulSet"), find("PodDisruptionBudget")];
    const labels = store.spec?.template?.metadata.labels;
    assert.deepEqual(
      [store.spec?.serviceName, store.spec?.podManagementPolicy],
      [service.metadata.name, "Parallel"],
    );
    assert.deepEqual([service.spec?.clusterIP, service.spec?.publishNotReadyAddresses], ["None", true]);
    assert.deepEqual([service.spec?.selector, budget.spec?.selector], [labels, { matchLabels: labels }]);
    for (const { spec } of [store, find("DaemonSet")])
      assert.equal(spec?.template?.spec.enableServiceLinks, false);
  });

  test("tags the image with the project's version", () => {
    const { version } = JSON.parse(read("package.json")) as { version: string };
    assert.ok(
      readFileSync(path.join(KUBERNETES, "kustomization.yaml"), "utf8").includes(`newTag: ${version}\n`),
    );
    assert.ok(
      read("deploy/helm/logagent/Chart.yaml").includes(`version: ${version}\nappVersion: ${version}\n`),
    );
  });

  test("the secrets script says when it creates a CA", async () => {
    const folder = path.join(temporaryFolder("certificates"), "new");
    const stderrOfRun = async () => (await run(path.join(KUBERNETES, "secrets"), [folder])).stderr;
    assert.match(await stderrOfRun(), /Creating a new CA/);
    assert.doesNotMatch(await stderrOfRun(), /new CA/);
  });

  test("the secrets script is idempotent, and prints nothing if a key is missing", async () => {
    const folder = path.join(temporaryFolder("certificates"), "with a blank");
    assert.equal(await renderSecrets(folder), await renderSecrets(folder));
    rmSync(path.join(folder, "members/logstore.key"));
    const { code, stdout } = await run(path.join(KUBERNETES, "secrets"), [folder]);
    assert.deepEqual([code, stdout], [1, ""]);
  });
});
