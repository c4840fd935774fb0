import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { AGENT_IP, CONFIG_KEY, openClient, startLogstore } from "../../support/harness.ts";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";

const PRINT_MODULES = path.resolve(import.meta.dirname, "../../support/ctl/print-modules.js");
const LONG_WAIT = { timeoutMs: 60_000 };
const soon = () => ({ signal: AbortSignal.timeout(LONG_WAIT.timeoutMs) });

/** Writes a config and the files next to it, and returns the config's path. */
function configWith(config: object, files: Readonly<Record<string, string>> = {}): string {
  const folder = temporaryFolder("logins");
  for (const [name, text] of Object.entries({ ...files, "agent.yaml": JSON.stringify(config) }))
    writeFileSync(path.join(folder, name), text);
  return path.join(folder, "agent.yaml");
}

test("logagent check names a secret file that is unusable", async () => {
  const plain = { mechanism: "plain", username: "ann", passwordFile: "secret" };
  const kerberos = { mechanism: "gssapi", principal: "ann", keytab: "secret" };
  const cases = [
    [{ sink: { sasl: plain } }, {}, /sink.sasl.passwordFile .*no such file/],
    [{ sinks: { dr: { sasl: plain } } }, { secret: "\n" }, /sinks.dr.sasl.passwordFile .*empty/],
    [{ sink: { sasl: kerberos } }, { secret: "hunter2" }, /sink.sasl.keytab .*not a keytab/],
    [{ store: { username: "ann", passwordFile: "secret" } }, {}, /store.passwordFile .*no such file/],
  ] as const;
  for (const [config, files, expected] of cases) {
    const { code, stderr } = await runBin("logagent", ["check", "--config", configWith(config, files)]);
    assert.notEqual(code, 0);
    assert.match(stderr, expected);
  }
});

test("an agent waits for store.passwordFile, and follows its rotation", async () => {
  await using store = await startLogstore();
  const passwordFile = path.join(temporaryFolder("logins"), "password");
  const rotate = (password: string) => {
    writeFileSync(`${passwordFile}.new`, `${password}\n`);
    renameSync(`${passwordFile}.new`, passwordFile);
  };
  await using anonymous = openClient(store.endpoint);
  await anonymous.auth.roleAdd("root", soon());
  for (const user of ["root", "ann"]) {
    await anonymous.auth.userAdd(user, { ...soon(), password: "first" });
    await anonymous.auth.userGrantRole({ user, role: "root" }, soon());
  }
  await anonymous.auth.enable(soon());
  await using root = StoreClient.create({
    endpoints: [store.endpoint],
    credentials: { user: "root", password: "first" },
  });
  const logs = temporaryFolder("logs");
  const config = configWith({
    ip: AGENT_IP,
    http: "off",
    dataDir: "data",
    allow: [`${logs}/**`],
    store: { endpoints: [store.endpoint], username: "ann", passwordFile },
    sink: { type: "file", path: "out" },
  });
  await using agent = await spawnBin("logagent", ["run", "--config", config]);
  await agent.waitForLine(/Cannot read store.passwordFile/, LONG_WAIT);

  const status = async () =>
    String((await root.get(CONFIG_KEY.replace("collect_config", "status"), soon())).kv?.value);
  rotate("first");
  await eventually(async () => assert.match(await status(), /knownFields/), LONG_WAIT);
  rotate("second");
  await root.auth.userChangePassword("ann", { ...soon(), password: "second" });
  // A running watch keeps its old token, but the status is written with a new one.
  await root.put(CONFIG_KEY, JSON.stringify([{ path: `${logs}/rotated.log`, topic: "t" }]), soon());
  await eventually(async () => assert.equal(JSON.parse(await status()).totals.tasks, 1), LONG_WAIT);
});

test("an agent with a password and gzip loads no other login or codec", async () => {
  await using cluster = await FakeCluster.start();
  cluster.createTopic("t");
  cluster.password = "secret";
  const log = path.join(temporaryFolder("logins"), "a.log");
  writeFileSync(log, `${"compressible ".repeat(50)}\n`);
  const sink = {
    brokers: cluster.brokers,
    sasl: { mechanism: "plain", username: "ann", passwordFile: "password" },
  };
  const options = {
    ip: "a",
    http: "off",
    dataDir: "data",
    allow: [log],
    sink,
    collect: [{ path: log, topic: "t" }],
  };
  await using agent = await spawnBin(
    "logagent",
    ["run", "--config", configWith(options, { password: "\ufeffsecret\r\n" })],
    {
      env: { NODE_OPTIONS: `--import ${PRINT_MODULES}` },
      fromSource: true,
    },
  );
  await eventually(() => assert.equal(cluster.log("t").lines.length, 1), LONG_WAIT);
  const modules = agent.output().match(/^module .*$/gm) ?? [];
  assert.ok(modules.some((line) => line.endsWith("/connection/sasl.ts")));
  assert.deepEqual(
    modules.filter((line) => /aws|smithy|msk-iam|kerberos|gssapi|lz4|snappy/.test(line)),
    [],
  );
});
