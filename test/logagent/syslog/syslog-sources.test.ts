import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { messagesOf } from "../../../conf/problems.ts";
import { eventually } from "../../support/process.ts";
import { asLines, numbered, SLOW, SyslogBed } from "./syslog-bed.ts";

const MIB = 1024 * 1024;

function filesOf(bed: SyslogBed, ending = ""): string[] {
  const folder = join(bed.buffers, `tcp-127.0.0.1-${bed.port}`);
  return readdirSync(folder)
    .filter((name) => name.endsWith(ending))
    .map((name) => join(folder, name));
}

/** Leaves these messages in the buffer of a topic that takes nothing. */
async function buffered(bed: SyslogBed, messages: readonly string[], more = {}): Promise<void> {
  bed.sink.closeTopic("t");
  await bed.apply(bed.entry("tcp", more));
  await once((await bed.connect()).end(asLines(messages)), "close");
}

test("a JSON record has the parts of its message; filters and redaction see it whole", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(
    bed.entry("tcp", {
      format: "json",
      exclude: [" cron "],
      redact: [{ pattern: 'b="secret"', replacement: 'b="***"' }],
    }),
  );
  (await bed.connect()).end(
    '<78>1 - db1 cron - - - a\n<11>1 2026-01-02T03:04:05Z db1 pg 7 - [a b="secret"] a text',
  );
  const [line = ""] = await eventually(
    () => (bed.sink.lines().length > 0 ? bed.sink.lines() : assert.fail()),
    SLOW,
  );
  const { time, line: text, attributes, path } = JSON.parse(line);
  assert.deepEqual(
    [time, text, path],
    ["2026-01-02T03:04:05.000Z", "a text", `syslog:tcp://127.0.0.1:${bed.port}`],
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
  assert.equal(bed.status.linesDropped, 1);
});

test("health checks make no record and no problem", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  (await bed.connect()).resetAndDestroy();
  await once((await bed.connect()).end("\r\n"), "close");
  (await bed.connect()).end("<13>a");
  await bed.arrived(["<13>a"]);
  assert.deepEqual([bed.status.problems, bed.losses], [[], []]);
});

test("a full buffer stops the reading of all connections, and each keeps its order", async () => {
  await using bed = await SyslogBed.open();
  bed.sink.closeTopic("t");
  await bed.apply(bed.entry("tcp", { bufferBytes: MIB }));
  const all = Array.from({ length: 60 }, (_, sender) => numbered(100, { bytes: 1_000, name: `s${sender}` }));
  const sockets = await Promise.all(all.slice(10).map(() => bed.connect()));
  for (const [index, socket] of sockets.entries()) socket.end(asLines(all[index] ?? []));
  await bed.problem(/buffer is full.*Senders wait/);
  for (const messages of all.slice(-10)) (await bed.connect()).end(asLines(messages));
  assert.ok(bed.status.bytesBehind < MIB + 128 * 1024, `${bed.status.bytesBehind} bytes were read`);
  assert.equal(
    filesOf(bed, ".seg").reduce((sum, file) => sum + statSync(file).size, 0),
    bed.status.bytesBehind,
  );

  bed.sink.openTopic("t");
  await eventually(() => assert.equal(bed.status.linesAcked, 6_000), SLOW);
  const bySender = Object.groupBy(bed.sink.lines(), (line) => line.split(" ")[0] ?? "");
  for (const [sender, messages] of all.entries()) assert.deepEqual(bySender[`<13>s${sender}`], messages);
  await eventually(() => assert.deepEqual([filesOf(bed, ".seg"), bed.status.problems], [[], []]), SLOW);
});

test("a sender with a connection for each message keeps its order while it waits", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  bed.isDiskFull = true;
  const messages = numbered(50);
  for (const message of messages) {
    await once((await bed.connect()).end(`${message}\n`), "finish");
    await bed.problem(/Senders wait/);
  }
  bed.isDiskFull = false;
  await bed.arrived(messages);
});

