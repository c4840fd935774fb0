import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { encodeHeaders } from "../../../store/http2/hpack-encoder.ts";
import { FRAME } from "../../../store/http2/protocol.ts";
import { GRPC_CODE } from "../../../store/proto/errors.ts";
import { RangeRequest, WatchRequest } from "../../../store/proto/gen/rpc.ts";
import { SNAPSHOT_LIMITS } from "../../../store/server/maintenance/snapshot-stream.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { StoreFixture } from "../../system/crash/store-fixture.ts";
import { block, frame, framesOf, HELLO } from "../../unit/store/http2/client-frames.ts";
import { BadClient, exchange, httpStatusOf, statusOf } from "./bad-clients.ts";
import { mutated, randomBytes } from "./fuzz.ts";
import { randomFrames } from "./random-frames.ts";
import { randomMessage } from "./random-message.ts";
import { below, forSeeds, pick } from "./seeds.ts";

const MIB = 1024 * 1024;
const TIMEOUT = { timeoutMs: 60_000 };
/** Methods that are safe to fuzz: none can add a member, enable authentication or raise an alarm. */
const METHODS = [
  ...["Range", "Put", "DeleteRange", "Txn", "Txn", "Txn", "Compact"].map((name) => `KV/${name}`),
  ...["Grant", "Revoke", "KeepAlive", "TimeToLive", "Leases"].map((name) => `Lease/Lease${name}`),
  ...["RoleAdd", "RoleGrantPermission", "RoleRevokePermission", "UserGet"].map((name) => `Auth/${name}`),
  "Maintenance/HashKV",
];

const fixture = new StoreFixture(join(temporaryFolder("bad-clients"), "data"));
const reporter = pathToFileURL(join(import.meta.dirname, "report-memory.ts"));
const store = await fixture.start({ env: { NODE_OPTIONS: `--expose-gc --import=${reporter}` } });
after(() => store.kill());
const { url } = fixture;
const descriptors = () => readdirSync(`/proc/${store.pid}/fd`).length;
const copies = () =>
  readdirSync(join(fixture.dataFolder, "member")).filter((name) => name.startsWith("snapshot-"));
const descriptorsAtStart = descriptors();
await fixture.put([MIB, MIB]);

let reports = 0;
async function heldBytes(): Promise<number> {
  reports += 1;
  process.kill(store.pid, "SIGUSR2");
  return Number((await store.waitForLine(`report ${reports} holds`, TIMEOUT)).split(" ").at(-1));
}

/** Opens streams with large responses, and never reads them. */
async function openAndNeverRead(client: BadClient): Promise<void> {
  const all = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
  const watch = WatchRequest.encode(
    WatchRequest.fromPartial({
      requestUnion: { $case: "createRequest", value: { ...all, startRevision: 1 } },
    }),
  );
  const requests = [
    ["Watch/Watch", Buffer.from(watch.finish())],
    ["KV/Range", Buffer.from(RangeRequest.encode(RangeRequest.fromPartial(all)).finish())],
  ] as const;
  const streams = Array.from({ length: 8 }, () =>
    requests.map(([method, bytes]) => client.open(method, bytes)),
  );
  for (const [, range] of streams) range?.end();
  // The other responses may be blocked by connection flow control.
  await Promise.any(streams.flat().map((stream) => once(stream, "response")));
}

test("logstore responds to the wrong protocol with a descriptive status", async () => {
  const overHttp1 = await fetch(`${url}/etcdserverpb.KV/Range`, {
    method: "POST",
    headers: { "content-type": "application/grpc", connection: "close" },
    body: Buffer.alloc(5),
  });
  assert.ok(overHttp1.status >= 400 && (await overHttp1.text()) !== "", `status ${overHttp1.status}`);
  using client = new BadClient(url);
  const notGrpc = client.session.request({ ":method": "POST", ":path": "/etcdserverpb.KV/Range" }).end("{}");
  assert.ok((await httpStatusOf(notGrpc)) >= 400);
  const grpcAtHttp = { ":method": "POST", ":path": "/health", "content-type": "application/grpc" };
  assert.deepEqual(await statusOf(client.session.request(grpcAtHttp).end().resume()), {
    code: GRPC_CODE.unimplemented,
    text: "The server does not implement the method /health",
  });
  const helloOfTls = Buffer.from("160301020001000200030300000000000000000000000000000000", "hex");
  const last = framesOf(await exchange(url, helloOfTls)).at(-1);
  assert.equal(last?.type, FRAME.goAway);
  assert.match(String(last.payload), /Invalid HTTP\/2 connection preface/);
});

