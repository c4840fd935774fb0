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
      const practice = new DoctorFixture(endpoint);
      const withTls = (tls: object) => {
        practice.configure({ store: { tls } });
        return practice.doctor();
      };
      const untrusted = (await withTls(agent)).has("store", "failed");
      assert.match(untrusted.advice ?? "", /Set store.tls.ca/, untrusted.text);
      assert.match(await practice.sh(untrusted.commands), /issuer=CN ?= ?test authority/);
      const anonymous = (await withTls({ ca })).has("store", "failed");
      assert.match(anonymous.advice ?? "", /Set store.tls.cert/, anonymous.text);
      await practice.sh(
        (await withTls({ ca, ...old })).has("certificates", "failed", /CN=old expired/).commands,
      );
      const mixedUp = await withTls({ ca, cert: agent.cert, key: old.key });
      mixedUp.has("config", "failed", /not the key of the certificate/);
      mixedUp.all("skipped", "store", "login", "certificates");
      const healthy = await withTls({ ca, ...agent });
      healthy.all("ok", "store", "login", "certificates");
      healthy.has("clock", "ok", /clock of https:/);
      await practice.sh([`echo [] > doctor-list.json`, ...healthy.has("list", "failed").commands], {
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
      const practice = new DoctorFixture(store.endpoint);
      await practice.put([]);
      practice.configure({ store: { endpoints: [offline, alone, store.endpoint] } });
      const report = await practice.doctor("--timeout", "10");
      report.has("store", "warning", /ECONNREFUSED/);
      report.has("store", "warning", new RegExp(`^${alone}`));
      report.all("ok", "login", "list");
      practice.configure({ store: { endpoints: [store.endpoint, other] } });
      (await practice.doctor()).has("store", "failed", /different stores/);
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
      const practice = new DoctorFixture(endpoint);
      await assert.rejects(practice.logctl("put", "large", "x".repeat(120_000)), /space exceeded/);
      const report = await practice.doctor();
      report.has("clock", "failed", /(2 h|120 min) ahead of the clock of/);
      assert.match(await practice.sh(report.has("store", "failed", /NOSPACE/).commands), /NOSPACE/);
      report.all("skipped", "login");
    });

    test("on etcd, fixes a missing login, a lost password, an invalid group config and missing key permissions", async () => {
      await using etcd = await startEtcd();
      const practice = new DoctorFixture(etcd.endpoint);
      const root = { types: "of-root", EDITOR: "sed -i s/topik/topic/" };
      await practice.logctl(
        "put",
        "--force",
        "/logagent/groups/all/collect_config",
        JSON.stringify([{ path: practice.log("a.log"), topik: "a" }]),
      );
      await practice.logctl("user", "add", "root:of-root");
      await practice.logctl("auth", "enable");
      await practice.sh((await practice.doctor()).has("login", "failed", /wants a login/).commands, root);
      const username = "logagent-web1";
      practice.configure({ store: { username, password: "lost" } });
      const renewed = await practice.sh(
        (await practice.doctor()).has("login", "failed", /refuses user/).commands,
        root,
      );
      const login = { username, password: /password: "?(\w+)/.exec(renewed)?.[1] };
      practice.configure({ store: login });
      await practice.sh(
        (await practice.doctor()).has("list", "failed", /refuses \/logagent\/groups\/all\//).commands,
        root,
      );
      const healthy = await practice.doctor();
      healthy.all("ok", "store", "login", "list", "identity", "sources");
      healthy.has("clock", "ok", /clock of http:/);
      practice.configure({ store: { ...login, key: "lists-%s", statusKey: "status of %s" } });
      await practice.sh(
        (await practice.doctor()).has("login", "failed", /may not read lists-web1/).commands,
        root,
      );
      (await practice.doctor()).all("ok", "login");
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