test("a full disk stops the reading, nothing is shipped that is not on it, and nothing is lost", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  bed.isDiskFull = true;
  const messages = numbered(8_000, { bytes: 1_000 });
  (await bed.connect()).end(asLines(messages));
  await bed.problem(/Cannot write to .*ENOSPC.*Senders wait/);
  assert.ok(bed.status.bytesBehind < 2 * MIB);
  assert.deepEqual(bed.sink.lines(), []);
  bed.isDiskFull = false;
  await bed.arrived(messages);
});

test("unfinished messages of many connections are passed on when they take too much memory", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  for (let sender = 0; sender < 80; sender++) (await bed.connect()).write(Buffer.alloc(MIB / 2, "x"));
  await eventually(() => assert.equal(bed.status.bytesAcked, 40 * MIB), SLOW);
  assert.deepEqual(bed.losses, []);
});

test("at its limit of connections a port closes silent ones, and loses nothing", async () => {
  await using bed = await SyslogBed.open({ descriptors: 4 * 20 });
  await bed.apply(bed.entry("tcp"));
  const messages = numbered(30);
  for (const message of messages) {
    const socket = await eventually(() => bed.connect(), SLOW);
    socket.write(`${message}\n`);
    await eventually(() => assert.ok(bed.sink.lines().includes(message)), { ...SLOW, intervalMs: 2 });
  }
  await bed.arrived(messages);
  assert.ok(bed.logged.lines.some(({ problem }) => /more than 20 connections/.test(String(problem))));
});

test("a change of the topic keeps the connection, and sends what was not acknowledged with the same pos", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  bed.sink.autoAck = false;
  const socket = await bed.connect();
  socket.write("<13>a\n<13>b\n<13>c");
  await bed.arrived(["<13>a", "<13>b"]);
  await bed.apply(bed.entry("tcp", { topic: "u" }));
  socket.write("d\n");
  await bed.arrived(["<13>a", "<13>b", "<13>cd"], "u");
  const [first, , again] = bed.sink.arrived;
  assert.deepEqual([again?.fileId, again?.offset], [first?.fileId, first?.offset]);
  assert.equal(socket.readableEnded, false);
});

test("a stop reads what a sender still writes, also into a full buffer, and the next start ships it", async () => {
  await using bed = await SyslogBed.open();
  bed.sink.closeTopic("t");
  await bed.apply(bed.entry("tcp", { bufferBytes: MIB }));
  const messages = numbered(2_000, { bytes: 1_000 });
  const socket = await bed.connect();
  socket.write(asLines(messages));
  await bed.problem(/buffer is full/);
  const limit = new AbortController();
  const stopped = bed.stop(limit.signal);
  await once(socket, "end");
  await once(socket.end("<13>last words"), "close");
  await eventually(
    () =>
      assert.deepEqual(
        messagesOf(bed.status.problems).filter((one) => /buffer/.test(one)),
        [],
      ),
    SLOW,
  );
  limit.abort();
  await stopped;
  bed.sink.openTopic("t");
  await bed.start();
  await bed.apply(bed.entry("tcp"));
  await bed.arrived([...messages, "<13>last words"]);
  assert.deepEqual(bed.losses, []);
});

test("a stop that can't wait for a connection records a loss", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  (await bed.connect()).write("<13>a\n<13>b");
  await bed.arrived(["<13>a"]);
  await bed.stop();
  await bed.start();
  await bed.apply(bed.entry("tcp"));
  await bed.arrived(["<13>a", "<13>b"]);
  assert.deepEqual(
    bed.losses.map(({ to, reason }) => [to, reason]),
    [["unknown", "syslog: connections were closed before their end (1)"]],
  );
});

test("the buffer of a removed entry is shipped by its rules, also after a restart, and then it is gone", async () => {
  await using bed = await SyslogBed.open();
  await buffered(bed, ["<13>a secret"], { redact: [{ pattern: "secret" }] });
  await bed.apply();
  await assert.rejects(bed.connect(), { code: "ECONNREFUSED" });
  await bed.problem(/Cannot finish the buffer of an entry that is removed/);
  await bed.stop();
  await bed.start();
  await bed.apply();
  await bed.problem(/Cannot finish the buffer/);
  bed.sink.openTopic("t");
  await bed.arrived(["<13>a ***"]);
  await eventually(() => assert.deepEqual([bed.statuses, filesOf(bed)], [[], []]), SLOW);
});

