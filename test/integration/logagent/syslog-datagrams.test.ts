import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { test } from "node:test";
import { promisify } from "node:util";
import { eventually } from "../../support/process.ts";
import { numbered, SLOW, SyslogFixture, UDP_HOST } from "../../unit/logagent/inputs/syslog/syslog-fixture.ts";

async function send(port: number, messages: readonly string[]): Promise<void> {
  await using socket = createSocket("udp4");
  const sendOne = promisify((message: string, done: (error: Error | null) => void) =>
    socket.send(message, port, UDP_HOST, done),
  );
  for (const message of messages) await sendOne(message);
}

/** The number of dropped datagrams, according to the loss records in the log. */
function droppedBy(fixture: SyslogFixture, who: RegExp): number {
  const reasons = fixture.logged.lines.map(
    ({ loss }) => (loss as { reason: string } | undefined)?.reason ?? "",
  );
  return reasons
    .filter((reason) => who.test(reason))
    .reduce((sum, reason) => sum + Number(/\((\d+)\)/.exec(reason)?.[1]), 0);
}

test("a datagram is one message, without its trailer", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("udp"));
  await send(fixture.port, ["<13>a\nb\n", "", "\n", "<13>c\0", "3 <1>d"]);
  await fixture.arrived(["<13>a\nb", "<13>c", "3 <1>d"]);
});

test("each datagram that arrives while the buffer is full is counted as lost", async () => {
  await using fixture = await SyslogFixture.open();
  fixture.sink.closeTopic("t");
  await fixture.apply(fixture.entry("udp", { bufferBytes: 1024 * 1024 }));
  for (const message of numbered(200, { bytes: 10_000 })) await send(fixture.port, [message]);
  await fixture.problem(/some were dropped because the disk buffer was full/);
  fixture.sink.openTopic("t");
  await eventually(
    () => assert.equal(fixture.status.linesAcked + droppedBy(fixture, /datagrams/), 200),
    SLOW,
  );
  assert.equal(fixture.status.bytesLost, droppedBy(fixture, /no room/) * 10_000);
});

test("each datagram that the kernel drops is counted as lost", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("udp"));
  // This process is blocked meanwhile, and no receive buffer holds 48 MB.
  const flood = `const socket = require("dgram").createSocket("udp4"); let left = 800;
    const next = () => (left-- > 0 ? socket.send(Buffer.alloc(60000, "x"), ${fixture.port}, "${UDP_HOST}", next) : socket.close()); next();`;
  execFileSync(process.execPath, ["-e", flood]);
  await fixture.problem(/the kernel dropped some.*net.core.rmem_max/);
  await eventually(
    () => assert.equal(fixture.status.linesAcked + droppedBy(fixture, /datagrams/), 800),
    SLOW,
  );
  assert.equal(fixture.status.lossesUnknown, 1);
});

test("a loss between two tasks is counted by the next one, and only once", async () => {
  await using fixture = await SyslogFixture.open();
  const entry = fixture.entry("udp", { bufferBytes: 1024 * 1024 });
  await fixture.apply(entry);
  await fixture.stopTasks();
  for (const message of numbered(120, { bytes: 10_000 })) await send(fixture.port, [message]);
  await eventually(() => assert.ok(droppedBy(fixture, /no room/) > 0), SLOW);
  await fixture.apply(entry);
  await eventually(
    () => assert.equal(fixture.status.linesAcked + droppedBy(fixture, /datagrams/), 120),
    SLOW,
  );
  const bytesLost = droppedBy(fixture, /no room/) * 10_000;
  assert.equal(fixture.status.bytesLost, bytesLost);
  await fixture.apply({ ...entry, topic: "other" });
  assert.deepEqual([fixture.status.bytesLost, fixture.bytesLost], [0, bytesLost]);
});
