import assert from "node:assert/strict";
import { test } from "node:test";
import { createServer } from "node:tls";
import { listenOn } from "../../../base/listen.ts";
import { shownCertificates } from "../../../ctl/console/store/shown-certificates.ts";
import { Authority } from "../../store/tls/tls-bed.ts";
import { freePort } from "../../support/process.ts";

test("shownCertificates() names a certificate once for its addresses, also where clients need one too", async () => {
  const options = { ...(await Authority.make()).contents("members/m1"), requestCert: true };
  await using first = createServer(options);
  await using second = createServer(options);
  const ports = await Promise.all(
    [first, second].map((one) => listenOn(one, { host: "127.0.0.1", port: 0 })),
  );
  const urls = [...ports, await freePort()].map((port) => `https://127.0.0.1:${port}`);
  const [own, authority, ...more] = await shownCertificates(urls, new AbortController().signal);
  assert.deepEqual([own?.name, own?.urls, more], ["CN=logstore-member", urls.slice(0, 2), []]);
  assert.ok(authority !== undefined && authority.toMs > Date.now());
});
