import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { PassThrough } from "node:stream";
import { suite, test } from "node:test";
import { sendQueueBytes } from "../../../base/net/send-queue.ts";
import { LinkSpeed } from "../../../kafka/cluster/link-speed.ts";
import { KafkaConnection } from "../../../kafka/connection/connection.ts";
import { Watchdog } from "../../../kafka/connection/watchdog.ts";
import { SettlingClock } from "../../support/fakes/settling-clock.ts";
import { eventually } from "../../support/process.ts";

const MIB = 1024 * 1024;
const requestTimeoutMs = 8_000;

suite("Watchdog", () => {
  for (const [name, afterwards] of [
    ["stops shrinking", (bytes: number) => bytes],
    ["only grows", (bytes: number) => bytes + 100],
    ["is empty", () => 0],
    ["can't be read", () => undefined],
  ] as const)
    test(`waits while the send queue shrinks, and times out once the queue ${name}`, async () => {
      const clock = new SettlingClock();
      const codes: string[] = [];
      let queued: number | undefined = MIB;
      let next = (bytes: number): number | undefined => bytes - 100;
      new Watchdog({
        clock,
        requestTimeoutMs,
        signal: new AbortController().signal,
        oldest: () => ({ sentAtMs: 0 }),
        sendQueueBytes: async () => {
          queued = next(queued ?? 0);
          return queued;
        },
        onTimeout: ({ code }) => codes.push(code),
      }).start();
      await clock.advance(5 * requestTimeoutMs);
      assert.equal(codes.length, 0);
      next = afterwards;
      await clock.advance(1.5 * requestTimeoutMs);
      assert.deepEqual(codes, ["ETIMEDOUT"]);
    });
});

suite("KafkaConnection", () => {
  const open = () => {
    const clock = new SettlingClock();
    const socket = Object.assign(new PassThrough(), { write: () => true }) as unknown as Socket;
    const options = { clock, requestTimeoutMs, clientId: Buffer.from("a"), onThrottle: () => undefined };
    return { clock, socket, connection: new KafkaConnection(socket, options) };
  };
  /** An ApiVersions response that lists only ApiVersions. */
  const response = (id: number) => Buffer.of(0, 0, 0, 16, 0, 0, 0, id, 0, 0, 0, 0, 0, 1, 0, 18, 0, 0, 0, 0);

  test("waits for a response that arrives byte by byte", async () => {
    const { clock, socket, connection } = open();
    const negotiated = connection.negotiate();
    for (const byte of response(1)) {
      await clock.advance(requestTimeoutMs / 2);
      socket.emit("data", Buffer.of(byte));
    }
    await negotiated;
    assert.ok(connection.isOpen);
  });

  test("times out a request whose response is lost while later responses keep coming", async () => {
    const { clock, socket, connection } = open();
    const lost = assert.rejects(connection.negotiate(), { code: "ETIMEDOUT" });
    for (let id = 2; id < 10 && connection.isOpen; id++) {
      await Promise.all([connection.negotiate(), socket.emit("data", response(id))]);
      await clock.advance(requestTimeoutMs / 2);
    }
    assert.equal(connection.isOpen, false);
    await lost;
  });
});

test("sendQueueBytes() counts the bytes that the peer has not taken", async (t) => {
  const server = createServer({ pauseOnConnect: true }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [[peer]] = await Promise.all([once(server, "connection"), once(socket, "connect")]);
  t.after(() => [socket.destroy(), peer.destroy(), server.close()]);
  socket.write(Buffer.alloc(16 * MIB));
  assert.ok(((await sendQueueBytes(socket)) ?? 0) > 0);
  peer.resume();
  await eventually(async () => assert.equal(await sendQueueBytes(socket), 0));
  socket.destroy();
  assert.equal(await sendQueueBytes(socket), undefined);
});

suite("LinkSpeed", () => {
  test("allows requests above 1 MiB only while the link is fast", () => {
    const link = new LinkSpeed(30_000);
    assert.equal(link.requestBytesMax, MIB);
    link.responded({ bytes: MIB, elapsedMs: 100 });
    assert.ok(link.requestBytesMax > 8 * MIB);
    link.responded({ bytes: MIB, elapsedMs: 30_000 });
    assert.equal(link.requestBytesMax, MIB);
  });

  test("extends the timeout of large requests only, until the link is fast again", () => {
    const link = new LinkSpeed(30_000);
    for (const bytes of [100, MIB, MIB]) link.timedOut(bytes);
    link.responded({ bytes: MIB / 32, elapsedMs: 3_000 });
    assert.deepEqual([link.timeoutMsFor(100), link.timeoutMsFor(MIB)], [30_000, 120_000]);
    link.responded({ bytes: MIB / 32, elapsedMs: 10 });
    assert.equal(link.timeoutMsFor(MIB), 30_000);
  });
});