test("an entry that comes back takes over its buffer", async () => {
  await using bed = await SyslogBed.open();
  await buffered(bed, ["<13>a"]);
  await bed.apply();
  await bed.apply(bed.entry("tcp", { topic: "u" }));
  (await bed.connect()).end("<13>b");
  await bed.arrived(["<13>a", "<13>b"], "u");
  assert.equal(bed.status.topic, "u");
});

test("a buffer whose entry is not known any more is a problem that says what to do", async () => {
  await using bed = await SyslogBed.open();
  await buffered(bed, ["<13>a"]);
  await bed.stop();
  rmSync(filesOf(bed, ".json")[0] as string);
  bed.sink.openTopic("t");
  await bed.start();
  await bed.apply();
  await bed.problem(/Add an entry that listens on tcp:\/\/127.0.0.1:\d+ to ship it/);
  await bed.apply(bed.entry("tcp"));
  await bed.arrived(["<13>a"]);
  assert.deepEqual(bed.status.problems, []);
});

test("damage in the buffer is a loss record of its bytes", async () => {
  await using bed = await SyslogBed.open();
  await buffered(bed, ["<13>a"]);
  await bed.stop();
  const [segment = ""] = filesOf(bed, ".seg");
  const bytes = readFileSync(segment);
  writeFileSync(segment, bytes.fill("b", bytes.length - 1));
  bed.sink.openTopic("t");
  await bed.start();
  await bed.apply(bed.entry("tcp"));
  (await bed.connect()).end("<13>c");
  await bed.arrived(["<13>c"]);
  assert.deepEqual(
    bed.losses.map(({ from, to, reason }) => [from, to, reason]),
    [[0, bytes.length, "syslog: the buffer is damaged"]],
  );
  assert.equal(bed.status.bytesLost, bytes.length);
});

test("a port that is in use is a problem, and is tried again", async () => {
  await using bed = await SyslogBed.open();
  const other = createServer().listen(bed.port, "127.0.0.1");
  await once(other, "listening");
  await bed.apply(bed.entry("tcp"));
  await bed.problem(/the port is in use. Stop what "ss -lnpt sport = :\d+" shows/);
  other.close();
  await bed.problem(/^$/);
  (await bed.connect()).end("<13>a");
  await bed.arrived(["<13>a"]);
});

test("a machine that is cloned while it runs gives its next messages another id", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  const socket = await bed.connect();
  socket.write("<13>a\n");
  await bed.arrived(["<13>a"]);
  bed.renewIds();
  socket.write("<13>b\n");
  await bed.arrived(["<13>a", "<13>b"]);
  assert.notEqual(bed.sink.arrived[0]?.fileId, bed.sink.arrived[1]?.fileId);
});

test("a buffer of a removed entry that can't be listed is a problem, and is shipped when it can", async () => {
  await using bed = await SyslogBed.open();
  await buffered(bed, ["<13>a"]);
  await bed.stop();
  bed.areFoldersLocked = true;
  bed.sink.openTopic("t");
  await bed.start();
  await bed.apply();
  await bed.problem(/Cannot open the buffer .*EACCES/);
  bed.areFoldersLocked = false;
  await bed.arrived(["<13>a"]);
});

test("a wrong octet count is a problem that names the sender, and the later messages are records", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  (await bed.connect()).end("9 <14>first8 <14>too long7 <14>one7 <14>two");
  await eventually(() => assert.deepEqual(bed.sink.lines().slice(-2), ["<14>one", "<14>two"]), SLOW);
  assert.deepEqual(
    bed.status.problems.map(({ code, params }) => [code, params]),
    [["syslog-wrong-count", { peer: "127.0.0.1" }]],
  );
});
