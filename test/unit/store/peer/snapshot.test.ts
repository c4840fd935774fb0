import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { crc32c } from "@node-rs/crc32";
import { systemLater } from "../../../../base/async/clock.ts";
import { openChannel } from "../../../../store/peer/dial.ts";
import { encodeFrame, FRAME_TYPE } from "../../../../store/peer/frame.ts";
import { encodeMessage } from "../../../../store/peer/message-codec.ts";
import { PEER_LIMITS } from "../../../../store/peer/peer-limits.ts";
import type { TcpTransportOptions } from "../../../../store/peer/tcp-transport.ts";
import type { SnapshotContent } from "../../../../store/peer/transport.ts";
import type { SnapshotMessage } from "../../../../store/raft/types.ts";
import { until } from "../../../support/process.ts";
import { CLUSTER, heartbeat, pair, TestMember } from "./peer-fixture.ts";

const MIB = 1024 * 1024;
const never = new AbortController().signal;

function snapshotTo(to: bigint): SnapshotMessage {
  const confState = {
    voters: [1n, 2n],
    votersOutgoing: [],
    learners: [9n],
    learnersNext: [],
    autoLeave: false,
  };
  return { kind: "snapshot", from: 1n, to, term: 4, snapshot: { term: 3, index: 1_000, confState } };
}

const SNAPSHOT = snapshotTo(2n);

/** Lazily generated content that records how much was read and whether it was closed. */
class GeneratedContent implements SnapshotContent {
  readonly bytes: number;
  readonly body: AsyncIterable<Uint8Array>;
  pulledBytes = 0;
  crc = 0;
  isClosed = false;

  /** `claimed` overrides the advertised length. */
  constructor(bytes: number, options: { readonly claimed?: number; readonly pieceBytes?: number } = {}) {
    this.bytes = options.claimed ?? bytes;
    this.body = this.#generate(bytes, options.pieceBytes ?? MIB);
  }

  async *#generate(bytes: number, pieceBytes: number): AsyncGenerator<Uint8Array> {
    try {
      for (let at = 0; at < bytes; at += pieceBytes) {
        const piece = Buffer.alloc(Math.min(pieceBytes, bytes - at), at / pieceBytes);
        this.pulledBytes += piece.length;
        this.crc = crc32c(piece, this.crc);
        yield piece;
      }
    } finally {
      this.isClosed = true;
    }
  }
}

/** Two connected members. `taken` summarizes the snapshots that the second receives. */
async function fixture(options: Partial<TcpTransportOptions> = {}) {
  const [one, two] = await pair(options);
  const taken = { messages: [] as SnapshotMessage[], bytes: 0, crc: 0, errors: [] as unknown[] };
  two.onSnapshot = async (message, body) => {
    try {
      for await (const piece of body) {
        taken.bytes += piece.byteLength;
        taken.crc = crc32c(piece, taken.crc);
      }
      taken.messages.push(message);
    } catch (error) {
      taken.errors.push(error);
      throw error;
    }
  };
  const close = async () => {
    await one.transport.close();
    await two.transport.close();
  };
  return { one, two, taken, [Symbol.asyncDispose]: close };
}

/** The receiver refuses the next snapshot until it has seen the connection close, which is later than the sender does. */
function transferClosed({ one, two }: Record<"one" | "two", TestMember>): Promise<void> {
  return until(
    () => one.countersOf(2n).activeConnections === 2 && two.countersOf(1n).activeConnections === 2,
    "only the connections for messages are left",
  );
}

