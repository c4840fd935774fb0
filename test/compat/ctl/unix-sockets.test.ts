import assert from "node:assert/strict";
import { symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { readNamedTlsFiles } from "../../../base/net/tls-files.ts";
import { residentBytes } from "../../../ctl/maintenance/check/datascale.ts";
import { Certificates } from "../../support/certificates.ts";
import { type EtcdServer, etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { eventually, spawnBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

suite("logctl and the agent connect to etcd over Unix sockets", () => {
  const folder = temporaryFolder("socket");
  const plain = path.join(folder, "plain:0");
  /** The file name must match the certificate, which is for `localhost`. */
  const secure = path.join(folder, "localhost:0");
  let cacert: string;
  let etcd: EtcdServer;

  before(async () => {
    const certificates = new Certificates(folder);
    const { cert, key } = certificates.sign("server");
    cacert = certificates.ca.cert;
    etcd = await startEtcd({
      args: [
        `--listen-client-urls=unix://${plain},unixs://${secure}`,
        `--cert-file=${cert}`,
        `--key-file=${key}`,
      ],
    });
  });
  after(() => etcd.stop());

  test("with every endpoint syntax that etcdctl accepts", async () => {
    for (const [endpoint, ...flags] of [
      [`unix://${plain}`],
      [`unix:${plain}`],
      [`unix://${path.relative(".", plain)}`],
      [`unixs://${secure}`, `--cacert=${cacert}`],
      [`unixs:${path.relative(".", secure)}`, `--cacert=${cacert}`],
      // Any TLS flag enables TLS.
      [`unix://${secure}`, `--cacert=${cacert}`],
      [`unix://${secure}`, "--insecure-skip-tls-verify"],
    ]) {
      const args = ["endpoint", "hashkv", `--endpoints=${endpoint}`, "--command-timeout=60s", ...flags];
      const [expected, actual] = await Promise.all([etcdctl(args), logctl(args)]);
      assert.deepEqual(
        [expected.code, actual.code, actual.stdout.toString()],
        [0, 0, expected.stdout],
        actual.stderr,
      );
    }
  });

  test("the certificate must match the socket's file name", async () => {
    const other = path.join(folder, "other.sock");
    symlinkSync(secure, other);
    const args = ["get", "a", `--endpoints=unixs://${other}`, `--cacert=${cacert}`, "--command-timeout=1s"];
    await eventually(
      async () => assert.match((await logctl(args)).stderr, /other\.sock.* is not in the cert's altnames/),
      { timeoutMs: 60_000 },
    );
  });

  test("check datascale reads the member's memory usage over the socket", async () => {
    const tls = await readNamedTlsFiles({ ca: cacert }, (problem) => new Error(problem.path));
    for (const endpoint of [`unix://${plain}`, `unixs://${secure}`]) {
      const bytes = await residentBytes(
        { endpoints: [endpoint], tls },
        { signal: AbortSignal.timeout(60_000) },
      );
      assert.ok(bytes > 2 ** 20);
    }
  });

  test("an agent works with the config that fleet enroll prints for a socket", async () => {
    const flags = [`--endpoints=unix://${path.relative(".", secure)}`, `--cacert=${cacert}`];
    const { stdout } = await logctl(["fleet", "enroll", "--ip=a", ...flags]);
    assert.ok(stdout.includes(`- unixs://${secure}\n`), stdout.toString());
    const config = path.join(folder, "agent.yaml");
    writeFileSync(config, `${stdout}sink: {type: file, path: out}\ndataDir: data\nhttp: off\n`);
    await using _agent = await spawnBin("logagent", ["run", "--config", config]);
    await eventually(
      async () => assert.notEqual((await logctl(["get", "/logagent/a/status", ...flags])).stdout.length, 0),
      { timeoutMs: 60_000 },
    );
  });
});
