import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { loadStoreConfig } from "../../../../conf/store/load.ts";
import { temporaryFolder } from "../../../support/process.ts";

const V3 = ["--discovery-token=t", "--discovery-endpoints=one:2379,http://two:2379"];

function discovery(argv: readonly string[], environment: Record<string, string> = {}) {
  const command = loadStoreConfig(argv, environment);
  assert.ok(command.kind === "run");
  return command.settings.discovery;
}

function v3(...more: string[]) {
  const found = discovery([...V3, ...more]);
  assert.ok(found?.kind === "v3");
  return found;
}

function fromFile(text: string) {
  const file = path.join(temporaryFolder("config"), "etcd.yaml");
  writeFileSync(file, text);
  return discovery(["--config-file", file]);
}

test("discoverySettings() rejects conflicting or incomplete flags", () => {
  const ways = [
    V3,
    ["--discovery=http://one/t"],
    ["--discovery-srv=example.test"],
    ["--initial-cluster=a=http://a:1"],
  ];
  for (const [index, one] of ways.entries()) {
    for (const other of ways.slice(index + 1))
      assert.throws(() => discovery([...one, ...other]), /multiple discovery or bootstrap flags are set/);
  }
  const cases: readonly [readonly string[], RegExp][] = [
    [["--discovery-token=t"], /both --discovery-token and --discovery-endpoints must be set/],
    [["--discovery-endpoints=one:2379"], /both --discovery-token and --discovery-endpoints must be set/],
    [["--discovery-srv-name=blue"], /requires --discovery-srv/],
    [[...V3, "--discovery-cert=c"], /both --discovery-cert and --discovery-key/],
    [[...V3, "--discovery-user=u"], /requires a password/],
    [[...V3, "--discovery-password=p"], /requires --discovery-user/],
    [[...V3, "--discovery-dial-timeout=soon"], /expected a duration/],
    [["--discovery=one/t"], /Cannot use --discovery: expected a URL/],
    [["--discovery=http://one/t", "--discovery-proxy=socks5://p:1"], /Cannot use --discovery-proxy/],
  ];
  for (const [argv, message] of cases) assert.throws(() => discovery(argv), { name: "UsageError", message });
});

test("discoverySettings() disables discovery for empty settings and etcd's defaults", () => {
  assert.equal(
    discovery(["--discovery-srv=", "--discovery-insecure-transport", "--discovery-dial-timeout=2s"]),
    undefined,
  );
  assert.equal(fromFile("discovery:\ndiscovery-proxy:\ndiscovery-srv:\ndiscovery-config:\n"), undefined);
  assert.equal(
    fromFile("initial-cluster: default=http://localhost:2380\ndiscovery-srv: example.test\n")?.kind,
    "srv",
  );
  assert.equal(discovery([], { ETCD_DISCOVERY: "https://one/t" })?.kind, "v2");
});

test("discoverySettings() enables TLS for endpoints without a scheme, as etcd does", () => {
  assert.deepEqual(v3().endpoints, ["one:2379", "http://two:2379"]);
  for (const flag of ["cacert=ca.pem", "insecure-transport=false", "insecure-skip-tls-verify"])
    assert.deepEqual(v3(`--discovery-${flag}`).endpoints, ["https://one:2379", "http://two:2379"]);
});

test("discoverySettings() reads credentials in both forms, and respects the servers' minimum keepalive interval", () => {
  assert.deepEqual(v3("--discovery-user=u:p:q").login, { user: "u", password: "p:q" });
  assert.deepEqual(v3("--discovery-user=u:v", "--discovery-password=p").login, {
    user: "u:v",
    password: "p",
  });
  assert.deepEqual(v3("--discovery-keepalive-timeout=0").keepAlive, { timeMs: 10_000, timeoutMs: 6_000 });
  assert.equal(v3("--discovery-keepalive-time=1m").keepAlive.timeMs, 60_000);
});

test("loadStoreConfig() reads the section discovery-config of etcd's config file", () => {
  const section = [
    "discovery-config:",
    "  token: t",
    "  client:",
    "    endpoints: [one:2379, http://two:2379]",
    "    dial-timeout: 3000000000",
    "    secure: { cacert: ca.pem, cert: '' }",
    "    auth: { username: u, password: p }",
  ].join("\n");
  assert.deepEqual(
    fromFile(section),
    v3("--discovery-dial-timeout=3s", "--discovery-cacert=ca.pem", "--discovery-user=u:p"),
  );
  assert.throws(() => fromFile(`${section}\n  tokn: t`), /unknown key "tokn" in "discovery-config"/);
});
