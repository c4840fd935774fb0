import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { FRAME_HEADER_BYTES, FRAME_PAYLOAD_BYTES_MAX } from "../../../../store/peer/frame.ts";
import { MessageParts } from "../../../../store/peer/message-parts.ts";
import { PEER_LIMITS, type PeerLimits } from "../../../../store/peer/peer-limits.ts";
import type { AppendMessage, Message } from "../../../../store/raft/types.ts";
import { until } from "../../../support/process.ts";
import { append, dialAs, heartbeat, pair, proxiedPair, TestMember } from "./peer-fixture.ts";

const MIB = 1024 * 1024;
const PONG_BYTES = FRAME_HEADER_BYTES + 1;
const limits: Partial<PeerLimits> = { messageBytesMax: 65 * MIB, idleChecksMax: 1_000_000 };

/** A short label for checking the order of arrival. */
function nameOf(message: Message): string {
  if (message.kind === "append") return `append ${message.prev.index + 1}`;
  return message.kind === "heartbeat" ? `heartbeat ${message.commit}` : message.kind;
}

/** An empty append that follows entry `index`. */
function probe(index: number): AppendMessage {
  return { ...append(1n, 2n, index + 1, 0), entries: [] };
}

function sent(member: TestMember, mib: number): Promise<void> {
  return until(() => member.countersOf(2n).sentBytes > mib * MIB, `${mib} MiB have left`);
}

/** A proxied pair in which both members have these limits. */
function proxied(own: Partial<PeerLimits> = {}) {
  return proxiedPair({ one: { ...limits, ...own }, two: { ...limits, ...own } });
}

