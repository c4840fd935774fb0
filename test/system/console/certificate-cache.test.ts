import assert from "node:assert/strict";
import { test } from "node:test";
import { createServer } from "node:tls";
import { listenOn } from "../../../base/net/listen.ts";
import { CertificateCache, REFRESH_MS, RETRY_MS } from "../../../console/server/store/certificate-cache.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { freePort } from "../../support/process.ts";
import { TestCa } from "../../support/store-tls.ts";

const files = (await TestCa.make()).contents("members/m1");

test("CertificateCache.at() lists a certificate once for all its addresses, even with client authentication", async () => {
  const options = { ...files, requestCert: true };
  await using first = createServer(options);
  await using second = createServer(options);
  const ports = await Promise.all(
    [first, second].map((one) => listenOn(one, { host: "127.0.0.1", port: 0 })),
  );
  const urls = [...ports, await freePort()].map((port) => `https://127.0.0.1:${port}`);
  const [own, ca, ...more] = await new CertificateCache(new ManualClock()).at(
    urls,
    new AbortController().signal,
  );
  assert.deepEqual([own?.name, own?.urls, more], ["CN=logstore-member", urls.slice(0, 2), []]);
  assert.ok(ca !== undefined && ca.toMs > Date.now());
});

test("CertificateCache.at() keeps the last result when a probe times out, and retries a silent address sooner", async () => {
  await using server = createServer(files);
  const urls = [`https://127.0.0.1:${await listenOn(server, { host: "127.0.0.1", port: 0 })}`];
  const clock = new ManualClock();
  const shown = new CertificateCache(clock);
  const { signal } = new AbortController();
  assert.deepEqual(await shown.at(urls, AbortSignal.abort()), []);
  assert.deepEqual(await shown.at(urls, signal), []);
  clock.advance(RETRY_MS);
  const known = await shown.at(urls, signal);
  assert.equal(known[0]?.name, "CN=logstore-member");
  clock.advance(REFRESH_MS);
  assert.deepEqual(await shown.at(urls, AbortSignal.abort()), known);
  assert.deepEqual(await shown.at([], signal), []);
});
