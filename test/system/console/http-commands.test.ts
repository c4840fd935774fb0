import assert from "node:assert/strict";
import { readFileSync, statSync } from "node:fs";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { ensurePage } from "../../../scripts/build/build-page.js";
import { Certificates } from "../../support/certificates.ts";
import { eventually, freePort, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";
import { Caller, LONG_TIMEOUT } from "../../unit/console/server/http/caller.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

await ensurePage();

function storeFlags(endpoint: string, ...more: string[]): string[] {
  const urls = [
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  return [`--data-dir=${temporaryFolder("store")}/data`, "--bcrypt-cost=4", ...urls, ...more];
}

const READY = { readyLine: "ready to serve client requests" };

test("logstore's console restarts after a crash, exits when the store is killed, and needs its port", async () => {
  const url = `http://127.0.0.1:${await freePort()}`;
  const flags = () => storeFlags("http://127.0.0.1:0", `--listen-console-urls=${url}`);
  await using store = await spawnBin("logstore", flags(), { ...READY, env: { ETCDCTL_USER: "root:pw" } });
  const pids = () =>
    [...store.output().matchAll(/"pid":(\d+),"msg":"the console is ready"/g)].map(([, pid]) => Number(pid));
  const caller = new Caller(url);
  assert.match(await text(await caller.send("licences.txt")), /preact.*MIT/s);

  const second = await runBin("logstore", flags());
  assert.equal(second.code, 1);
  assert.match(second.stderr, /Cannot start the console \(--listen-console-urls\): .*the port is in use/);

  process.kill(pids()[0] ?? assert.fail(store.output()), "SIGKILL");
  await eventually(() => assert.equal(pids().length, 2), LONG_TIMEOUT);
  using stream = await caller.follow("header");
  await stream.shows(/hello/);
  await store.kill();
  await eventually(() => assert.rejects(caller.send(""), { code: "ECONNREFUSED" }), LONG_TIMEOUT);
});

test("logstore --console-require-secret accepts only the link in its data directory, until it has users", async () => {
  const [endpoint, url] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const folder = temporaryFolder("store");
  const flags = [`--data-dir=${folder}`, "--console-require-secret", `--listen-console-urls=${url}`];
  await using store = await spawnBin("logstore", storeFlags(endpoint, ...flags), READY);
  const [address, secret = ""] = readFileSync(`${folder}/console-link`, "utf8").trim().split("#secret=");
  assert.equal(address, `${url}/`);
  assert.equal(statSync(`${folder}/console-link`).mode & 0o777, 0o600);
  assert.ok(!store.output().includes(secret));

  const caller = new Caller(url);
  assert.equal((await caller.refusal()).code, "secret");
  assert.equal((await caller.post("login", { secret: "guess" })).code, "secret");
  assert.equal((await caller.post("login", { secret })).status, 200);
  assert.equal((await caller.refusal({ "x-forwarded-proto": "https" })).code, "open");

  for (const line of ["user add root:pw", "user grant-role root root", "auth enable"])
    await logctl(line.split(" "), { endpoint });
  await eventually(async () => assert.equal((await caller.refusal()).code, "login"), LONG_TIMEOUT);
  assert.equal((await caller.post("login", { secret })).code, "login");
  await caller.post("login", { user: "root", password: "pw" });
  assert.equal((await caller.refusal()).code, "open");
});

test("logstore with --client-cert-auth does not let console users act with its certificate", async () => {
  const certificates = new Certificates(temporaryFolder("tls"));
  // The worst case: the member's own certificate names the user root.
  const [{ cert, key }, ca] = [certificates.sign("root"), certificates.ca.cert];
  const [endpoint, url] = [`https://127.0.0.1:${await freePort()}`, `https://127.0.0.1:${await freePort()}`];
  const tls = [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`, "--client-cert-auth"];
  await using store = await spawnBin(
    "logstore",
    storeFlags(endpoint, ...tls, "--console-require-secret", `--listen-console-urls=${url}`),
    READY,
  );
  assert.doesNotMatch(store.output(), /secret/);
  const caller = new Caller(url, readFileSync(ca));
  assert.match(
    (await caller.refusal()).message,
    /requires client certificates but has authentication disabled/,
  );
  assert.equal((await caller.post("login", { user: "root", password: "any" })).code, "refused");

  for (const line of ["user add root:pw", "user grant-role root root", "user add ann:pw", "auth enable"])
    await logctl([`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`, ...line.split(" ")], { endpoint });
  assert.equal((await caller.refusal()).code, "login");
  assert.match((await caller.post("login", { user: "ann", password: "pw" })).cookie, /; Secure$/);
  using stream = await caller.follow("fleet");
  await stream.shows(/"code":"denied"/);

  assert.deepEqual(await store.stop(), { code: 0, signal: null });
  await assert.rejects(caller.send(""), { code: "ECONNREFUSED" });
});

test("logctl console explains invalid flags", async () => {
  for (const [flags, message] of [
    ["--listen=2382", /expected a URL such as/],
    ["--listen=unix:///run/console", /expected http:\/\/ or https:\/\//],
    ["--listen=https://127.0.0.1:0", /requires --listen-cert and --listen-key/],
    ["--listen-cert=a.pem", /must be used together/],
    ["--advertise-url=http://0.0.0.0:2382", /expected a URL at which other machines can reach this one/],
    ["--logins-only --user=a:b", /cannot be used with --user/],
  ] as const) {
    const { code, stderr } = await logctl(["console", ...flags.split(" ")]);
    assert.deepEqual([flags, code], [flags, 2]);
    assert.match(stderr, message);
  }
});
