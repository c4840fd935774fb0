import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { SLOW, SyslogBed } from "./syslog-bed.ts";

/** Each sender has a connection of its own, and is done. This process accepts nothing meanwhile, as an agent that is busy. */
function sendWhileBusy(bed: SyslogBed, senders: number): void {
  const script = `let left = ${senders};
    const next = () => { if (left-- > 0) { const socket = require("net").connect(${bed.port}, "127.0.0.1");
      socket.end("<13>" + left + "\\n", () => { socket.destroy(); next(); }); } }; next();`;
  execFileSync(process.execPath, ["-e", script]);
}

const allArrive = (bed: SyslogBed, count: number) =>
  eventually(() => assert.equal(new Set(bed.sink.lines()).size, count), SLOW);

test("a stop reads the connections that only the kernel has accepted", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  sendWhileBusy(bed, 100);
  await bed.stop(new AbortController().signal);
  assert.deepEqual([bed.sink.lines().length, bed.losses], [100, []]);
});

test("the removal of an entry reads the connections that only the kernel has accepted", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  sendWhileBusy(bed, 100);
  await bed.apply();
  await eventually(() => assert.ok(bed.sink.lines().length === 100 || bed.losses.length > 0), SLOW);
});

/** The port holds 20 connections, and reads none. */
async function stalled(): Promise<SyslogBed> {
  const bed = await SyslogBed.open({ descriptors: 4 * 20 });
  await bed.apply(bed.entry("tcp"));
  bed.isDiskFull = true;
  (await bed.connect()).end("<13>first\n");
  await bed.problem(/Senders wait/);
  return bed;
}

test("a port at its limit takes the connections that the kernel has accepted", async () => {
  await using bed = await stalled();
  sendWhileBusy(bed, 30);
  await bed.problem(/more than 20 connections/);
  bed.isDiskFull = false;
  await allArrive(bed, 31);
  assert.deepEqual(bed.losses, []);
});

test("a port that can't take all that the kernel has accepted records a loss", async () => {
  await using bed = await stalled();
  sendWhileBusy(bed, 100);
  await eventually(() => assert.equal(bed.status.lossesUnknown, 1), SLOW);
  assert.match(bed.losses[0]?.reason ?? "", /the port was closed while senders connected/);
});

test("a stop records a loss if senders connect without a pause", async () => {
  await using bed = await SyslogBed.open();
  await bed.apply(bed.entry("tcp"));
  const limit = new AbortController();
  const stopped = bed.stop(limit.signal);
  const send = async () => (await bed.connect()).end("<13>a\n");
  await assert.rejects(async () => {
    for (let sent = 0; sent < 1_000; sent++) {
      await send();
      if (sent === 100) limit.abort();
    }
  }, /ECONNRE/);
  await stopped;
  assert.match(bed.losses.map(({ reason }) => reason).join(), /the port was closed while senders connected/);
});

test("a loss at the close of a port that has no task is counted", async () => {
  await using bed = await stalled();
  await bed.stopTasks();
  await bed.stop();
  assert.match(bed.losses[0]?.reason ?? "", /the disk took no more/);
  assert.equal(bed.bytesLost, "<13>first".length);
});
