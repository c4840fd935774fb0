import assert from "node:assert/strict";
import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { Certificates, type KeyPair } from "../../support/certificates.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { asLines, numbered, SLOW, SyslogFixture } from "../../unit/logagent/inputs/syslog/syslog-fixture.ts";

const certificates = new Certificates(temporaryFolder("syslog-tls"));
const [first, second] = [certificates.sign("first"), certificates.sign("second")];

async function dial(fixture: SyslogFixture, own?: KeyPair, more: ConnectionOptions = {}): Promise<TLSSocket> {
  const pair = own && { cert: readFileSync(own.cert), key: readFileSync(own.key) };
  const socket = connect({
    socket: await fixture.connect(),
    host: "127.0.0.1",
    ca: readFileSync(certificates.ca.cert),
    ...pair,
    ...more,
  });
  await once(socket, "secureConnect");
  return socket.on("error", () => undefined).resume();
}

test("a TLS port loads renewed files without dropping connections, and keeps the old ones while the new ones mismatch", async () => {
  const folder = temporaryFolder("syslog-tls");
  const tls = { cert: `${folder}/cert.pem`, key: `${folder}/key.pem` };
  await using fixture = await SyslogFixture.open({ tls });
  await fixture.apply(fixture.entry("tls"));
  await fixture.problem(/Cannot use syslog.tls.cert .*ENOENT/);
  copyFileSync(first.cert, tls.cert);
  copyFileSync(first.key, tls.key);
  await fixture.problem(/^$/);
  const old = await dial(fixture);
  copyFileSync(second.cert, tls.cert);
  await fixture.problem(/the key does not match the certificate.*earlier files stay in use/);
  assert.equal((await dial(fixture)).getPeerCertificate().subject.CN, "first");
  copyFileSync(second.key, tls.key);
  await fixture.problem(/^$/);
  assert.equal((await dial(fixture)).getPeerCertificate().subject.CN, "second");
  old.write("5 <13>a");
  await fixture.arrived(["<13>a"]);
});

test("with syslog.tls.ca, only senders with a certificate from that CA are accepted", async () => {
  await using fixture = await SyslogFixture.open({ tls: { ...first, ca: certificates.ca.cert } });
  await fixture.apply(fixture.entry("tls"));
  const untrusted = new Certificates(temporaryFolder("syslog-tls")).ca;
  (await fixture.connect()).end();
  (await fixture.connect()).end("<13>plain text\n");
  for (const own of [undefined, untrusted, second])
    (await dial(fixture, own)).write(`<13>${own === second}\n`);
  const refusals = () => fixture.logged.lines.filter(({ msg }) => /handshake/.test(msg));
  await eventually(() => assert.equal(refusals().length, 3), SLOW);
  await fixture.arrived(["<13>true"]);
});

test("a full buffer pauses a TLS connection, and a stop drains it", async () => {
  await using fixture = await SyslogFixture.open({ tls: first });
  fixture.sink.closeTopic("t");
  await fixture.apply(fixture.entry("tls", { bufferBytes: 1024 * 1024 }));
  const messages = numbered(3_000, { bytes: 1_000 });
  const socket = await dial(fixture);
  socket.write(asLines(messages));
  await fixture.problem(/buffer is full/);
  assert.ok(fixture.status.bytesBehind < 1.2 * 1024 * 1024);
  const stopped = fixture.stop(new AbortController().signal);
  fixture.sink.openTopic("t");
  await stopped;
  assert.deepEqual(fixture.sink.lines(), messages);
});

test("a TLS port sends no session ticket, because a sender that closes without reading it would lose messages", async () => {
  await using fixture = await SyslogFixture.open({ tls: first });
  await fixture.apply(fixture.entry("tls"));
  const socket = await dial(fixture, undefined, { minVersion: "TLSv1.3" });
  socket.on("session", () => assert.fail("a ticket has come"));
  await once(socket.end("<13>new"), "close");
  (await dial(fixture, undefined, { maxVersion: "TLSv1.2" })).end("<13>old");
  await fixture.arrived(["<13>new", "<13>old"]);
});

test("a TLS port without a certificate names the options to set", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tls"));
  await fixture.problem(/syslog.tls.cert or syslog.tls.key is not set/);
});

test("a plain port rejects a TLS sender, and does not ship its handshake", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  const refused = assert.rejects(dial(fixture));
  await eventually(
    () => assert.ok(fixture.logged.lines.some(({ msg }) => /TLS connection on a plaintext port/.test(msg))),
    SLOW,
  );
  await refused;
  (await fixture.connect()).end("<13>a");
  await fixture.arrived(["<13>a"]);
});
