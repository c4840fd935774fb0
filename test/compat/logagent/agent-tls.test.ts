import assert from "node:assert/strict";
import { appendFile, copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { before, suite, test } from "node:test";
import { Certificates, type KeyPair } from "../../support/certificates.ts";
import { etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { eventually, freePort, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";

const KEY = "/logagent/tls/collect_config";

suite("logagent and logctl, with an etcd that requires client certificates", () => {
  const folder = temporaryFolder("agent-tls");
  const config = path.join(folder, "agent.yaml");
  const log = path.join(folder, "a.log");
  const cert = path.join(folder, "used.pem");
  const key = path.join(folder, "used.key");
  let certificates: Certificates;
  let client: KeyPair;

  const use = async (pair: KeyPair) => {
    await copyFile(pair.cert, cert);
    await copyFile(pair.key, key);
  };
  const shipped = () => readFile(path.join(folder, "out", "t.log"), "utf8").catch(() => "");

  before(async () => {
    await mkdir(path.join(folder, "tls"));
    certificates = new Certificates(path.join(folder, "tls"));
    client = certificates.sign("client");
  });

  test("an agent runs its last good config while its TLS key is wrong, and picks up the corrected key", async () => {
    const server = certificates.sign("server");
    const port = await freePort();
    const endpoint = `https://127.0.0.1:${port}`;
    await using _etcd = await startEtcd({
      args: [
        `--listen-client-urls=${endpoint}`,
        `--advertise-client-urls=${endpoint}`,
        `--cert-file=${server.cert}`,
        `--key-file=${server.key}`,
        `--trusted-ca-file=${certificates.ca.cert}`,
        "--client-cert-auth",
      ],
    });
    const env = {
      ETCDCTL_ENDPOINTS: endpoint,
      ETCDCTL_CACERT: certificates.ca.cert,
      ETCDCTL_CERT: client.cert,
      ETCDCTL_KEY: client.key,
    };
    const put = async (topic: string) => {
      const { code, stderr } = await etcdctl(["put", KEY, JSON.stringify([{ path: log, topic }])], { env });
      assert.equal(code, 0, stderr);
    };
    await put("t");
    await writeFile(
      config,
      [
        "ip: tls",
        `store: { endpoints: ["${endpoint}"], tls: { ca: ${certificates.ca.cert}, cert: ${cert}, key: ${key} } }`,
        `sink: { type: file, path: ${path.join(folder, "out")} }`,
        `dataDir: ${path.join(folder, "data")}`,
        `allow: ["${folder}/**"]`,
        "http: off",
      ].join("\n"),
    );
    await use(client);
    await writeFile(log, "1\n");
    {
      await using _agent = await spawnBin("logagent", ["run", "--config", config], {
        readyLine: "agent started",
      });
      await eventually(async () => assert.equal(await shipped(), "1\n"));
    }

    await use({ cert: client.cert, key: server.key });
    const checked = await runBin("logagent", ["check", "--config", config]);
    assert.equal(checked.code, 1);
    assert.match(checked.stderr, /field "store\.tls\.key" is ".*used\.key": the key does not match/);

    await using agent = await spawnBin("logagent", ["run", "--config", config], {
      readyLine: "agent started",
    });
    await appendFile(log, "2\n");
    await eventually(async () => assert.equal(await shipped(), "1\n2\n"));
    await agent.waitForLine(/Cannot read store\.tls\.key .*the key does not match/);

    await use(client);
    await put("repaired");
    await agent.waitForLine(/"origin":"store".*config applied/);
    await appendFile(log, "3\n");
    await eventually(async () => {
      assert.equal(await readFile(path.join(folder, "out", "repaired.log"), "utf8").catch(() => ""), "3\n");
    });

    const flags = ["--endpoints", endpoint, "--cacert", certificates.ca.cert, "--cert", client.cert];
    const wrong = await runBin("logctl", ["get", KEY, ...flags, "--key", server.key]);
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /^Error: cannot read --key .*server\.key: the key does not match/);
    const right = await runBin("logctl", ["get", KEY, "--print-value-only", ...flags, "--key", client.key]);
    assert.equal(right.code, 0, right.stderr);
    // Node warns if an IP address is used for SNI.
    assert.doesNotMatch(agent.output(), /DeprecationWarning/);
  });
});
