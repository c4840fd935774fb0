import assert from "node:assert/strict";
import { test } from "node:test";
import { readNamedTlsFiles } from "../../../base/net/tls-files.ts";
import { residentBytes } from "../../../ctl/maintenance/check/datascale.ts";
import { Certificates } from "../../support/certificates.ts";
import { startLogctl } from "../../support/ctl/in-background.ts";
import { STORES } from "../../support/etcd/stores.ts";
import { eventually, freePort, runBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

for (const { name, start } of STORES) {
  test(`logctl authenticates to ${name} with a certificate: as root, as an enrolled agent, and at a mirror destination`, async () => {
    const certificates = new Certificates(temporaryFolder("certificates"));
    const server = certificates.sign("server");
    const root = certificates.sign("root");
    const agent = certificates.sign("logagent-web1");
    const address = `127.0.0.1:${await freePort()}`;
    await using _secure = await start([
      `--listen-client-urls=https://${address}`,
      `--advertise-client-urls=https://${address}`,
      `--cert-file=${server.cert}`,
      `--key-file=${server.key}`,
      `--trusted-ca-file=${certificates.ca.cert}`,
      "--client-cert-auth",
    ]);
    const flags = ({ cert, key }: typeof root, prefix = "--") => [
      `${prefix}cacert=${certificates.ca.cert}`,
      `${prefix}cert=${cert}`,
      `${prefix}key=${key}`,
    ];
    const outputOf = async (who: typeof root, line: string) => {
      const { stdout, stderr } = await logctl([...line.split(" "), ...flags(who)], { endpoint: address });
      return `${stdout}${stderr}`;
    };
    // Run as a process, so that any Node warning shows up on stderr.
    const added = await runBin("logctl", [
      "user",
      "add",
      "root",
      "--no-password",
      `--endpoints=${address}`,
      ...flags(root),
    ]);
    assert.deepEqual(added, { code: 0, stdout: "User root created\n", stderr: "" });
    assert.equal(await outputOf(root, "auth enable"), "Authentication Enabled\n");
    assert.ok(
      (await outputOf(root, "defrag")).startsWith(`Finished defragmenting etcd member[${address}]. `),
    );

    assert.ok((await outputOf(root, "endpoint health")).startsWith(`${address} is healthy`));
    // Used by `check datascale`. etcdctl fetches /metrics without TLS here and fails (etcd#16699).
    const options = {
      endpoints: [address],
      tlsByDefault: true,
      tls: await readNamedTlsFiles({ ...root, ca: certificates.ca.cert }, ({ path }) => new Error(path)),
    };
    assert.ok((await residentBytes(options, { signal: AbortSignal.timeout(60_000) })) > 2 ** 20);

    const enrolled = await outputOf(root, "fleet enroll --ip=web1 --no-password -w json");
    const store = { endpoints: [`https://${address}`], tls: { ca: certificates.ca.cert } };
    assert.deepEqual(JSON.parse(enrolled.split("\n")[0] ?? ""), { ip: "web1", store });
    assert.equal(await outputOf(agent, "del /logagent/web1/status"), "0\n");
    assert.equal(
      await outputOf(agent, "del /logagent/web2/status"),
      "Error: etcdserver: permission denied\n",
    );

    await using source = await start();
    await logctl(["put", "key", "value"], { endpoint: source.endpoint });
    await using _mirror = startLogctl(["make-mirror", address, ...flags(root, "--dest-")], source.endpoint);
    await eventually(async () => assert.equal(await outputOf(root, "get key"), "key\nvalue\n"), {
      timeoutMs: 60_000,
    });
  });
}
