import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { isOwnCertificateRejected, isVerifyError } from "../../../base/net/tls-errors.ts";
import { agentConfigSchema } from "../../../conf/agent/config.ts";
import { clientOf, probeEndpoint } from "../../../logagent/doctor/facts/store.ts";
import { Certificates, type KeyPair } from "../../support/certificates.ts";
import { startLogstore } from "../../support/harness.ts";
import { freePort, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

/** The code that the doctor gets when it cannot reach the store at this endpoint. */
async function codeAt(endpoint: string, tls: object = {}): Promise<string> {
  const { store } = agentConfigSchema.parse({
    store: { endpoints: [endpoint], tls },
    sink: { type: "stdout" },
  });
  const { state } = await probeEndpoint(endpoint, store, {
    timeoutMs: 5_000,
    signal: AbortSignal.timeout(20_000),
  });
  return state.kind === "unreachable" ? (state.failure.code ?? "") : assert.fail(state.kind);
}

async function codeWith({ cert, key }: KeyPair, ca: string, server: object = {}): Promise<string> {
  const listener = createSecureServer({ cert: readFileSync(cert), key: readFileSync(key), ...server });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  try {
    return await codeAt(`https://127.0.0.1:${(listener.address() as AddressInfo).port}`, { ca });
  } finally {
    listener.close();
  }
}

test("a store that is not listening gives Node's errno", async () => {
  assert.equal(await codeAt(`http://127.0.0.1:${await freePort()}`), "ECONNREFUSED");
});

test("a failed TLS handshake with the store gives Node's error code, regardless of the certificate's names", async () => {
  const ours = new Certificates(temporaryFolder("ours"));
  const theirs = new Certificates(temporaryFolder("theirs"));
  const ca = ours.ca.cert;
  const misnamed = ours.sign("misnamed", { extensions: "subjectAltName=DNS:self-signed.example" });
  assert.equal(await codeWith(misnamed, ca), "ERR_TLS_CERT_ALTNAME_INVALID");
  assert.equal(await codeWith(ours.sign("expired", { args: ["-days", "-1"] }), ca), "CERT_HAS_EXPIRED");
  assert.ok(isVerifyError(await codeWith(theirs.sign("stranger"), ca)));
  const wantsCertificate = { requestCert: true, ca: readFileSync(ca) };
  assert.ok(isOwnCertificateRejected(await codeWith(ours.sign("server"), ca, wantsCertificate)));
});

test("a login that waits behind the running agent's failed ones is not taken for a lost quorum", async () => {
  await using logstore = await startLogstore();
  const { endpoint } = logstore;
  for (const command of ["user add root:secret", "role add root", "user grant-role root root", "auth enable"])
    assert.equal((await logctl(command.split(" "), { endpoint })).code, 0);
  const { store } = agentConfigSchema.parse({
    store: { endpoints: [endpoint], username: "agent", password: "wrong" },
    sink: { type: "stdout" },
  });
  const options = { timeoutMs: 3_000, signal: AbortSignal.timeout(20_000) };
  const ofAgent = Array.from({ length: 8 }, async () => {
    using client = clientOf(store, options);
    await assert.rejects(client.get("key", options));
  });
  const { state } = await probeEndpoint(endpoint, store, options);
  await Promise.all(ofAgent);
  assert.equal(state.kind, "login-refused");
});
