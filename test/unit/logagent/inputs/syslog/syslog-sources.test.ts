import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { FlushSchedule } from "../../../../../logagent/outputs/flush-schedule.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { eventually } from "../../../../support/process.ts";
import { asLines, numbered, SLOW, SyslogFixture } from "./syslog-fixture.ts";

const MIB = 1024 * 1024;

function filesOf(fixture: SyslogFixture, ending = ""): string[] {
  const folder = join(fixture.buffers, `tcp-127.0.0.1-${fixture.port}`);
  return readdirSync(folder)
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name));
}

/** Leaves these messages in the buffer of a blocked topic. */
async function buffered(fixture: SyslogFixture, messages: readonly string[], more = {}): Promise<void> {
  fixture.sink.closeTopic("t");
  await fixture.apply(fixture.entry("tcp", more));
  await once((await fixture.connect()).end(asLines(messages)), "close");
}

test("messages wait for the flush interval only while their buffer has room", async () => {
  const clock = new ManualClock();
  const flush = new FlushSchedule(clock, 10_000);
  await using fixture = await SyslogFixture.open({ flush });
  await fixture.apply(fixture.entry("tcp", { bufferBytes: MIB }));
  const socket = await fixture.connect();
  const isSentAtOnce = async (messages: readonly string[]) => {
    clock.advance(1);
    const count = fixture.sink.lines().length + messages.length;
    socket.write(asLines(messages));
    await eventually(() => assert.equal(fixture.sink.lines().length, count), SLOW);
    return flush.dueMs(clock.monotonicMs()) === clock.monotonicMs();
  };
  assert.equal(await isSentAtOnce(["first"]), true);
  assert.equal(await isSentAtOnce(["second"]), false);
  assert.equal(await isSentAtOnce(Array.from({ length: 500 }, () => "x".repeat(1_000))), true);
});

test("a rule that masks a part of an attribute does not keep another from masking all of it", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(
    fixture.entry("tcp", {
      format: "json",
      redact: [{ fields: ["host"] }, { pattern: "-12 ", replacement: "-x " }],
    }),
  );
  (await fixture.connect()).end("<11>1 2026-01-02T03:04:05Z web-12 pg 7 - - text");
  const line = await eventually(() => fixture.sink.lines()[0] ?? assert.fail(), SLOW);
  assert.equal(JSON.parse(line).attributes.host, "***");
});

test("a secret is masked in both pieces of a message that exceeds the size limit", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(
    fixture.entry("tcp", { maxLineBytes: 2 ** 21, redact: [{ pattern: "\\b\\d{16}\\b" }] }),
  );
  const head = `<13>${"x".repeat(2 ** 20 - 13)} `;
  (await fixture.connect()).end(`${head}4111111111111111 ok\n<13>at 12`);
  const lines = await eventually(
    () => (fixture.sink.lines().length === 3 ? fixture.sink.lines() : assert.fail()),
    SLOW,
  );
  assert.deepEqual(
    lines.map((line) => line.slice(-9)),
    ["xxxxx ***", "*** ok", "<13>at 12"],
  );
});

test("a JSON record has the parsed fields, while filters and redaction see the whole message", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(
    fixture.entry("tcp", {
      format: "json",
      exclude: [" cron "],
      redact: [{ pattern: 'b="secret"', replacement: 'b="***"' }],
    }),
  );
  (await fixture.connect()).end(
    '<78>1 - db1 cron - - - a\n<11>1 2026-01-02T03:04:05Z db1 pg 7 - [a b="secret"] a text',
  );
  const [line = ""] = await eventually(
    () => (fixture.sink.lines().length > 0 ? fixture.sink.lines() : assert.fail()),
    SLOW,
  );
  const { time, line: text, attributes, path } = JSON.parse(line);
  assert.deepEqual(
    [time, text, path],
    ["2026-01-02T03:04:05.000Z", "a text", `syslog:tcp://127.0.0.1:${fixture.port}`],
  );
  assert.deepEqual(attributes, {
    priority: 3,
    facility: 1,
    host: "db1",
    app: "pg",
    pid: "7",
    structuredData: { a: { b: "***" } },
    peer: "127.0.0.1",
  });
  assert.equal(fixture.status.linesDropped, 1);
});