suite("sendSnapshot()", () => {
  test("resolves when the receiver has accepted the whole snapshot", async () => {
    await using members = await fixture();
    const { one, two, taken } = members;
    for (const bytes of [0, 1, 5 * MIB + 17]) {
      taken.bytes = 0;
      taken.crc = 0;
      const content = new GeneratedContent(bytes, { pieceBytes: 700_001 });
      await one.transport.sendSnapshot(SNAPSHOT, content, { signal: never });
      assert.deepEqual([taken.bytes, taken.crc], [bytes, content.crc]);
      assert.equal(content.isClosed, true);
      await transferClosed(members);
    }
    assert.deepEqual(taken.messages, [SNAPSHOT, SNAPSHOT, SNAPSHOT]);
    assert.deepEqual([one.countersOf(2n).snapshotsSent, two.countersOf(1n).snapshotsReceived], [3, 3]);
  });

  test("heartbeats flow during a 200 MB transfer, and the receiver applies backpressure [slow]", async () => {
    await using members = await fixture();
    const { one, two } = members;
    const content = new GeneratedContent(200 * MIB);
    let bytes = 0;
    let crc = 0;
    let held = 0;
    two.onSnapshot = async (_message, body) => {
      for await (const piece of body) {
        bytes += piece.byteLength;
        crc = crc32c(piece, crc);
        if (bytes < (held + 1) * 50 * MIB || held === 3) continue;
        // The snapshot's buffers are full by now, and stay full until the heartbeats have arrived.
        held += 1;
        two.received.length = 0;
        for (let commit = 0; commit < 20; commit += 1) {
          one.transport.send([heartbeat(1n, 2n, commit)]);
          two.transport.send([heartbeat(2n, 1n, commit)]);
          await until(() => two.received.length === commit + 1, "the heartbeat arrived");
        }
        const onTheirWay = content.pulledBytes - bytes;
        assert.ok(onTheirWay < 20 * MIB, `${onTheirWay} bytes are on their way`);
      }
    };
    await one.transport.sendSnapshot(SNAPSHOT, content, { signal: never });
    assert.deepEqual([bytes, crc, held], [200 * MIB, content.crc, 3]);
    assert.equal(one.received.length, 60);
    assert.deepEqual([one.countersOf(2n).disconnects, one.countersOf(2n).droppedMessages], [0, 0]);
  });

  test("rejects with the signal's reason if aborted midway, and the receiver's body throws [slow]", async () => {
    await using members = await fixture();
    const { one, two, taken } = members;
    const content = new GeneratedContent(100 * MIB);
    const controller = new AbortController();
    const sent = one.transport.sendSnapshot(SNAPSHOT, content, controller);
    await until(() => taken.bytes > 10 * MIB, "some of it has arrived");
    const reason = new Error("the leader has stepped down");
    controller.abort(reason);
    await assert.rejects(sent, (error) => error === reason);
    assert.equal(content.isClosed, true);
    await until(() => taken.errors.length === 1, "the receiver knows");
    assert.match(String(taken.errors[0]), /PeerError: Connection with .* (?:was closed|failed)/);
    assert.deepEqual(taken.messages, []);
    assert.ok(taken.bytes < 100 * MIB);
    await until(() => two.countersOf(1n).snapshotReceiveFailures === 1, "it is counted");
    assert.equal(one.countersOf(2n).snapshotSendFailures, 1);
    assert.equal(one.transport.isActive(2n), true);
  });

  test("reads nothing if it is already aborted", async () => {
    await using members = await fixture();
    const content = new GeneratedContent(MIB);
    const reason = new Error("no longer wanted");
    const sent = members.one.transport.sendSnapshot(SNAPSHOT, content, { signal: AbortSignal.abort(reason) });
    await assert.rejects(sent, (error) => error === reason);
    assert.equal(content.pulledBytes, 0);
  });

  test("rejects promptly with the receiver's error if the receiver fails midway", async () => {
    await using members = await fixture();
    const { one, two } = members;
    two.onSnapshot = async (_message, body) => {
      for await (const _piece of body) throw new Error("Cannot write snapshot: no space left on device");
    };
    const content = new GeneratedContent(100 * MIB);
    await assert.rejects(one.transport.sendSnapshot(SNAPSHOT, content, { signal: never }), {
      code: "EPEERSNAPSHOT",
      message:
        "Cannot send snapshot at index 1000 to 2: the receiver rejected it: Cannot write snapshot: no space left on device",
    });
    assert.ok(content.pulledBytes < 50 * MIB, `${content.pulledBytes} bytes were read in vain`);
    assert.equal(content.isClosed, true);
    assert.match(String(two.logged("failed to receive a snapshot")[0]?.reason), /no space left/);
  });

  test("rejects if the receiver fails after the last byte", async () => {
    await using members = await fixture();
    const { one, two } = members;
    two.onSnapshot = async (_message, body) => {
      for await (const _piece of body);
      throw new Error("its checksum is another one");
    };
    await assert.rejects(one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(MIB), { signal: never }), {
      message: /the receiver rejected it: its checksum is another one$/,
    });
  });

  test("rejects if the receiver closes midway", async () => {
    await using members = await fixture();
    const { one, two, taken } = members;
    const content = new GeneratedContent(500 * MIB);
    const sent = one.transport.sendSnapshot(SNAPSHOT, content, { signal: never });
    const rejected = assert.rejects(sent, { code: "EPEERSNAPSHOT" });
    await until(() => taken.bytes > 5 * MIB, "some of it has arrived");
    await two.transport.close();
    await rejected;
    assert.equal(content.isClosed, true);
    assert.equal(taken.errors.length, 1);
  });

  test("rejects if the peer is removed midway", async () => {
    await using members = await fixture();
    const { one, taken } = members;
    const sent = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(500 * MIB), { signal: never });
    const rejected = assert.rejects(sent, { message: /The peer was removed, or this member is stopping/ });
    await until(() => taken.bytes > 5 * MIB, "some of it has arrived");
    one.setPeers();
    await rejected;
    await until(() => taken.errors.length === 1, "the receiver knows");
  });

  test("rejects without reading the body for an unknown or unreachable peer", async () => {
    await using one = await TestMember.start(1n);
    one.setPeers([2n, "http://127.0.0.1:9"]);
    for (const to of [2n, 3n]) {
      const content = new GeneratedContent(MIB);
      await assert.rejects(one.transport.sendSnapshot(snapshotTo(to), content, { signal: never }), {
        code: "EPEERSNAPSHOT",
      });
      assert.equal(content.pulledBytes, 0);
    }
  });

  test("rejects content whose length differs from the advertised one", async () => {
    await using members = await fixture();
    const { one, taken } = members;
    for (const claimed of [3 * MIB - 1, 3 * MIB + 1]) {
      const content = new GeneratedContent(3 * MIB, { claimed });
      const sent = one.transport.sendSnapshot(SNAPSHOT, content, { signal: never });
      await assert.rejects(sent, { code: "EPEERSNAPSHOT", message: /3145728 bytes/ });
      await transferClosed(members);
    }
    await until(() => taken.errors.length === 2, "the receiver knows");
    assert.deepEqual(taken.messages, []);
  });

  test("rejects if reading the content fails", async () => {
    await using members = await fixture();
    const body = (async function* () {
      yield Buffer.alloc(MIB);
      throw new Error("EIO: i/o error, read");
    })();
    await assert.rejects(
      members.one.transport.sendSnapshot(SNAPSHOT, { bytes: 2 * MIB, body }, { signal: never }),
      {
        message: "Cannot send snapshot at index 1000 to 2: EIO: i/o error, read",
      },
    );
    await until(() => members.taken.errors.length === 1, "the receiver knows");
  });

  test("refuses a second concurrent snapshot from the same peer", async () => {
    await using members = await fixture();
    const { one, two, taken } = members;
    const go = Promise.withResolvers<void>();
    const take = two.onSnapshot;
    two.onSnapshot = async (message, body) => {
      await go.promise;
      await take(message, body);
    };
    const first = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(MIB), { signal: never });
    await until(() => two.countersOf(1n).activeConnections === 3, "the first has begun");
    const second = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(MIB), { signal: never });
    await assert.rejects(second, { message: /peer 2 is already receiving a snapshot from this member$/ });
    go.resolve();
    await first;
    assert.deepEqual([taken.messages, taken.bytes], [[SNAPSHOT], MIB]);
  });
});

