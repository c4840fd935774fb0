import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { createServer } from "node:tls";
import { Certificates, type KeyPair } from "../../support/certificates.ts";
import { type EtcdServer, etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { eventually, freePort, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";

/** Exits a program that loads CA certificates from Node. */
const TRIPWIRE = `require("node:tls").getCACertificates = () => process.exit(99);`;

suite("the CAs that are trusted when no CA file is configured", () => {
  let ca: string;
  let server: KeyPair;
  let etcd: EtcdServer;
  let https: string;
  let http: string;

  before(async () => {
    // Child processes would inherit it on a machine that sets it.
    delete process.env.GRPC_DEFAULT_SSL_ROOTS_FILE_PATH;
    const certificates = new Certificates(temporaryFolder("authorities"));
    ca = certificates.ca.cert;
    server = certificates.sign("server");
    https = `https://127.0.0.1:${await freePort()}`;
    http = `http://127.0.0.1:${await freePort()}`;
    const urls = [`--listen-client-urls=${https},${http}`, `--advertise-client-urls=${https}`];
    etcd = await startEtcd({ args: [...urls, `--cert-file=${server.cert}`, `--key-file=${server.key}`] });
  });
  after(() => etcd.stop());

  /** Returns the config file of an agent that has one line to ship. */
  async function agentConfig(endpoint: string, sink: object = { type: "stdout" }): Promise<string> {
    const folder = temporaryFolder("agent");
    const [file, log] = [path.join(folder, "agent.yaml"), path.join(folder, "a.log")];
    const places = { dataDir: path.join(folder, "data"), allow: [log], http: "off" };
    const store = { endpoints: [endpoint] };
    writeFileSync(file, JSON.stringify({ ip: "a", store, sink, shutdown: { drainMs: 0 }, ...places }));
    writeFileSync(log, "1\n");
    const list = JSON.stringify([{ path: log, topic: "t" }]);
    assert.equal((await etcdctl(["put", "/logagent/a/collect_config", list], { endpoint: http })).code, 0);
    return file;
  }

  const runAgent = (config: string, env: Record<string, string>) =>
    spawnBin("logagent", ["run", "--config", config], { env, readyLine: "config applied" });

  for (const variable of ["SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS", "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH"]) {
    test(`logctl and the agent trust a CA from ${variable}`, async () => {
      const env = { [variable]: ca };
      const { code, stderr } = await runBin("logctl", ["get", "a", "--endpoints", https], { env });
      assert.equal(code, 0, stderr);
      await using _agent = await runAgent(await agentConfig(https), env);
    });
  }

  test("logctl rejects a store with an unknown CA", async () => {
    const { code, stderr } = await runBin("logctl", ["get", "a", "--endpoints", https]);
    assert.equal(code, 1);
    assert.match(stderr, /unable to get local issuer certificate/);
  });

  for (const type of ["kafka", "kafkajs"]) {
    test(`the agent sends requests to a broker that the system trusts (${type})`, async () => {
      let requests = 0;
      const pair = { cert: readFileSync(server.cert), key: readFileSync(server.key) };
      await using broker = createServer(pair, (socket) => {
        socket.on("error", () => socket.destroy());
        socket.once("data", () => {
          requests += 1;
          socket.destroy();
        });
      });
      await once(broker.listen(0, "127.0.0.1"), "listening");
      const brokers = [`127.0.0.1:${(broker.address() as AddressInfo).port}`];
      const config = await agentConfig(http, { type, brokers, tls: { enabled: true } });
      await using _agent = await runAgent(config, { SSL_CERT_FILE: ca });
      await eventually(() => assert.ok(requests > 0));
    });
  }

  test("no program loads them for plain http", async () => {
    const tripwire = path.join(temporaryFolder("tripwire"), "tripwire.cjs");
    writeFileSync(tripwire, TRIPWIRE);
    const env = { NODE_OPTIONS: `--require "${tripwire}"` };
    assert.equal((await runBin("logctl", ["get", "a", "--endpoints", https], { env })).code, 99);
    assert.equal((await runBin("logctl", ["get", "a", "--endpoints", http], { env })).code, 0);
    const config = await agentConfig(http);
    assert.equal((await runBin("logagent", ["check", "--config", config], { env })).code, 0);
    await using _agent = await runAgent(config, env);
  });
});