suite("TcpTransport and large messages", () => {
  test("heartbeats overtake an append of 64 MiB [slow]", async () => {
    const [one, two] = await pair({ limits });
    await using _one = one;
    await using _two = two;
    const large = append(1n, 2n, 1, 64 * MIB);
    one.transport.send([large, heartbeat(1n, 2n, 1)]);
    for (const mib of [1, 10, 30]) {
      await sent(one, mib);
      one.transport.send([heartbeat(1n, 2n, 1 + mib)]);
    }
    await until(() => two.received.length === 5, "all arrived");
    assert.deepEqual(two.received.map(nameOf), [
      "heartbeat 1",
      "heartbeat 2",
      "heartbeat 11",
      "heartbeat 31",
      "append 1",
    ]);
    assert.deepEqual(two.received.at(-1), large);
    await until(() => one.transport.waitingBytes(2n) === 0, "nothing waits");
    const { sentMessages, droppedMessages } = one.countersOf(2n);
    assert.deepEqual([sentMessages, droppedMessages, one.unreachables], [5, 0, []]);
  });

  test("appends stay in order, whatever their sizes, and even when they are empty", async () => {
    const [one, two] = await pair({ limits: { ...limits, outgoingBytesMax: 64 * MIB } });
    await using _one = one;
    await using _two = two;
    const { partBytes } = PEER_LIMITS;
    const sizes = [10, 5 * MIB, 0, partBytes - 67, partBytes - 66, partBytes - 65, 3 * MIB, 1, MIB, 20];
    const appends = sizes.flatMap((bytes, index) => [append(1n, 2n, index + 1, bytes), probe(index + 1)]);
    one.transport.send(appends);
    await until(() => two.received.length === appends.length, "all arrived");
    assert.deepEqual(two.received, appends);
  });

  test("pings are acknowledged during a large message [slow]", async () => {
    const [one, two] = await pair({ limits: { ...limits, pingIntervalMs: 1 } });
    await using _one = one;
    await using _two = two;
    const before = one.countersOf(2n).receivedBytes;
    let pongs = 0;
    two.onReceive = () => {
      pongs = (one.countersOf(2n).receivedBytes - before) / PONG_BYTES;
    };
    one.transport.send([append(1n, 2n, 1, 64 * MIB)]);
    await until(() => two.received.length === 1, "it arrived");
    // One ping may already have been in flight.
    assert.ok(pongs >= 2, `${pongs} pings were answered`);
  });

  test("each event loop iteration writes at most socketBytesMax plus one part [slow]", async () => {
    const turns: (() => void)[] = [];
    await using two = await TestMember.start(2n, { limits });
    await using one = await TestMember.start(1n, { limits, later: (work) => turns.push(work) });
    one.setPeers(two);
    await until(() => one.transport.isActive(2n), "it is connected");
    one.transport.send([append(1n, 2n, 1, 20 * MIB)]);
    let most = 0;
    while (two.received.length === 0) {
      const before = one.countersOf(2n).sentBytes;
      for (const turn of turns.splice(0)) turn();
      most = Math.max(most, one.countersOf(2n).sentBytes - before);
      await new Promise((resolve) => setImmediate(resolve));
    }
    const { socketBytesMax, partBytes } = PEER_LIMITS;
    assert.ok(most >= socketBytesMax && most < socketBytesMax + partBytes, `${most} bytes left in a turn`);
  });

  test("during a large message, heartbeats and empty appends are queued, and other appends are dropped [slow]", async () => {
    await using fixture = await proxied({ outgoingBytesMax: 10 * MIB });
    const { one, two, proxy } = fixture;
    proxy.hang();
    one.transport.send([append(1n, 2n, 1, 60 * MIB)]);
    await sent(one, 1);
    const waiting = one.transport.waitingBytes(2n);
    assert.ok(waiting > 10 * MIB && waiting < 61 * MIB, `${waiting} bytes wait`);
    one.transport.send([heartbeat(1n, 2n, 1), probe(1), append(1n, 2n, 2, 10), heartbeat(1n, 2n, 2)]);
    assert.equal(one.countersOf(2n).droppedMessages, 1);
    proxy.heal();
    await until(() => two.received.length === 4, "the others arrived");
    assert.deepEqual(two.received.map(nameOf), ["heartbeat 1", "heartbeat 2", "append 1", "append 2"]);
    await until(() => one.transport.waitingBytes(2n) === 0, "nothing waits");
  });

  test("a queued append is not sent twice [slow]", async () => {
    await using fixture = await proxied({ outgoingBytesMax: 64 * MIB });
    const { one, two, proxy } = fixture;
    proxy.hang();
    const large = append(1n, 2n, 1, 20 * MIB);
    one.transport.send([large]);
    await sent(one, 1);
    one.transport.send([large, { ...large, commit: 1 }, append(1n, 2n, 2, 5)]);
    proxy.heal();
    await until(() => two.received.length === 2, "they arrived");
    one.transport.send([large]);
    await until(() => two.received.length === 3, "what does not wait any more is sent again");
    assert.deepEqual(two.received.map(nameOf), ["append 1", "append 2", "append 1"]);
    assert.equal(one.countersOf(2n).droppedMessages, 0);
  });

  test("a connection that breaks mid-message drops the whole message, and the next connection works [slow]", async () => {
    await using fixture = await proxied();
    const { one, two, proxy } = fixture;
    const large = append(1n, 2n, 1, 60 * MIB);
    for (let round = 1; round <= 3; round += 1) {
      proxy.hang();
      const before = one.countersOf(2n).sentBytes;
      one.transport.send([large]);
      await until(() => one.countersOf(2n).sentBytes > before + MIB, "some of it has left");
      proxy.cut();
      await until(() => one.unreachables.length === round, "the disconnect was reported");
      proxy.heal();
      await until(() => one.transport.isActive(2n), "it is connected again");
      assert.equal(one.transport.waitingBytes(2n), 0);
      assert.equal(one.countersOf(2n).droppedMessages, round);
      one.transport.send([heartbeat(1n, 2n, round)]);
      await until(() => two.received.length === round, "it is heard again");
    }
    assert.deepEqual(two.received.map(nameOf), ["heartbeat 1", "heartbeat 2", "heartbeat 3"]);
    one.transport.send([large]);
    await until(() => two.received.length === 4, "the whole of it arrived");
    assert.deepEqual(two.received.slice(3), [large]);
  });

  test("out-of-order parts close the connection, and deliver nothing", async () => {
    await using two = await TestMember.start(2n);
    two.transport.setPeers(new Map([[1n, { peerUrls: ["http://127.0.0.1:9"] }]]));
    const parts = new MessageParts(append(1n, 2n, 1, 100_000), { partBytes: 20_000 });
    const [first, second, third] = [parts.next(), parts.next(), parts.next()];
    const cases: [Buffer[], RegExp][] = [
      [[second], /expected offset 0, not 20000/],
      [[first, third], /expected offset 20000, not 40000/],
      [[first, second, first], /expected offset 40000, not 0/],
    ];
    for (const [frames, reason] of cases) {
      const channel = await dialAs(1n, two);
      for (const frame of frames) channel.write(frame);
      await channel.closed;
      await until(() => two.logged("closed connection from peer").length === 1, "it was logged");
      assert.match(String(two.logged("closed connection from peer")[0]?.reason), reason);
      two.lines.length = 0;
      two.transport.setPeers(new Map());
      two.transport.setPeers(new Map([[1n, { peerUrls: ["http://127.0.0.1:9"] }]]));
    }
    assert.deepEqual(two.received, []);
  });

  test("a part of the default size fits into a frame", () => {
    const part = new MessageParts(append(1n, 2n, 1, MIB), PEER_LIMITS).next();
    assert.ok(part.length - FRAME_HEADER_BYTES <= FRAME_PAYLOAD_BYTES_MAX);
  });
});
