import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { get } from "node:https";
import { connect as connectTcp } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { suite, test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { eventually, freePort, type RunningProcess, runBin } from "../../../support/process.ts";
import {
  ctlAt,
  type MemberSpec,
  memberSpec,
  READY,
  startMember,
  TestCa,
} from "../../../support/store-tls.ts";

async function startOne(
  flags: readonly string[],
): Promise<MemberSpec & { readonly process: RunningProcess } & AsyncDisposable> {
  const place = await memberSpec("m1", "http");
  const process = await startMember(place, flags);
  await process.waitForLine(READY);
  return { ...place, process, [Symbol.asyncDispose]: async () => void (await process.stop()) };
}

function portOf({ clientUrl }: MemberSpec): number {
  return Number(new URL(clientUrl).port);
}

/** Resolves once the member has responded to a request. In TLS 1.3 a client learns of a rejection only then. */
async function probe(place: MemberSpec, options: ConnectionOptions): Promise<TLSSocket> {
  const socket = connect({ host: "127.0.0.1", port: portOf(place), ...options });
  socket.write("GET /livez HTTP/1.1\r\nHost: store\r\n\r\n");
  await new Promise((resolve, reject) => {
    socket
      .once("data", resolve)
      .on("error", reject)
      .once("close", () => reject(new Error("closed")));
  });
  return socket;
}

async function serialSeenBy(place: MemberSpec, options: ConnectionOptions): Promise<string> {
  const socket = await probe(place, options);
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

suite("a client port with TLS", () => {
  for (const transport of ["own", "grpc-js"]) {
    test(`serves etcdctl and logctl, with --grpc-transport ${transport}`, async () => {
      const ca = await TestCa.make();
      await using member = await startOne([...ca.memberFlags("m1", ""), `--grpc-transport=${transport}`]);
      const flags = ca.clientFlags("root");
      assert.equal((await ctlAt(member, flags)("put", "k", "v")).stdout, "OK\n");
      assert.equal(
        (await runBin("logctl", [`--endpoints=${member.clientUrl}`, ...flags, "get", "k"])).stdout,
        "k\nv\n",
      );
      // A client that never starts its handshake must not delay the shutdown.
      const silent = connectTcp(portOf(member), "127.0.0.1").on("error", () => undefined);
      await once(silent, "connect");
      assert.deepEqual(await member.process.stop({ timeoutMs: 8_000 }), { code: 0, signal: null });
    });
  }

  test("serves health and metrics over HTTP/1 and HTTP/2, and on a metrics port", async () => {
    const ca = await TestCa.make();
    const metricsUrl = `https://127.0.0.1:${await freePort()}`;
    await using member = await startOne([...ca.memberFlags("m1", ""), `--listen-metrics-urls=${metricsUrl}`]);
    const tls = ca.contents("root");
    for (const url of [member.clientUrl, metricsUrl]) {
      const [response] = await once(get(`${url}/health`, { ...tls, agent: false }), "response");
      assert.equal(await text(response), '{"health":"true","reason":""}');
    }
    const session = connectHttp2(member.clientUrl, tls);
    assert.match(await text(session.request({ ":path": "/metrics" })), /^etcd_server_has_leader 1$/m);
    session.close();
  });

  test("rejects invalid clients, and logs the reason", async () => {
    const [ca, foreign] = await Promise.all([TestCa.make(), TestCa.make()]);
    await ca.openssl(["req", "-new", "-key", "root.key", "-subj", "/CN=root", "-out", "old.csr"]);
    await ca.opensslCa([
      "-in",
      "old.csr",
      "-out",
      "old.pem",
      "-notext",
      "-startdate",
      "20200101000000Z",
      "-enddate",
      "20210101000000Z",
    ]);
    await using member = await startOne([
      ...ca.memberFlags("m1", ""),
      "--client-cert-allowed-cn=root",
      "--tls-min-version=TLS1.3",
    ]);
    const good = ca.contents("root");
    const cases: readonly (readonly [ConnectionOptions, string])[] = [
      [{ ca: good.ca }, "it sent no certificate"],
      [{ ...foreign.contents("root"), ca: good.ca }, "its certificate is not signed by a trusted CA"],
      [{ ...good, cert: readFileSync(join(ca.folder, "old.pem")) }, "its certificate has expired"],
      [ca.contents("agents/web1"), "its certificate has the common name"],
      [{ ...good, maxVersion: "TLSv1.2" }, "its TLS version is outside"],
    ];
    for (const [options, reason] of cases) {
      await assert.rejects(probe(member, options), reason);
      await member.process.waitForLine(reason);
    }
    await assert.rejects(fetch(`${member.clientUrl.replace("https", "http")}/health`));
    await member.process.waitForLine("it does not use TLS");
    (await probe(member, good)).destroy();
  });

  test("offers only the configured cipher suites", async () => {
    const ca = await TestCa.make();
    const suites = "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_RSA_WITH_3DES_EDE_CBC_SHA";
    await using member = await startOne([...ca.memberFlags("m1", ""), `--cipher-suites=${suites}`]);
    const old = { ...ca.contents("root"), maxVersion: "TLSv1.2" } as const;
    const [socket, newer] = await Promise.all([probe(member, old), probe(member, ca.contents("root"))]);
    assert.deepEqual(
      [socket.getCipher().name, newer.getProtocol()],
      ["ECDHE-ECDSA-CHACHA20-POLY1305", "TLSv1.3"],
    );
    for (const one of [socket, newer]) one.destroy();
    await assert.rejects(probe(member, { ...old, ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256" }));
  });

  test("reloads its certificate and CA, and keeps the old pair while the new one is incomplete", async () => {
    const [ca, next] = await Promise.all([TestCa.make(), TestCa.make()]);
    await using member = await startOne(ca.memberFlags("m1", ""));
    const [own, replacement] = [ca.pair("members/m1"), next.pair("members/m1")];
    const serialOf = (path: string) => new X509Certificate(readFileSync(path)).serialNumber;
    const [before, after] = [serialOf(own.cert), serialOf(replacement.cert)];
    const both = [readFileSync(ca.ca), readFileSync(next.ca)];
    const oldClient = { ...ca.contents("root"), ca: both };
    const newClient = { ...next.contents("root"), ca: both };

    copyFileSync(replacement.cert, own.cert);
    assert.equal(await serialSeenBy(member, oldClient), before);
    await member.process.waitForLine("the key does not match the certificate");
    copyFileSync(replacement.key, own.key);
    assert.equal(await serialSeenBy(member, oldClient), after);

    await assert.rejects(probe(member, newClient));
    copyFileSync(next.ca, ca.ca);
    assert.equal(await serialSeenBy(member, newClient), after);
    await assert.rejects(probe(member, oldClient));
  });

  test("closes the connection of a revoked certificate, and keeps the CRL when its file is deleted", async () => {
    const ca = await TestCa.make();
    const list = join(ca.folder, "revoked");
    await ca.opensslCa(["-gencrl", "-out", list]);
    await using member = await startOne([...ca.memberFlags("m1", ""), `--client-crl-file=${list}`]);
    const sessionOf = async (holder: string) => {
      const session = connectHttp2(member.clientUrl, ca.contents(holder)).on("error", () => undefined);
      await text(session.request({ ":path": "/livez" }));
      return session;
    };
    const [agent, other] = [await sessionOf("agents/web1"), await sessionOf("root")];

    await ca.opensslCa(["-revoke", "agents/web1.pem"]);
    await ca.opensslCa(["-gencrl", "-out", "next.pem"]);
    await ca.openssl(["crl", "-in", "next.pem", "-outform", "der", "-out", list]);
    await eventually(() => assert.ok(agent.destroyed));
    assert.equal(await text(other.request({ ":path": "/livez" })), "ok\n");
    other.close();

    rmSync(list);
    await assert.rejects(probe(member, ca.contents("agents/web1")));
    await member.process.waitForLine(/certificate serial [\da-f]+ is revoked/);
  });

  test("fails to start with an unusable file, and names its flag", async () => {
    const ca = await TestCa.make();
    const list = join(ca.folder, "revoked");
    writeFileSync(list, "nonsense");
    const cases = [
      [
        `--key-file=${ca.pair("root").key}`,
        /Cannot use --key-file \S+: the key does not match the certificate/,
      ],
      ["--trusted-ca-file=/nowhere/ca.pem", /Cannot use --trusted-ca-file \/nowhere\/ca.pem: ENOENT/],
      [
        `--client-crl-file=${list}`,
        /Cannot use --client-crl-file \S+: it is not a valid certificate revocation list/,
      ],
    ] as const;
    for (const [flag, message] of cases) {
      await using process = await startMember(await memberSpec("m1", "http"), [
        ...ca.memberFlags("m1", ""),
        flag,
      ]);
      assert.equal((await process.exited).code, 1);
      assert.match(process.output(), message);
    }
  });
});
