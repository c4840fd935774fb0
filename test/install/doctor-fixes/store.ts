import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { DoctorFixture, RUN } from "../../e2e/doctor/doctor-fixture.ts";
import { Certificates } from "../../support/certificates.ts";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/harness.ts";
import { freePort, spawnBin, temporaryFolder } from "../../support/process.ts";

export function storeFixes(): void {
  suite("the store", () => {
    test("diagnoses an unknown CA, and a missing or expired client certificate", async () => {
      const folder = temporaryFolder("tls");
      const certificates = new Certificates(folder);
      const [server, agent, old] = [
        certificates.sign("store"),
        certificates.sign("agent"),
        certificates.sign("old"),
      ];
      const { cert: ca, key: caKey } = certificates.ca;
      certificates.openssl([
        "x509",
        "-req",
        "-in",
        "old.csr",
        "-CA",
        ca,
        "-CAkey",
        caKey,
        "-days",
        "-1",
        "-out",
        old.cert,
      ]);
      const endpoint = `https://127.0.0.1:${await freePort()}`;
      const tlsFlags = [
        "--cert-file",
        server.cert,
        "--key-file",
        server.key,
        "--trusted-ca-file",
        ca,
        "--client-cert-auth",
      ];
      await using _store = await startStore(endpoint, tlsFlags);
      const fixture = new DoctorFixture(endpoint);
      const withTls = (tls: object) => {
        fixture.configure({ store: { tls } });
        return fixture.doctor();
      };
      const untrusted = (await withTls(agent)).has("store", "failed");
      assert.match(untrusted.advice ?? "", /Set store.tls.ca/, untrusted.text);
      assert.match(await fixture.sh(untrusted.commands), /issuer=CN ?= ?test authority/);
      const anonymous = (await withTls({ ca })).has("store", "failed");
      assert.match(anonymous.advice ?? "", /Set store.tls.cert/, anonymous.text);
      await fixture.sh(
        (await withTls({ ca, ...old })).has("certificates", "failed", /CN=old expired/).commands,
      );
      const mixedUp = await withTls({ ca, cert: agent.cert, key: old.key });
      mixedUp.has("config", "failed", /the key does not match the certificate/);
      mixedUp.all("skipped", "store", "login", "certificates");
      const healthy = await withTls({ ca, ...agent });
      healthy.all("ok", "store", "login", "certificates");
      healthy.has("clock", "ok", /clock of https:/);
      await fixture.sh([`echo [] > doctor-collect.json`, ...healthy.has("list", "failed").commands], {
        EDITOR: "true",
      });
    });

    test("diagnoses an offline member, a member without a leader, and a member of another cluster", async () => {
      await using store = await startLogstore();
      const other = `http://127.0.0.1:${await freePort()}`;
      await using _other = await startStore(other, ["--initial-cluster-token=other"]);
      const [alone, offline, peer, lost] = await Promise.all(
        [1, 2, 3, 4].map(async () => `http://127.0.0.1:${await freePort()}`),
      );
      const cluster = [
        "--name=a",
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=a=${peer},b=${lost}`,
      ];
      await using _alone = await startStore(`${alone}`, cluster, /./);
      const fixture = new DoctorFixture(store.endpoint);
      await fixture.put([]);
      fixture.configure({ store: { endpoints: [offline, alone, store.endpoint] } });
      const report = await fixture.doctor("--timeout", "10");
      report.has("store", "warning", /ECONNREFUSED/);
      report.has("store", "warning", new RegExp(`^${alone}`));
      report.all("ok", "login", "list");
      fixture.configure({ store: { endpoints: [store.endpoint, other] } });
      (await fixture.doctor()).has("store", "failed", /different clusters/);
    });

    test("diagnoses two hours of clock skew, and an exceeded quota", async () => {
      const endpoint = `http://127.0.0.1:${await freePort()}`;
      const late = path.join(temporaryFolder("clock"), "late.cjs");
      writeFileSync(
        late,
        "const real = Date.prototype.toUTCString; Date.prototype.toUTCString = function () { return real.call(new Date(this - 7200e3)); };",
      );
      await using _store = await startStore(endpoint, ["--quota-backend-bytes=100000"], undefined, {
        NODE_OPTIONS: `--require=${late}`,
      });
      const fixture = new DoctorFixture(endpoint);
      await assert.rejects(fixture.logctl("put", "large", "x".repeat(120_000)), /space exceeded/);
      const report = await fixture.doctor();
      report.has("clock", "failed", /(2 h|120 min) ahead of the clock of/);
      assert.match(await fixture.sh(report.has("store", "failed", /NOSPACE/).commands), /NOSPACE/);
      report.all("skipped", "login");
    });

    test("on etcd, fixes a missing login, a lost password, an invalid group config and missing key permissions", async () => {
      await using etcd = await startEtcd();
      const fixture = new DoctorFixture(etcd.endpoint);
      const root = { types: "of-root", EDITOR: "sed -i s/topik/topic/" };
      await fixture.logctl(
        "put",
        "--force",
        "/logagent/groups/all/collect_config",
        JSON.stringify([{ path: fixture.log("a.log"), topik: "a" }]),
      );
      await fixture.logctl("user", "add", "root:of-root");
      await fixture.logctl("auth", "enable");
      await fixture.sh(
        (await fixture.doctor()).has("login", "failed", /requires authentication/).commands,
        root,
      );
      const username = "logagent-web1";
      fixture.configure({ store: { username, password: "lost" } });
      const renewed = await fixture.sh(
        (await fixture.doctor()).has("login", "failed", /authentication failed for user/).commands,
        root,
      );
      const login = { username, password: /password: "?(\w+)/.exec(renewed)?.[1] };
      fixture.configure({ store: login });
      await fixture.sh(
        (await fixture.doctor()).has("list", "failed", /rejects \/logagent\/groups\/all\//).commands,
        root,
      );
      const healthy = await fixture.doctor();
      healthy.all("ok", "store", "login", "list", "identity", "sources");
      healthy.has("clock", "ok", /clock of http:/);
      fixture.configure({ store: { ...login, key: "lists-%s", statusKey: "status of %s" } });
      await fixture.sh(
        (await fixture.doctor()).has("login", "failed", /lacks permission to read lists-web1/).commands,
        root,
      );
      (await fixture.doctor()).all("ok", "login");
    });
  });
}

function startStore(endpoint: string, flags: readonly string[], readyLine = /ready to serve/, env = {}) {
  const places = [
    `--data-dir=${temporaryFolder("store")}/data`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
  ];
  const peers = flags.includes("--name=a") ? [] : ["--listen-peer-urls=http://127.0.0.1:0"];
  return spawnBin("logstore", [...places, ...peers, ...flags], {
    readyLine,
    readyTimeoutMs: RUN.timeoutMs,
    env,
  });
}