test("health checks produce no record and no problem", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  (await fixture.connect()).resetAndDestroy();
  await once((await fixture.connect()).end("\r\n"), "close");
  (await fixture.connect()).end("<13>a");
  await fixture.arrived(["<13>a"]);
  assert.deepEqual([fixture.status.problems, fixture.losses], [[], []]);
});

test("a full buffer pauses all connections, and each keeps its order [slow]", async () => {
  await using fixture = await SyslogFixture.open();
  fixture.sink.closeTopic("t");
  await fixture.apply(fixture.entry("tcp", { bufferBytes: MIB }));
  const all = Array.from({ length: 60 }, (_, sender) => numbered(100, { bytes: 1_000, name: `s${sender}` }));
  const sockets = await Promise.all(all.slice(10).map(() => fixture.connect()));
  for (const [index, socket] of sockets.entries()) socket.end(asLines(all[index] ?? []));
  await fixture.problem(/buffer is full.*Senders are blocked/);
  for (const messages of all.slice(-10)) (await fixture.connect()).end(asLines(messages));
  // The last messages may still be on their way to the disk.
  await eventually(() => {
    assert.equal(
      filesOf(fixture, ".seg").reduce((sum, file) => sum + statSync(file).size, 0),
      fixture.status.bytesBehind,
    );
  }, SLOW);
  assert.ok(fixture.status.bytesBehind < MIB + 128 * 1024, `${fixture.status.bytesBehind} bytes were read`);

  fixture.sink.openTopic("t");
  await eventually(() => assert.equal(fixture.status.linesAcked, 6_000), SLOW);
  const bySender = Object.groupBy(fixture.sink.lines(), (line) => line.split(" ")[0] ?? "");
  for (const [sender, messages] of all.entries()) assert.deepEqual(bySender[`<13>s${sender}`], messages);
  await eventually(
    () => assert.deepEqual([filesOf(fixture, ".seg"), fixture.status.problems], [[], []]),
    SLOW,
  );
});

test("a sender that opens a connection per message keeps its order while paused", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  fixture.isDiskFull = true;
  const messages = numbered(50);
  for (const message of messages) {
    await once((await fixture.connect()).end(`${message}\n`), "finish");
    await fixture.problem(/Senders are blocked/);
  }
  fixture.isDiskFull = false;
  await fixture.arrived(messages);
});

test("a full disk pauses reading, nothing is shipped before it is on disk, and nothing is lost [slow]", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  fixture.isDiskFull = true;
  const messages = numbered(8_000, { bytes: 1_000 });
  (await fixture.connect()).end(asLines(messages));
  await fixture.problem(/Cannot write to .*ENOSPC.*Senders are blocked/);
  assert.ok(fixture.status.bytesBehind < 2 * MIB);
  assert.deepEqual(fixture.sink.lines(), []);
  fixture.isDiskFull = false;
  await fixture.arrived(messages);
});

test("partial messages of many connections are flushed when they use too much memory [slow]", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  for (let sender = 0; sender < 80; sender++) (await fixture.connect()).write(Buffer.alloc(MIB / 2, "x"));
  await eventually(() => assert.equal(fixture.status.bytesAcked, 40 * MIB), SLOW);
  assert.deepEqual(fixture.losses, []);
});

