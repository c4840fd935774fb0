import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import type { KubernetesConfig } from "../../conf/agent/kubernetes.ts";
import { scalarAt } from "../../logagent/pipeline/rules/dotted-name.ts";
import { startLogstore } from "../../test/support/harness.ts";
import { eventually, freePort, startProcess, temporaryFolder } from "../../test/support/process.ts";
import { TestCa } from "../../test/support/store-tls.ts";

/** A Kubernetes API server on the loopback, without nodes or controllers. Its etcd is a logstore. */
export interface ApiServer extends AsyncDisposable {
  /** For the agent config. */
  readonly config: KubernetesConfig;
  /** Returns the pod's UID. */
  createPod(pod: object): Promise<string>;
}

export async function startApiServer(): Promise<ApiServer> {
  await using starting = new AsyncDisposableStack();
  const { endpoint } = starting.use(await startLogstore());
  const ca = await TestCa.make();
  const { cert, key } = ca.pair("members/m1");
  const [folder, token, port] = [temporaryFolder("api-server"), randomUUID(), await freePort()];
  copyFileSync(ca.ca, join(folder, "ca.crt"));
  writeFileSync(join(folder, "token"), token);
  writeFileSync(join(folder, "tokens.csv"), `${token},admin,1,system:masters\n`);
  const flags = {
    "etcd-servers": endpoint,
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "endpoint-reconciler-type": "none",
    "secure-port": port,
    "tls-cert-file": cert,
    "tls-private-key-file": key,
    "token-auth-file": join(folder, "tokens.csv"),
    "service-account-key-file": cert,
    "service-account-signing-key-file": key,
    "service-account-issuer": "https://127.0.0.1",
    "disable-admission-plugins": "ServiceAccount",
  };
  const server = await startProcess(
    "kube-apiserver",
    Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
  );
  starting.defer(async () => void (await server.kill()));

  const apiServer = `https://127.0.0.1:${port}`;
  const post = (query: string, pod: object) =>
    new Promise<unknown>((resolve, reject) => {
      const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
      request(`${apiServer}/api/v1/namespaces/default/pods${query}`, {
        method: "POST",
        headers,
        ca: readFileSync(ca.ca),
      })
        .on("response", (response) => resolve(json(response)))
        .on("error", reject)
        .end(JSON.stringify(pod));
    });
  const createPod = async (pod: object, query = "") => {
    const response = await post(query, pod);
    const uid = scalarAt(response, "metadata.uid");
    assert.ok(uid !== undefined, JSON.stringify(response));
    return uid;
  };
  const probe = { metadata: { name: "probe" }, spec: { containers: [{ name: "app", image: "app" }] } };
  await eventually(() => createPod(probe, "?dryRun=All"), { timeoutMs: 120_000 });
  const started = starting.move();
  return {
    config: { apiServer, serviceAccountDir: folder },
    createPod,
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}
