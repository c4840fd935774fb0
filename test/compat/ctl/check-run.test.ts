// Runs `logctl check` with loads smaller than any `--load` preset.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { after, before, suite, test } from "node:test";
import { Session } from "../../../ctl/cli/session.ts";
import { checkDatascale, residentBytes } from "../../../ctl/maintenance/check/datascale.ts";
import { type Load, loadOf } from "../../../ctl/maintenance/check/loads.ts";
import { checkPerf } from "../../../ctl/maintenance/check/perf.ts";
import { createProgram } from "../../../ctl/program.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { type Logstore, startLogstore } from "../../support/etcd/logstore.ts";
import { STORES } from "../../support/etcd/stores.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";

/** Never aborted: the test runner enforces the timeout. */
const { signal } = new AbortController();
const LOAD: Load = { clients: 4, writesPerSecond: 50, seconds: 1, keys: 100 };
const FLAGS = { prefix: "check/", autoCompact: false, autoDefrag: false };
const QUOTA_BYTES = 1_000_000;

suite("logctl check", () => {
  let store: Logstore;
  let client: StoreClient;
  before(async () => {
    store = await startLogstore({
      folder: temporaryFolder("check"),
      args: [`--quota-backend-bytes=${QUOTA_BYTES}`],
    });
    client = StoreClient.create({ endpoints: [store.endpoint] });
    await client.put("check0", "beside the prefix", { signal });
  });
  after(async () => {
    client.close();
    await store[Symbol.asyncDispose]();
  });

  const all = () => client.range("", { prefix: true, countOnly: true, signal });

  async function run(
    check: (session: Session) => Promise<void>,
    { ending = signal, endpoint = store.endpoint } = {},
  ) {
    const output = { stdout: "", stderr: "" };
    const io = {
      out: (text: string | Uint8Array) => {
        output.stdout += text;
      },
      err: (text: string) => {
        output.stderr += text;
      },
      input: Readable.from([]),
      isTerminal: true,
      env: { ETCDCTL_ENDPOINTS: endpoint, ETCDCTL_COMMAND_TIMEOUT: "60s" },
      signal: ending,
    };
    using session = new Session(createProgram(io), io);
    await check(session);
    return { ...output, code: session.exitCode };
  }

  test("perf terminates, respects its rate limit, and releases the space (etcd issue 9326)", async () => {
    const before = await all();
    const flags = { ...FLAGS, autoCompact: true, autoDefrag: true };
    const { code, stdout, stderr } = await run((session) => checkPerf(session, LOAD, flags));
    const { count, header } = await all();
    const puts = header.revision - before.header.revision - 1;
    assert.ok(count === 1 && puts >= 1 && puts <= LOAD.writesPerSecond + 1, `${count} keys, ${puts} puts`);
    const given = `Compacted with revision ${header.revision}\nDefragmenting "${store.endpoint}"\nDefragmented `;
    assert.ok(stdout.includes(given) && stdout.endsWith(code === 0 ? "\nPASS\n" : "\nFAIL\n"), stdout);
    assert.match(stderr, /\r1 \/ 1 \[={40}\]\n/);
  });

  test("datascale prints, on both servers, what a full etcdctl run prints on logstore", async () => {
    const same = (text: string, endpoint: string) =>
      text.replaceAll(endpoint, "ENDPOINT").replaceAll(/revision \d+|-?\d+\.\d\d MB/g, "NUMBER");
    const small = loadOf("s");
    const flags = { ...FLAGS, autoCompact: true, autoDefrag: true };
    let expected = "";
    for (const { name, start } of STORES.toReversed()) {
      await using roomy = await start();
      const { endpoint } = roomy;
      if (name === "logstore") {
        const args = ["check", "datascale", "--auto-compact", "--auto-defrag", "--dial-timeout=60s"];
        const { code, stdout } = await etcdctl(args, { endpoint, timeoutMs: 240_000 });
        assert.equal(code, 0, stdout);
        expected = same(stdout, endpoint).replace(`[${small.keys} `, `[${LOAD.keys} `);
      }
      const { code, stdout } = await run(
        (session) => checkDatascale(session, { ...small, keys: LOAD.keys }, flags),
        { endpoint },
      );
      assert.deepEqual([code, same(stdout, endpoint)], [0, expected]);
    }
  });

  test("datascale deletes its keys and prints no result when it is interrupted", async () => {
    const ending = new AbortController();
    const running = run((session) => checkDatascale(session, { ...LOAD, keys: 10 ** 9 }, FLAGS), {
      ending: ending.signal,
    });
    await eventually(async () => assert.ok((await all()).count > 1), { timeoutMs: 60_000 });
    ending.abort(new Error("Ctrl-C"));
    await assert.rejects(running, /Ctrl-C/);
    assert.equal((await all()).count, 1);
  });

  test("datascale fails and deletes its keys when the store is full", async () => {
    const { code, stdout } = await run((session) =>
      checkDatascale(session, { ...LOAD, clients: 20, keys: QUOTA_BYTES / 800 }, FLAGS),
    );
    assert.match(
      stdout,
      /\nFAIL: too many errors\nFAIL: ERROR\(etcdserver: mvcc: database space exceeded\) -> \d+\n/,
    );
    assert.deepEqual([code, (await all()).count], [1, 1]);
  });
});

test("residentBytes() parses Prometheus numbers, and reports a missing metric or a bad status", async () => {
  let page = {
    status: 200,
    text: "# HELP process_resident_memory_bytes x\nprocess_resident_memory_bytes 3.5e+08\n",
  };
  await using server = createServer((_, response) => response.writeHead(page.status).end(page.text));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const read = () =>
    residentBytes({ endpoints: [`127.0.0.1:${(server.address() as AddressInfo).port}`] }, { signal });
  assert.equal(await read(), 350_000_000);
  page = { status: 200, text: "other 1\n" };
  await assert.rejects(read, /could not find: process_resident_memory_bytes/);
  page = { status: 404, text: "" };
  await assert.rejects(read, /fetch error: .*status 404, expected 200/);
});
