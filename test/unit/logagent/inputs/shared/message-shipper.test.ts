import assert from "node:assert/strict";
import { test } from "node:test";
import { type Clock, systemClock } from "../../../../../base/async/clock.ts";
import { entrySchema } from "../../../../../conf/collect/entry.ts";
import { messagesOf, problem } from "../../../../../conf/diagnostics/problems.ts";
import { ChunkPool } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { MessageShipper } from "../../../../../logagent/inputs/shared/message-shipper.ts";
import type { Message } from "../../../../../logagent/pipeline/messages/message.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { MemorySink } from "../../../../support/fakes/memory-sink.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { eventually } from "../../../../support/process.ts";

const DRAIN = { drain: true, signal: new AbortController().signal };
const STATS = { isStarting: false, unreadBytes: 0 };
const RICH: Partial<Message<number>> = {
  time: { seconds: 1_700_000_000, fraction: "000123" },
  attributes: { host: "db1", app: "pg", pid: "42", priority: 3, facility: 16, unit: "pg.service" },
};

function fixture(fields: object = {}, { autoAck = true, clock = systemClock as Clock } = {}) {
  const entry = entrySchema.parse({ path: "/messages", topic: "t", ...fields });
  const [sink, chunks, marks] = [new MemorySink({ autoAck }), new ChunkPool(), [] as number[]];
  const deps = { ip: "10.0.0.1", sink, chunks, clock, logger: recordedLog().log };
  const shipper = new MessageShipper<number>(entry, deps, {
    source: "messages",
    onAcked: (mark) => marks.push(mark),
  });
  return {
    shipper,
    sink,
    chunks,
    marks,
    positions: () => sink.arrived.map((one) => `${one.fileId}:${one.offset}`),
  };
}

function message(offset: number, text: string, more: Partial<Message<number>> = {}): Message<number> {
  return { source: "a", offset, bytes: Buffer.from(text), attributes: {}, mark: offset, ...more };
}

async function recordOf(fields: object, more = RICH) {
  const { shipper, sink } = fixture(fields);
  await shipper.ship([message(7, "hello", more)]);
  return JSON.parse(sink.lines()[0] ?? "");
}

test("MessageShipper.ship() makes one record of each message, whatever its offset", async () => {
  const { shipper, sink, marks, positions } = fixture();
  await shipper.ship([message(5, "a\nb"), message(6, ""), message(2 ** 40, "far"), message(3, "back")]);
  assert.deepEqual(sink.lines(), ["a\nb", "", "far", "back"]);
  assert.deepEqual(positions(), ["a:5", "a:6", `a:${2 ** 40}`, "a:3"]);
  assert.equal(marks.at(-1), 3);
  assert.partialDeepStrictEqual(shipper.status(STATS), { linesAcked: 4, bytesAcked: 10, bytesBehind: 0 });
});

test("MessageShipper reports a mark only when everything before it is acknowledged", async () => {
  const { shipper, sink, marks } = fixture({ exclude: ["noise"] }, { autoAck: false });
  await shipper.ship([message(1, "x"), message(2, "y")]);
  await shipper.ship([message(3, "z")]);
  await shipper.ship([message(4, "noise")]);
  shipper.advanceTo(9);
  sink.ack(1);
  sink.ack(0, 1);
  assert.deepEqual(marks, []);
  assert.equal(shipper.status(STATS).bytesBehind, 8);
  sink.ackAll();
  assert.deepEqual(marks, [2, 9]);
  assert.equal(shipper.status(STATS).linesDropped, 1);
});

test("MessageShipper redacts a long message before splitting it, and each part has its own pos", async () => {
  const { shipper, sink, marks, positions } = fixture(
    { maxLineBytes: 1024, redact: [{ pattern: "secret" }] },
    { autoAck: false },
  );
  await shipper.ship([message(1, `${"x".repeat(1021)}secret${"y".repeat(1030)}`), message(2, "next")]);
  assert.deepEqual(positions(), ["a:1", "a-2:1", "a-3:1", "a:2"]);
  assert.equal(sink.lines().join(""), `${"x".repeat(1021)}***${"y".repeat(1030)}next`);
  assert.deepEqual(
    sink.arrived.map(({ part }) => part?.isLast),
    [false, false, true, undefined],
  );
  sink.ack(0);
  sink.ack(0);
  assert.deepEqual(marks, []);
  sink.ack(0);
  assert.deepEqual(marks, [1]);
});