test("at its connection limit, a port closes idle connections and loses nothing", async () => {
  await using fixture = await SyslogFixture.open({ descriptors: 4 * 20 });
  await fixture.apply(fixture.entry("tcp"));
  const messages = numbered(30);
  for (const message of messages) {
    const socket = await eventually(() => fixture.connect(), SLOW);
    socket.write(`${message}\n`);
    await eventually(() => assert.ok(fixture.sink.lines().includes(message)), { ...SLOW, intervalMs: 2 });
  }
  await fixture.arrived(messages);
  assert.ok(fixture.logged.lines.some(({ problem }) => /more than 20 connections/.test(String(problem))));
});

test("a topic change keeps the connection, and resends unacknowledged messages with the same pos", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  fixture.sink.autoAck = false;
  const socket = await fixture.connect();
  socket.write("<13>a\n<13>b\n<13>c");
  await fixture.arrived(["<13>a", "<13>b"]);
  await fixture.apply(fixture.entry("tcp", { topic: "u" }));
  socket.write("d\n");
  await fixture.arrived(["<13>a", "<13>b", "<13>cd"], "u");
  const [first, , again] = fixture.sink.arrived;
  assert.deepEqual([again?.fileId, again?.offset], [first?.fileId, first?.offset]);
  assert.equal(socket.readableEnded, false);
});

test("a stop drains the connections, even into a full buffer, and the next start ships the messages", async () => {
  await using fixture = await SyslogFixture.open();
  fixture.sink.closeTopic("t");
  await fixture.apply(fixture.entry("tcp", { bufferBytes: MIB }));
  const messages = numbered(2_000, { bytes: 1_000 });
  const socket = await fixture.connect();
  socket.write(asLines(messages));
  await fixture.problem(/buffer is full/);
  const limit = new AbortController();
  const stopped = fixture.stop(limit.signal);
  await once(socket, "end");
  await once(socket.end("<13>last words"), "close");
  await eventually(
    () =>
      assert.deepEqual(
        messagesOf(fixture.status.problems).filter((one) => /buffer/.test(one)),
        [],
      ),
    SLOW,
  );
  limit.abort();
  await stopped;
  fixture.sink.openTopic("t");
  await fixture.start();
  await fixture.apply(fixture.entry("tcp"));
  await fixture.arrived([...messages, "<13>last words"]);
  assert.deepEqual(fixture.losses, []);
});

test("a stop that can't wait for a connection records a loss", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  (await fixture.connect()).write("<13>a\n<13>b");
  await fixture.arrived(["<13>a"]);
  await fixture.stop();
  await fixture.start();
  await fixture.apply(fixture.entry("tcp"));
  await fixture.arrived(["<13>a", "<13>b"]);
  assert.deepEqual(
    fixture.losses.map(({ to, reason }) => [to, reason]),
    [["unknown", "syslog: connections were closed before their end (1)"]],
  );
});

test("the buffer of a removed entry is shipped with its rules, even after a restart, and then deleted", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["<13>a secret"], { redact: [{ pattern: "secret" }] });
  await fixture.apply();
  await assert.rejects(fixture.connect(), { code: "ECONNREFUSED" });
  await fixture.problem(/Cannot drain the buffer \S+ of a removed entry/);
  await fixture.stop();
  await fixture.start();
  await fixture.apply();
  await fixture.problem(/Cannot drain the buffer/);
  fixture.sink.openTopic("t");
  await fixture.arrived(["<13>a ***"]);
  await eventually(() => assert.deepEqual([fixture.statuses, filesOf(fixture)], [[], []]), SLOW);
});

test("an entry that comes back takes over its buffer", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["<13>a"]);
  await fixture.apply();
  await fixture.apply(fixture.entry("tcp", { topic: "u" }));
  (await fixture.connect()).end("<13>b");
  await fixture.arrived(["<13>a", "<13>b"], "u");
  assert.equal(fixture.status.topic, "u");
});

