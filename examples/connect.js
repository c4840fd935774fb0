import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Etcd3 } from "etcd3";

const CALL_TIMEOUT_MS = 5_000;
const RETRY_MS = 1_000;

/**
 * Runs `work` in a loop, each time with a new client, so that no watch, lease or token outlives a failure.
 *
 * @param {(client: Etcd3) => Promise<void>} work
 */
export async function keepRunning(work) {
  for (;;) {
    const client = connect();
    await work(client).catch((error) => console.error(`${error.message}; starting over`));
    client.close();
    await sleep(RETRY_MS);
  }
}

/** Reads the same environment variables as logctl. */
function connect() {
  const { ETCDCTL_ENDPOINTS = "127.0.0.1:2379", ETCDCTL_USER = "", ETCDCTL_PASSWORD } = process.env;
  const [username, ...afterColon] = ETCDCTL_USER.split(":");
  const [rootCertificate, certChain, privateKey] = ["CACERT", "CERT", "KEY"]
    .map((name) => process.env[`ETCDCTL_${name}`])
    .map((file) => (file ? readFileSync(file) : undefined));
  return new Etcd3({
    hosts: ETCDCTL_ENDPOINTS.split(","),
    credentials: rootCertificate && { rootCertificate, certChain, privateKey },
    auth: username && { username, password: ETCDCTL_PASSWORD ?? afterColon.join(":") },
    defaultCallOptions: ({ isStream }) => (isStream ? {} : { deadline: Date.now() + CALL_TIMEOUT_MS }),
  });
}
