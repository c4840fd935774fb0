import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { copyFileSync, promises as files } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { listenOn } from "../../../../base/net/listen.ts";
import type { TlsSettings } from "../../../../base/net/tls-settings.ts";
import { openTlsProvider, type TlsProvider } from "../../../../store/tls/provider.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";
import { eventually } from "../../../support/process.ts";
import { TestCa } from "../../../support/store-tls.ts";

const HOST = "127.0.0.1";
const named = (path: string) => ({ path, flag: "flag" });

/** `advance` moves this side's clock. */
async function sideOf(ca: TestCa, holder: string, more: Partial<TlsSettings> = {}) {
  const { cert, key } = ca.pair(holder);
  const own = { cert: named(cert), key: named(key) };
  const settings: TlsSettings = {
    own,
    dialing: own,
    ca: named(ca.ca),
    crl: undefined,
    requiresCertificate: true,
    allowedNames: [],
    allowedHosts: [],
    checksAddress: false,
    namesUser: false,
    selfSigned: undefined,
    minVersion: "TLSv1.2",
    maxVersion: "TLSv1.3",
    ciphers: undefined,
    ...more,
  };
  const { log: logger, lines: logs } = recordedLog();
  let nowMs = 0;
  const side = await openTlsProvider(settings, {
    clock: { ...systemClock, monotonicMs: () => nowMs },
    logger,
  });
  const advance = (ms: number) => {
    nowMs += ms;
  };
  return { ...side, logs, advance };
}

/** A port that greets each connection that it accepts. `dial` resolves after the greeting. */
async function serve(side: TlsProvider) {
  const acceptor = side.acceptor([]);
  const sockets: Socket[] = [];
  const server = createServer((socket) => acceptor.accept(socket, (secure) => secure.resume().write("hi")));
  const port = await listenOn(server, { host: HOST, port: 0 });
  return {
    async dial({ dialer }: TlsProvider): Promise<Socket> {
      const plain = connect(port, HOST);
      sockets.push(plain);
      await once(plain, "connect");
      const socket = await dialer.secure(plain, HOST, new AbortController());
      await new Promise((resolve, reject) => {
        socket.once("data", resolve).once("close", () => reject(new Error("refused")));
      });
      return socket;
    },
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy();
      acceptor.close();
      server.close();
    },
  };
}

/** Revokes these certificates and rewrites the CRL. */
async function revoke(ca: TestCa, holders: readonly string[]) {
  for (const holder of holders) await ca.opensslCa(["-revoke", `${holder}.pem`]);
  await ca.opensslCa(["-gencrl", "-out", "list.pem"]);
  return { crl: named(join(ca.folder, "list.pem")) };
}

test("TlsDialer.secure() ends its connection when the other member's certificate is revoked", async () => {
  const ca = await TestCa.make();
  const dialing = await sideOf(ca, "members/m1", await revoke(ca, []));
  using second = await serve(await sideOf(ca, "members/m2"));
  using third = await serve(await sideOf(ca, "members/m3"));
  const [revokedSocket, good] = [await second.dial(dialing), await third.dial(dialing)];
  await revoke(ca, ["members/m2"]);
  await eventually(() => assert.ok(revokedSocket.destroyed));
  assert.equal(good.destroyed, false);
});

test("revoking a certificate with the root's serial number does not lock out others", async () => {
  const ca = await TestCa.make();
  const { serialNumber } = new X509Certificate(ca.contents("members/m3").cert);
  const signAgain = `x509 -in ca.pem -signkey ca.key -set_serial 0x${serialNumber} -out same.pem`;
  await ca.openssl(signAgain.split(" "));
  copyFileSync(join(ca.folder, "same.pem"), ca.ca);
  using port = await serve(await sideOf(ca, "members/m1", await revoke(ca, ["members/m3"])));
  await port.dial(await sideOf(ca, "members/m2"));
  await assert.rejects(port.dial(await sideOf(ca, "members/m3")), /refused/);
});

test("TlsAcceptor.accept() logs the address of a client whose certificate is not trusted", async () => {
  const [ca, foreign] = await Promise.all([TestCa.make(), TestCa.make()]);
  const serving = await sideOf(ca, "members/m1");
  using port = await serve(serving);
  await assert.rejects(port.dial(await sideOf(foreign, "root", { ca: named(ca.ca) })));
  await eventually(() => assert.equal(serving.logs.length, 1));
  assert.partialDeepStrictEqual(serving.logs[0], {
    remote: HOST,
    reason: "its certificate is not signed by a trusted CA",
  });
});

test("a changed file is read again if the first read failed with EMFILE", async (t) => {
  const ca = await TestCa.make();
  const dialing = await sideOf(ca, "members/m2");
  const serving = await sideOf(ca, "members/m1", await revoke(ca, []));
  using port = await serve(serving);
  await revoke(ca, ["members/m2"]);
  const failing = t.mock.method(files, "readFile", () =>
    Promise.reject(Object.assign(new Error("too many open files"), { code: "EMFILE" })),
  );
  syncBuiltinESMExports();
  await port.dial(dialing).finally(() => {
    failing.mock.restore();
    syncBuiltinESMExports();
  });
  assert.match(String(serving.logs[0]?.reason), /too many open files/);
  serving.advance(60_000);
  await assert.rejects(port.dial(dialing), /refused/);
});
