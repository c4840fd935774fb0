import assert from "node:assert/strict";
import { existsSync, readdirSync, statSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { DiskFaults, diskFaultsEnv } from "../../support/faults/disk-faults.ts";
import { eventually, freePort, spawnBin, temporaryFolder } from "../../support/process.ts";

const MIB = 1024 * 1024;
const QUOTA = `--quota-backend-bytes=${8 * MIB}`;
const VALUE = "v".repeat(MIB / 4);
const LONG_TIMEOUT = { timeoutMs: 60_000 };
const signal = AbortSignal.timeout(150_000);

async function ctl(endpoint: string, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await etcdctl([...args, "--command-timeout=60s"], { endpoint });
  assert.equal(code, 0, stderr);
  return stdout;
}

async function statusOf(endpoint: string): Promise<{ dbSize: number; header: { revision: number } }> {
  return JSON.parse(await ctl(endpoint, "endpoint", "status", "-w", "json"))[0].Status;
}

/** Follows "Space quota" in etcd's maintenance guide. Returns what an operator would see. */
async function followRecipe(endpoint: string): Promise<unknown[]> {
  using client = StoreClient.create({ endpoints: [endpoint] });
  const fill = async () => {
    for (;;) await client.put("key", VALUE, { signal });
  };
  await assert.rejects(fill(), /database space exceeded/);
  const alarms = async () => (await ctl(endpoint, "alarm", "list")).replace(/\d+/, "ID");
  await eventually(async () => assert.notEqual(await alarms(), ""), LONG_TIMEOUT);
  await eventually(async () => assert.ok((await statusOf(endpoint)).dbSize > 6 * MIB), LONG_TIMEOUT);
  const full = await statusOf(endpoint);
  const seen: unknown[] = [await alarms()];
  await ctl(endpoint, "compaction", "--physical", `${full.header.revision}`);
  seen.push((await statusOf(endpoint)).dbSize >= full.dbSize);
  seen.push((await ctl(endpoint, "defrag")).replace(endpoint, "URL").replace(/took \S+/, "took"));
  seen.push((await statusOf(endpoint)).dbSize < MIB, await alarms());
  seen.push((await etcdctl(["put", "new", "1"], { endpoint })).code);
  await ctl(endpoint, "alarm", "disarm");
  seen.push(await alarms(), await ctl(endpoint, "put", "new", "1"));
  return [...seen, (await ctl(endpoint, "get", "key", "--print-value-only")) === `${VALUE}\n`];
}

test("compact, defrag and alarm disarm behave as in etcd", async () => {
  const folder = temporaryFolder("defrag");
  await using etcd = await startEtcd({ args: [QUOTA] });
  await using store = await startLogstore({ folder, args: [QUOTA] });
  const [theirs, ours] = await Promise.all([followRecipe(etcd.endpoint), followRecipe(store.endpoint)]);
  assert.deepEqual(ours, theirs);
  assert.ok(!ours.includes(false), JSON.stringify(ours));
  assert.ok(statSync(path.join(folder, "data/member/db")).size < MIB);
});

test("defrag waits for a running compaction (etcd#5132), and survives a full disk and a kill", async () => {
  const folder = temporaryFolder("defrag");
  const member = path.join(folder, "data/member");
  const faults = new DiskFaults(folder);
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const flags = [
    `--data-dir=${path.join(folder, "data")}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  const start = () => spawnBin("logstore", flags, { env: diskFaultsEnv(), readyLine: "ready to serve" });
  await using first = await start();
  using client = StoreClient.create({ endpoints: [endpoint] });
  for (let i = 0; i < 48; i += 1) await client.put(`key${i % 16}`, VALUE, { signal });
  await ctl(endpoint, "compaction", "49");
  await ctl(endpoint, "defrag");
  const { dbSize } = await statusOf(endpoint);
  assert.ok(dbSize < 5 * MIB, `${dbSize} bytes for 4 MiB`);
  const hash = await ctl(endpoint, "endpoint", "hashkv");

  for (const freeBytes of [0, 3 * MIB]) {
    faults.full(freeBytes);
    const { code, stderr } = await etcdctl(["defrag", "--command-timeout=60s"], { endpoint });
    assert.equal(code, 1);
    assert.match(stderr, /Cannot defragment backend \S+: ENOSPC: no space left on device/);
    assert.ok(!existsSync(path.join(member, "db.defrag")));
  }
  faults.heal();
  assert.equal(await ctl(endpoint, "endpoint", "hashkv"), hash);

  // Slow fsyncs keep the defrag running until the kill, unless this process stalls.
  faults.slow(1_000);
  const interrupted = etcdctl(["defrag", "--command-timeout=60s"], { endpoint });
  const isOver = () => first.output().match(/finished defragment/g)?.length === 2;
  await eventually(
    () => assert.ok(existsSync(path.join(member, "db.defrag-lock")) || isOver()),
    LONG_TIMEOUT,
  );
  await client.put("during", "defrag", { signal });
  await first.kill();
  faults.heal();
  await using _second = await start();
  await interrupted;
  assert.equal(await ctl(endpoint, "get", "during", "--print-value-only"), "defrag\n");
  assert.equal(await ctl(endpoint, "get", "key15", "--print-value-only"), `${VALUE}\n`);
  assert.deepEqual(
    readdirSync(member).filter((name) => name.includes("defrag")),
    [],
  );
});
