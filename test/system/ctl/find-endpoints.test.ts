import assert from "node:assert/strict";
import dns from "node:dns";
import { after, before, suite, test } from "node:test";
import { Certificates } from "../../support/certificates.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { type DnsServer, startDnsServer } from "../../support/fakes/dns-server.ts";
import { freePort, runBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

suite("logctl --discovery-srv", () => {
  let names: DnsServer;
  let store: AsyncDisposable;
  let [plain, secure, offline, cacert] = ["", "", "", ""];

  before(async () => {
    const [plainPort, securePort] = [await freePort(), await freePort()];
    [plain, secure] = [`http://127.0.0.1:${plainPort}`, `https://127.0.0.1:${securePort}`];
    offline = `127.0.0.1:${await freePort()}`;
    const folder = temporaryFolder("discovery");
    const certificates = new Certificates(folder);
    const { cert, key } = certificates.sign("server");
    cacert = `--cacert=${certificates.ca.cert}`;
    const args = [`--listen-client-urls=${plain},${secure}`, `--cert-file=${cert}`, `--key-file=${key}`];
    store = await startLogstore({ folder, port: plainPort, args });
    names = await startDnsServer({
      "_etcd-client-ssl._tcp.example.test": [{ host: "127.0.0.1", port: securePort }],
      "_etcd-client._tcp.example.test": [{ host: "127.0.0.1", port: plainPort }],
      "_etcd-client-blue._tcp.example.test": [{ host: "127.0.0.1", port: plainPort }],
    });
    dns.setServers([names.address]);
  });
  after(() => Promise.all([store[Symbol.asyncDispose](), names.close()]));

  /** Runs `endpoint health`, and returns the healthy endpoints. */
  async function healthy(flags: readonly string[], endpoint = offline) {
    const { code, stdout, stderr } = await logctl(["endpoint", "health", "--command-timeout=60s", ...flags], {
      endpoint,
    });
    return { code, endpoints: stdout.toString().match(/^\S+/gm) ?? [], stderr };
  }

  test("SRV records override --endpoints, even for `endpoint` (etcd issue 17886)", async () => {
    assert.deepEqual(await healthy(["-d", "example.test", cacert]), {
      code: 0,
      endpoints: [secure, plain],
      stderr: "",
    });
  });

  test("reads the domain and the service name from the environment", async () => {
    const env = { ...names.env, ETCDCTL_DISCOVERY_SRV: "example.test", ETCDCTL_DISCOVERY_SRV_NAME: "blue" };
    const result = await runBin("logctl", ["put", "a", "1", `--endpoints=${offline}`], { env });
    assert.deepEqual(result, { code: 0, stdout: "OK\n", stderr: "" });
  });

  test("--insecure-discovery=false uses only TLS records, and falls back to --endpoints", async () => {
    const flags = ["--discovery-srv=example.test", "--insecure-discovery=false", cacert];
    const stderr = `ignoring discovered insecure endpoint "${plain}"\n`;
    assert.deepEqual(await healthy(flags), { code: 0, endpoints: [secure], stderr });
    const named = secure.replace("https://", "");
    assert.deepEqual(await healthy([...flags, "--discovery-srv-name=blue"], named), {
      code: 0,
      endpoints: [named],
      stderr,
    });
  });

  test("a domain without records fails with the names that were queried", async () => {
    const { code, stderr } = await healthy(["-d", "other.test"], plain);
    assert.equal(code, 1);
    assert.match(
      stderr,
      /^Error: dns lookup errors: .*_etcd-client-ssl\._tcp\.other\.test and .*_etcd-client\._tcp\.other\.test\n$/,
    );
  });
});