suite("a stalled snapshot", () => {
  test("times out if the receiver does not read", async () => {
    await using members = await fixture({ limits: { snapshotStallMs: 100 } });
    const { one, two } = members;
    const end = Promise.withResolvers<void>();
    two.onSnapshot = () => end.promise;
    const sent = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(100 * MIB), { signal: never });
    await assert.rejects(sent, { message: /to 2: the transfer stalled for 100 ms$/ });
    end.reject(new Error("the test is over"));
  });

  test("times out if its source stops producing", async () => {
    await using members = await fixture({ limits: { snapshotStallMs: 100 } });
    const { one, taken } = members;
    const end = Promise.withResolvers<void>();
    const body = (async function* () {
      yield Buffer.alloc(1_000);
      await end.promise;
    })();
    const sent = one.transport.sendSnapshot(SNAPSHOT, { bytes: 2_000, body }, { signal: never });
    await assert.rejects(sent, { code: "EPEERSNAPSHOT", message: /the transfer stalled for 100 ms/ });
    await until(() => taken.errors.length === 1, "the receiver knows");
    end.resolve();
  });

  test("does not time out while the receiver sends keepalives", async () => {
    await using members = await fixture({ limits: { snapshotStallMs: 50 } });
    const { one, two } = members;
    const go = Promise.withResolvers<void>();
    two.onSnapshot = async (_message, body) => {
      for await (const _piece of body);
      await go.promise;
    };
    const sent = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(MIB), { signal: never });
    const before = one.countersOf(2n).receivedBytes;
    // Wait for many more keepalives than STALL_CHECKS.
    await until(() => one.countersOf(2n).receivedBytes - before > 9 * 40, "it says so again and again");
    go.resolve();
    await sent;
  });

  test("times out after snapshotInstallMs despite keepalives", async () => {
    await using members = await fixture({ limits: { snapshotStallMs: 100, snapshotInstallMs: 150 } });
    const { one, two } = members;
    const end = Promise.withResolvers<void>();
    two.onSnapshot = async (_message, body) => {
      for await (const _piece of body);
      await end.promise;
    };
    const sent = one.transport.sendSnapshot(SNAPSHOT, new GeneratedContent(MIB), { signal: never });
    await assert.rejects(sent, { message: /the receiver did not install it within 150 ms$/ });
    end.reject(new Error("the test is over"));
  });
});