test("MessageShipper marks what it or the source has truncated", async () => {
  const { shipper, sink } = fixture({ maxLineBytes: 1024, longLines: "truncate" });
  await shipper.ship([message(1, "x".repeat(2000)), message(2, "begin", { skippedBytes: 13 })]);
  assert.deepEqual(sink.lines(), [`${"x".repeat(1013)}[truncated]`, "begin[truncated]"]);
  assert.partialDeepStrictEqual(shipper.status(STATS), { linesTruncated: 2, bytesTruncated: 1000 });
});

test("MessageShipper.ship() waits while the agent is short of memory", async () => {
  const { shipper, sink, chunks } = fixture();
  chunks.resize(0);
  const shipped = shipper.ship([message(1, "x")]);
  await new Promise(setImmediate);
  assert.deepEqual([sink.lines(), shipper.status(STATS).bytesBehind], [[], 1]);
  chunks.resize(1024 * 1024);
  await shipped;
  assert.deepEqual([sink.lines(), chunks.heldBytes], [["x"], 0]);
});

for (const [rateLimit, topSender] of [
  [{ linesPerSecond: 8 }, { name: "often", percent: 75 }],
  [{ bytesPerSecond: 2000 }, { name: "long", percent: 97 }],
] as const)
  test(`MessageShipper.status() names the sender that uses up ${JSON.stringify(rateLimit)}`, async () => {
    const { shipper } = fixture({ rateLimit }, { clock: new ManualClock() });
    const messages = Array.from({ length: 40 }, (_, n) =>
      n % 4 === 0
        ? message(n, "x".repeat(970), { sender: "long" })
        : message(n, "x".repeat(10), { sender: "often" }),
    );
    assert.equal(shipper.status(STATS).heldBy, undefined);
    const stopped = assert.rejects(shipper.ship(messages), /is stopping/);
    await eventually(() => assert.deepEqual(shipper.status(STATS).heldBy?.topSender, topSender));
    await shipper.stop(DRAIN);
    await stopped;
  });