test("a buffer whose entry is unknown is a problem that suggests a fix", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["<13>a"]);
  await fixture.stop();
  rmSync(filesOf(fixture, ".json")[0] as string);
  fixture.sink.openTopic("t");
  await fixture.start();
  await fixture.apply();
  await fixture.problem(/Cannot ship the messages for tcp:\/\/127.0.0.1:\d+ that remain in /);
  await fixture.apply(fixture.entry("tcp"));
  await fixture.arrived(["<13>a"]);
  assert.deepEqual(fixture.status.problems, []);
});

test("damage in the buffer is recorded as a loss of its bytes", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["<13>a"]);
  await fixture.stop();
  const [segment = ""] = filesOf(fixture, ".seg");
  const bytes = readFileSync(segment);
  writeFileSync(segment, bytes.fill("b", bytes.length - 1));
  fixture.sink.openTopic("t");
  await fixture.start();
  await fixture.apply(fixture.entry("tcp"));
  (await fixture.connect()).end("<13>c");
  await fixture.arrived(["<13>c"]);
  assert.deepEqual(
    fixture.losses.map(({ from, to, reason }) => [from, to, reason]),
    [[0, bytes.length, "syslog: the buffer is damaged"]],
  );
  assert.equal(fixture.status.bytesLost, bytes.length);
});

test("a port that is in use is a problem, and is retried", async () => {
  await using fixture = await SyslogFixture.open();
  const other = createServer().listen(fixture.port, "127.0.0.1");
  await once(other, "listening");
  await fixture.apply(fixture.entry("tcp"));
  await fixture.problem(
    /the port is in use. Choose another port, or stop the program that "ss -lnpt sport = :\d+" shows/,
  );
  other.close();
  await fixture.problem(/^$/);
  (await fixture.connect()).end("<13>a");
  await fixture.arrived(["<13>a"]);
});

test("a machine that is cloned while running uses a new id for later messages", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  const socket = await fixture.connect();
  socket.write("<13>a\n");
  await fixture.arrived(["<13>a"]);
  fixture.renewIds();
  socket.write("<13>b\n");
  await fixture.arrived(["<13>a", "<13>b"]);
  assert.notEqual(fixture.sink.arrived[0]?.fileId, fixture.sink.arrived[1]?.fileId);
});

test("a buffer of a removed entry that can't be listed is a problem, and is shipped when it can", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["<13>a"]);
  await fixture.stop();
  fixture.areFoldersLocked = true;
  fixture.sink.openTopic("t");
  await fixture.start();
  await fixture.apply();
  await fixture.problem(/Cannot open the buffer .*EACCES/);
  fixture.areFoldersLocked = false;
  await fixture.arrived(["<13>a"]);
});

test("a wrong octet count is a problem that names the sender, and later messages still arrive", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  (await fixture.connect()).end("9 <14>first8 <14>too long7 <14>one7 <14>two");
  await eventually(() => assert.deepEqual(fixture.sink.lines().slice(-2), ["<14>one", "<14>two"]), SLOW);
  assert.deepEqual(
    fixture.status.problems.map(({ code, params }) => [code, params]),
    [["syslog-wrong-count", { peer: "127.0.0.1" }]],
  );
});

test("buffered messages hold the watermark, also after their entry is removed", async () => {
  await using fixture = await SyslogFixture.open();
  await buffered(fixture, ["one"]);
  const barrier = { wallMs: 1, monotonicMs: 1, isUrgent: false };
  const hasLags = (lags: readonly object[]) =>
    eventually(
      () =>
        assert.deepEqual(
          fixture.shippers.map((one) => one.watermark?.(barrier)),
          [{ scanned: barrier, lags }],
        ),
      SLOW,
    );
  await eventually(() => assert.ok(fixture.status.bytesBehind > 0), SLOW);
  await hasLags([{ passed: undefined }]);
  await fixture.apply();
  await hasLags([{ passed: undefined }]);
  await fixture.apply(fixture.entry("tcp"));
  fixture.sink.openTopic("t");
  await hasLags([]);
  assert.deepEqual(fixture.sink.lines(), ["one"]);
});
