import assert from "node:assert/strict";
import { Certificates } from "../../support/certificates.ts";
import { etcdctl, etcdProgram } from "../../support/etcd/etcd.ts";
import { freePort, spawnBin, startProcess, temporaryFolder } from "../../support/process.ts";

export type StoreName = "etcd" | "logstore";
export type Login = "password" | "certificate";

export interface SecuredStore extends AsyncDisposable {
  /** The client's environment: `STORE_PORT`, `STORE_CA`, and `STORE_PASSWORD` or `STORE_CERT` with `STORE_KEY`. */
  readonly variables: Readonly<Record<string, string>>;
}

const PASSWORD = "secret";

/** Starts a local store with TLS and authentication. Its user `app` can access only the keys under /app/. */
export async function startSecuredStore(name: StoreName, login: Login): Promise<SecuredStore> {
  const cwd = temporaryFolder("secured-store");
  const certificates = new Certificates(cwd);
  const [server, app] = [certificates.sign("server"), certificates.sign("app")];
  const port = String(await freePort());
  const endpoint = `https://127.0.0.1:${port}`;
  const args = [
    ...[`--listen-client-urls=${endpoint}`, `--advertise-client-urls=${endpoint}`],
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    ...[`--cert-file=${server.cert}`, `--key-file=${server.key}`],
    ...(login === "certificate" ? ["--client-cert-auth", `--trusted-ca-file=${certificates.ca.cert}`] : []),
  ];
  const options = { cwd, readyLine: "ready to serve client requests" };
  const running = await (name === "etcd"
    ? startProcess(await etcdProgram("etcd"), args, options)
    : spawnBin("logstore", args, options));

  const env = { ETCDCTL_CACERT: certificates.ca.cert, ETCDCTL_CERT: app.cert, ETCDCTL_KEY: app.key };
  for (const command of [
    `user add root:${PASSWORD}`,
    `user add app:${PASSWORD}`,
    "role add app",
    "role grant-permission app readwrite /app/ --prefix",
    "user grant-role app app",
    "auth enable",
  ]) {
    const { code, stderr } = await etcdctl(command.split(" "), { endpoint, env });
    assert.equal(code, 0, stderr);
  }
  const credentials =
    login === "password" ? { STORE_PASSWORD: PASSWORD } : { STORE_CERT: app.cert, STORE_KEY: app.key };
  return {
    variables: { STORE_PORT: port, STORE_CA: certificates.ca.cert, ...credentials },
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
  };
}