test("logstore rejects oversized headers and malformed requests in HTTP/1 and HTTP/2", async () => {
  const huge = "x".repeat(20_000);
  assert.match(
    String(await exchange(url, `GET /health HTTP/1.1\r\nhuge: ${huge}\r\n\r\n`)),
    /^HTTP\/1.1 431 /,
  );
  assert.match(String(await exchange(url, "GET /health HTTP/1.1\r\nno colon\r\n\r\n")), /^HTTP\/1.1 400 /);
  const piece = encodeHeaders({ huge: "x".repeat(16_000) });
  const pieces = Array.from({ length: 5 }, () => frame(FRAME.continuation, 0, 1, piece));
  const response = await exchange(url, Buffer.concat([HELLO, frame(FRAME.headers, 0, 1), ...pieces]));
  assert.match(String(framesOf(response).at(-1)?.payload), /A header block is too long/);
});

test("logstore keeps at most two copies for unread snapshots, rejects excess requests, and cleans up", async () => {
  {
    using client = new BadClient(url);
    const count = SNAPSHOT_LIMITS.copies + SNAPSHOT_LIMITS.waiting + 1;
    const streams = Array.from({ length: count }, () => client.open("Maintenance/Snapshot").end());
    const { code, text } = await Promise.race(streams.map(statusOf));
    assert.equal(code, GRPC_CODE.resourceExhausted);
    assert.match(text, /too many concurrent snapshots/);
    await eventually(() => assert.equal(copies().length, SNAPSHOT_LIMITS.copies), TIMEOUT);
    await fixture.put([10]);
  }
  using next = new BadClient(url);
  const save = () => next.call("Maintenance/Snapshot", Buffer.alloc(0));
  await eventually(async () => assert.equal((await save()).code, 0), TIMEOUT);
  await eventually(() => assert.deepEqual(copies(), []), TIMEOUT);
});

test("logstore frees the memory of unread streams and broken connections", async () => {
  const random = seededRandom(1);
  const limit = (await heldBytes()) + 8 * MIB;
  const polling = { ...TIMEOUT, intervalMs: 200 };
  const round = async () => {
    using client = new BadClient(url);
    await openAndNeverRead(client);
    await eventually(async () => assert.ok((await heldBytes()) > limit, "the unread answers show"), polling);
    await fixture.put([10]);
    const blocks = ["Maintenance/Status", "Watch/Watch"].map((method) => block(`/etcdserverpb.${method}`));
    for (let count = 0; count < 40; count += 1) {
      const frames = Buffer.concat([HELLO, randomFrames(random, blocks)]);
      const http1 = Buffer.from("POST /health HTTP/1.1\r\nhost: a\r\ncontent-length: 900\r\n\r\nshort");
      const bytes = pick(random, [frames, frames, http1, randomBytes(random, 100)]);
      await exchange(url, mutated(bytes, random), { isLast: true });
    }
  };
  for (let count = 0; count < 2; count += 1) await round();
  await eventually(async () => assert.ok((await heldBytes()) < limit), polling);
});

test("logstore responds to any request with a result or a descriptive status", async (report) => {
  using client = new BadClient(url);
  await forSeeds({ count: 500, expected: ["served", "refused", "malformed"], report }, async (random) => {
    const method = pick(random, METHODS);
    const bytes = below(random, 4) > 0 ? randomMessage(random) : mutated(randomMessage(random), random);
    if (below(random, 10) === 0) {
      const watch = client.open("Watch/Watch", bytes);
      await client.call("Maintenance/Status", Buffer.alloc(0));
      watch.close();
    }
    const { code, text } = await client.call(method, bytes);
    if (code === 0) return "served";
    if (text.startsWith("grpc: error unmarshalling request: Cannot decode protobuf")) return "malformed";
    assert.ok(code > 0 && code !== GRPC_CODE.internal && text !== "", `${method}: ${code} ${text}`);
    return "refused";
  });
});

test("logstore has leaked no file descriptor, has logged no error, and restarts from its WAL", async () => {
  await eventually(() => assert.ok(descriptors() <= descriptorsAtStart + 1, `${descriptors()}`), TIMEOUT);
  assert.doesNotMatch(store.output(), /"level":[56]0/);
  fixture.acknowledged.clear();
  await fixture.put([100]);
  await store.kill();
  await using _ = await fixture.start();
  await fixture.hasAllAcknowledged();
});
