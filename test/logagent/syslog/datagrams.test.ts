import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { test } from "node:test";
import { promisify } from "node:util";
import { eventually } from "../../support/process.ts";
import { numbered, SLOW, SyslogBed, UDP_HOST } from "./syslog-bed.ts";

async function send(port: number, messages: readonly string[]): Promise<void> {
  await using socket = createSocket("udp4");
  const sendOne = promisify((message: string, done: (error: Error | null) => void) =>
    socket.send(message, port, UDP_HOST, done),
  );
  for (const message of messages) await sendOne(message);
}

/** By the loss records in the log. */
function droppedBy(bed: SyslogBed, who: RegExp): number {
  const reasons = bed.logged.lines.map(({ loss }) => (loss as { reason: string } | undefined)?.reason ?? "");
  return reasons
    .filter((reason) => who.test(reason))
    .reduce((sum, reason) => sum + Number(/\((\d+)\)/.exec(reason)?.[1]), 0);
}

test("a datagram is one message, without its trailer", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("udp"));
  await send(bed.port, ["<13>a\nb\n", "", "\n", "<13>c\0", "3 <1>d"]);
  await bed.arrived(["<13>a\nb", "<13>c", "3 <1>d"]);
});

test("each datagram that finds the buffer full is counted as lost", async () => {
  await using bed = await SyslogBed.open();
  bed.sink.closeTopic("t");
  await bed.apply(bed.entry("udp", { bufferBytes: 1024 * 1024 }));
  for (const message of numbered(200, { bytes: 10_000 })) await send(bed.port, [message]);
  await bed.problem(/some found no room in the buffer/);
  bed.sink.openTopic("t");
  await eventually(() => assert.equal(bed.status.linesAcked + droppedBy(bed, /datagrams/), 200), SLOW);
  assert.equal(bed.status.bytesLost, droppedBy(bed, /no room/) * 10_000);
});

test("each datagram that the kernel drops is counted as lost", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("udp"));
  // This process reads nothing meanwhile, and no receive buffer holds 48 MB.
  const flood = `const socket = require("dgram").createSocket("udp4"); let left = 800;
    const next = () => (left-- > 0 ? socket.send(Buffer.alloc(60000, "x"), ${bed.port}, "${UDP_HOST}", next) : socket.close()); next();`;
  execFileSync(process.execPath, ["-e", flood]);
  await bed.problem(/the kernel has dropped some.*net.core.rmem_max/);
  await eventually(() => assert.equal(bed.status.linesAcked + droppedBy(bed, /datagrams/), 800), SLOW);
  assert.equal(bed.status.lossesUnknown, 1);
});

test("a loss between two tasks is counted by the next one, and only once", async () => {
  await using bed = await SyslogBed.open();
  const entry = bed.entry("udp", { bufferBytes: 1024 * 1024 });
  await bed.apply(entry);
  await bed.stopTasks();
  for (const message of numbered(120, { bytes: 10_000 })) await send(bed.port, [message]);
  await eventually(() => assert.ok(droppedBy(bed, /no room/) > 0), SLOW);
  await bed.apply(entry);
  await eventually(() => assert.equal(bed.status.linesAcked + droppedBy(bed, /datagrams/), 120), SLOW);
  const bytesLost = droppedBy(bed, /no room/) * 10_000;
  assert.equal(bed.status.bytesLost, bytesLost);
  await bed.apply({ ...entry, topic: "other" });
  assert.deepEqual([bed.status.bytesLost, bed.bytesLost], [0, bytesLost]);
});