test("MessageShipper.ship() honours the rate limit", async () => {
  let nowMs = 0;
  const clock = {
    monotonicMs: () => nowMs,
    wallMs: () => 0,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  const { shipper, sink } = fixture({ rateLimit: { linesPerSecond: 20 } }, { clock });
  await shipper.ship(Array.from({ length: 60 }, (_, i) => message(i, "x")));
  assert.deepEqual([sink.arrived.length, nowMs], [60, 2000]);
});

test("MessageShipper.stop() drains what the sink accepted, and never advances past the rest", async () => {
  const { shipper, sink, marks } = fixture({}, { autoAck: false });
  await shipper.ship([message(1, "taken")]);
  sink.closeTopic("t");
  const waiting = assert.rejects(shipper.ship([message(2, "not taken")]), /is stopping/);
  await new Promise(setImmediate);
  assert.equal(shipper.status(STATS).state, "waiting");
  const stopped = shipper.stop(DRAIN);
  await waiting;
  sink.ackAll();
  await stopped;
  assert.deepEqual(marks, [1]);
});

/** A shipper whose rules throw on the second of three messages while `bug.isThere` is set. */
async function stuck() {
  const clock = new ManualClock();
  const parts = fixture({ exclude: ["noise"], key: "field:host" }, { clock });
  const bug = { isThere: true };
  const attributes = {
    get host() {
      if (bug.isThere) throw new Error("a bug");
      return "db1";
    },
  };
  const shipped = parts.shipper.ship([message(1, "x"), message(2, "y", { attributes }), message(3, "noise")]);
  await eventually(() =>
    assert.match(messagesOf(parts.shipper.status(STATS).problems).join(), /a bug; it is tried again/),
  );
  return { ...parts, clock, bug, shipped };
}

test("MessageShipper retries a message on which its rules failed, and skips nothing", async () => {
  const { shipper, sink, chunks, marks, clock, bug, shipped } = await stuck();
  assert.deepEqual([sink.lines(), marks, chunks.heldBytes], [["x"], [1], 0]);
  bug.isThere = false;
  clock.advance(1_000);
  await shipped;
  assert.deepEqual([sink.lines(), marks.at(-1)], [["x", "y"], 3]);
  const { state, problems, linesDropped, bytesBehind } = shipper.status(STATS);
  assert.deepEqual([state, problems, linesDropped, bytesBehind], ["running", [], 1, 0]);
});

test("MessageShipper.stop() does not advance past a message on which its rules fail", async () => {
  const { shipper, marks, shipped } = await stuck();
  await Promise.all([assert.rejects(shipped, /is stopping/), shipper.stop(DRAIN)]);
  assert.deepEqual(marks, [1]);
});

test("MessageShipper retries a delivery on which the sink failed, and counts it once", async () => {
  const clock = { ...systemClock, sleep: async () => undefined };
  const { shipper, sink, marks } = fixture({ exclude: ["noise"] }, { clock, autoAck: false });
  await shipper.ship([message(1, "x")]);
  const deliver = sink.deliver;
  sink.deliver = async () => {
    sink.deliver = deliver;
    throw new Error("a bug");
  };
  await shipper.ship([message(2, "noise"), message(3, "y"), message(4, "noise")]);
  assert.deepEqual([sink.lines(), marks], [["x", "y"], []]);
  sink.ackAll();
  assert.deepEqual(marks, [2, 4]);
  assert.partialDeepStrictEqual(shipper.status(STATS), { linesDropped: 2, bytesBehind: 0 });
});

test("MessageShipper continues after a rejected record, and reports it", async () => {
  const { shipper, sink, marks } = fixture();
  sink.deliver = async ({ file, spans }) =>
    file.rejected(spans.from, spans.to, spans.count, { code: "MESSAGE_TOO_LARGE", message: "too large" });
  await shipper.ship([message(1, "x")]);
  assert.deepEqual(marks, [1]);
  assert.partialDeepStrictEqual(shipper.status(STATS), {
    linesRejected: 1,
    problems: [problem("lines-too-large", { topic: "t", error: "MESSAGE_TOO_LARGE", reason: "too large" })],
  });
});

test("MessageShipper takes a key from an attribute", async () => {
  const { shipper, sink } = fixture({ key: "field:host" });
  let keys: unknown;
  sink.deliver = async ({ spans }) => {
    keys = spans.keys;
  };
  await shipper.ship([message(1, "x", RICH), message(2, '{"host":"inner"}'), message(3, "none")]);
  assert.deepEqual(keys, [Buffer.from("db1"), Buffer.from("inner"), undefined]);
});

test("the logagent schema includes the message's time and its redacted attributes", async () => {
  const attributes = { priority: 3, journal: { TOKEN: ["a secret", "b"] } };
  assert.partialDeepStrictEqual(
    await recordOf({ format: "json", redact: [{ pattern: "secret" }] }, { ...RICH, attributes }),
    {
      time: "2023-11-14T22:13:20.000123Z",
      line: "hello",
      pos: "a:7",
      attributes: { priority: 3, journal: { TOKEN: ["a ***", "b"] } },
    },
  );
});

test("the ecs schema maps attributes to ECS names, unless a static field has the name", async () => {
  const record = await recordOf({ schema: "ecs", fields: { "process.name": "mine" } });
  assert.partialDeepStrictEqual(record, {
    "@timestamp": "2023-11-14T22:13:20.000123Z",
    host: { name: "db1" },
    log: {
      level: "err",
      syslog: { appname: "pg", priority: 131, severity: { code: 3 }, facility: { code: 16 } },
    },
    systemd: { unit: "pg.service" },
    "process.name": "mine",
  });
  assert.deepEqual(record.process, { pid: 42 });
});

test("the otel schema has the writer as the resource, and the severity", async () => {
  const [{ resource, scopeLogs }] = (await recordOf({ schema: "otel" })).resourceLogs;
  assert.partialDeepStrictEqual(resource.attributes, [
    { key: "host.name", value: { stringValue: "db1" } },
    { key: "service.name", value: { stringValue: "pg" } },
    { key: "process.pid", value: { intValue: "42" } },
  ]);
  assert.partialDeepStrictEqual(scopeLogs[0].logRecords[0], {
    timeUnixNano: "1700000000000123000",
    severityNumber: 17,
    severityText: "err",
  });
});
