import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from "../../../store/proto/gen/rpc.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { RawClient } from "../../support/etcd/raw-client.ts";
import { freePort, temporaryFolder, until } from "../../support/process.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

const ROUNDS = 10;
const WRITERS = 32;
const END_OF_PREFIX = Buffer.from("put0");

test("logstore keeps every acknowledged put over ten kill -9 at random moments", async (t) => {
  const seed = TEST_SEED;
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  const folder = temporaryFolder("kill");
  const port = await freePort();
  const acknowledged = new Map<string, number>();
  for (let round = 0; round < ROUNDS; round += 1) {
    const { endpoint, process: store } = await startLogstore({ folder, port });
    using client = new RawClient(endpoint);
    await assertKept(client, acknowledged);
    const before = acknowledged.size;
    const killed = new AbortController();
    const writers = Array.from({ length: WRITERS }, (_, writer) =>
      write(client, `put/${round}/${writer}`, acknowledged, killed.signal),
    );
    // On a busy machine, the first response can be slow.
    await until(() => acknowledged.size > before, "a put is acknowledged", { timeoutMs: 120_000 });
    // The kill comes at a random point of the load.
    await sleep(random.next() * 700);
    await store.kill();
    killed.abort();
    await Promise.all(writers);
  }
  await using last = await startLogstore({ folder, port });
  using client = new RawClient(last.endpoint);
  await assertKept(client, acknowledged);
  t.diagnostic(`${acknowledged.size} acknowledged puts`);
});

/** Puts keys until the store is gone. An unacknowledged put may or may not be stored. */
async function write(
  client: RawClient,
  prefix: string,
  acknowledged: Map<string, number>,
  signal: AbortSignal,
): Promise<void> {
  for (let number = 0; !signal.aborted; number += 1) {
    const key = `${prefix}/${number}`;
    try {
      const request = { key: Buffer.from(key), value: Buffer.from(key) };
      const { header } = await client.call("KV/Put", [PutRequest, PutResponse], request, 120_000);
      acknowledged.set(key, header?.revision ?? 0);
    } catch {
      // The store was killed, or is about to be.
      return;
    }
  }
}

async function assertKept(client: RawClient, acknowledged: ReadonlyMap<string, number>): Promise<void> {
  const request = { key: Buffer.from("put/"), rangeEnd: END_OF_PREFIX };
  const { kvs } = await client.call("KV/Range", [RangeRequest, RangeResponse], request, 20_000);
  const kept = new Map(kvs.map((kv) => [String(kv.key), kv]));
  for (const [key, revision] of acknowledged) {
    const kv = kept.get(key);
    assert.ok(kv, `acknowledged put ${key} is gone`);
    assert.equal(String(kv.value), key);
    assert.equal(kv.modRevision, revision, `revision of ${key}`);
  }
}