suite("receiving a snapshot", () => {
  const START = encodeFrame(FRAME_TYPE.snapshotStart, (target) => {
    target.safeUint64(2_000);
    encodeMessage(SNAPSHOT, target);
  });
  const CHUNK = encodeFrame(FRAME_TYPE.snapshotChunk, (target) => target.bytes(Buffer.alloc(1_000)));
  const END = encodeFrame(FRAME_TYPE.snapshotEnd, (target) => target.safeUint64(2_000));
  const other = encodeFrame(FRAME_TYPE.snapshotStart, (target) => {
    target.safeUint64(2_000);
    encodeMessage({ ...SNAPSHOT, from: 3n }, target);
  });
  const damaged = Buffer.from(CHUNK);
  damaged[500]! ^= 4;

  const cases: [string, Buffer[], RegExp][] = [
    ["one that is corrupted in transit", [START, CHUNK, damaged, END], /Cannot read frame: CRC mismatch/],
    ["one that ends too early", [START, CHUNK, END], /got 1000 bytes, expected 2000/],
    ["one that overruns its length", [START, CHUNK, CHUNK, CHUNK], /got 3000 bytes, expected 2000/],
    ["one without a start", [CHUNK], /unexpected frame of type 7/],
    ["one with two starts", [START, CHUNK, START], /unexpected frame of type 6/],
    ["one from another member", [other], /from 3 to 2: expected a snapshot from 1 to 2/],
    [
      "one with a malformed start",
      [encodeFrame(FRAME_TYPE.snapshotStart)],
      /Cannot decode a snapshot's start/,
    ],
  ];
  for (const [what, frames, reason] of cases) {
    test(`refuses ${what}, and tells the sender why`, async () => {
      await using two = await TestMember.start(2n);
      two.transport.setPeers(new Map([[1n, { peerUrls: ["http://127.0.0.1:9"] }]]));
      let taken = 0;
      two.onSnapshot = async (_message, body) => {
        for await (const _piece of body);
        taken += 1;
      };
      const channel = await openChannel(
        two.url,
        { kind: "snapshot", clusterId: CLUSTER, from: 1n, to: 2n, peerUrls: [] },
        {
          limits: PEER_LIMITS,
          later: systemLater,
          meter: { sentBytes: 0, receivedBytes: 0 },
          signal: never,
        },
      );
      channel.write(Buffer.concat(frames));
      const response = await channel.read();
      assert.equal(response.type, FRAME_TYPE.snapshotRefused);
      assert.match(response.body.toString("utf8", 2), reason);
      assert.equal(taken, 0);
      channel.end();
      await until(() => two.countersOf(1n).activeConnections === 0, "it is over");
    });
  }
});
