import assert from "node:assert/strict";
import { test } from "node:test";
import { loadProxyConfig, type ProxyKind } from "../../../conf/store/proxy-command-line.ts";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import { run, runBin } from "../../support/process.ts";

const load = (kind: ProxyKind, line: string, environment = {}) =>
  loadProxyConfig(kind, ["start", ...line.split(" ")], environment);

for (const kind of ["gateway", "grpc-proxy"] as const) {
  test(`${kind} start has the same flags and defaults as etcd`, async () => {
    const { stdout } = await run(await etcdProgram("etcd"), [kind, "start", "--help"]);
    const zeros: Readonly<Record<string, string>> = {
      "": "false",
      string: "",
      strings: "",
      duration: "0s",
      int: "0",
    };
    const theirs = [...stdout.matchAll(/^ {6}--(\S+) ?(\S*) +.*?(?:\(default (\S+)\))?$/gm)].map(
      ([, name, type = "", value]) => `${name} ${value?.replace(/^["[]|["\]]$/g, "") ?? zeros[type]}`,
    );
    const help = load(kind, "--help");
    assert.ok(help.kind === "help");
    const ours = [...help.text.matchAll(/^ {2}--(\S+) '(.*)'$/gm)].map(
      ([, name, value]) => `${name} ${value}`,
    );
    assert.deepEqual(ours.sort(), theirs.sort());
  });
}

test("loadProxyConfig() rejects invalid settings with a reason", () => {
  const refusals: readonly (readonly [string, RegExp])[] = [
    ["--experimental-leasing-prefix=/l", /does not cache keys/],
    ["--resolver-prefix=/p", /requires a --resolver-ttl/],
    ["--resolver-ttl=5", /requires --resolver-prefix/],
    ["--resolver-prefix=/p --resolver-ttl=5 --advertise-client-url=", /--advertise-client-url/],
    ["--listen-addr=23790", /expected host and port/],
    ["--metrics-addr=127.0.0.1:1", /expected a URL/],
    ["--metrics-addr=https://127.0.0.1:1", /requires --cert-file/],
    ["--trusted-ca-file=ca", /requires --cert-file/],
    ["--auto-tls --client-crl-file=crl", /requires --trusted-ca-file/],
    ["--auto-tls --self-signed-cert-validity=0", /1 or more/],
    ["--cert=c", /--cert requires --key/],
    ["--listen-cipher-suites=NONE", /--listen-cipher-suites: "NONE" is unknown/],
    ["--tls-min-version=TLS1.3 --tls-max-version=TLS1.2", /greater than max/],
    ["--dial-keepalive-time=5", /expected a duration/],
    ["--endpoints=", /expected the address of a member/],
    ["--namspace=a", /Unknown flag --namspace.*namespace/],
  ];
  for (const [line, reason] of refusals) assert.throws(() => load("grpc-proxy", line), reason, line);
});

test("loadProxyConfig() warns about flags and variables that have no effect", () => {
  const command = load("grpc-proxy", "--enable-pprof --insecure-discovery --tls-min-version TLS1.3", {
    ETCD_ENDPOINTS: "elsewhere:1",
    ETCD_NAME: "m1",
  });
  assert.ok(command.kind === "run");
  assert.deepEqual(command.settings.endpoints, ["127.0.0.1:2379"]);
  assert.deepEqual(
    command.warnings.map(({ names }) => names),
    [["--insecure-discovery", "--enable-pprof", "--tls-min-version"], ["ETCD_ENDPOINTS"]],
  );
});

test("logstore exits with 2 on an invalid proxy command line", async () => {
  const { code, stderr } = await runBin("logstore", ["grpc-proxy", "stop"]);
  assert.equal(code, 2);
  assert.match(stderr, /^logstore: .*expected logstore grpc-proxy start\n$/);
});
