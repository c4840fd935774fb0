import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { eventually } from "../../support/process.ts";
import { SLOW, SyslogFixture } from "../../unit/logagent/inputs/syslog/syslog-fixture.ts";

/** Each sender connects, sends and closes. This process is blocked meanwhile and accepts nothing, like a busy agent. */
function sendWhileBusy(fixture: SyslogFixture, senders: number): void {
  const script = `let left = ${senders};
    const next = () => { if (left-- > 0) { const socket = require("net").connect(${fixture.port}, "127.0.0.1");
      socket.end("<13>" + left + "\\n", () => { socket.destroy(); next(); }); } }; next();`;
  execFileSync(process.execPath, ["-e", script]);
}

const allArrive = (fixture: SyslogFixture, count: number) =>
  eventually(() => assert.equal(new Set(fixture.sink.lines()).size, count), SLOW);

test("a stop reads the connections in the accept queue", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  sendWhileBusy(fixture, 100);
  await fixture.stop(new AbortController().signal);
  assert.deepEqual([fixture.sink.lines().length, fixture.losses], [100, []]);
});

test("removing an entry reads the connections in the accept queue", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  sendWhileBusy(fixture, 100);
  await fixture.apply();
  await eventually(() => assert.ok(fixture.sink.lines().length === 100 || fixture.losses.length > 0), SLOW);
});

/** A port with a limit of 20 connections, which has stopped reading. */
async function stalled(): Promise<SyslogFixture> {
  const fixture = await SyslogFixture.open({ descriptors: 4 * 20 });
  await fixture.apply(fixture.entry("tcp"));
  fixture.isDiskFull = true;
  (await fixture.connect()).end("<13>first\n");
  await fixture.problem(/Senders are blocked/);
  return fixture;
}

test("a port at its limit still takes the connections in the accept queue", async () => {
  await using fixture = await stalled();
  sendWhileBusy(fixture, 30);
  await fixture.problem(/more than 20 connections/);
  fixture.isDiskFull = false;
  await allArrive(fixture, 31);
  assert.deepEqual(fixture.losses, []);
});

test("a port that cannot take the whole accept queue records a loss", async () => {
  await using fixture = await stalled();
  sendWhileBusy(fixture, 100);
  await eventually(() => assert.equal(fixture.status.lossesUnknown, 1), SLOW);
  assert.match(fixture.losses[0]?.reason ?? "", /the port was closed while senders connected/);
});

test("a stop records a loss if senders keep connecting", async () => {
  await using fixture = await SyslogFixture.open();
  await fixture.apply(fixture.entry("tcp"));
  const limit = new AbortController();
  const stopped = fixture.stop(limit.signal);
  const send = async () => (await fixture.connect()).end("<13>a\n");
  await assert.rejects(async () => {
    for (let sent = 0; sent < 1_000; sent++) {
      await send();
      if (sent === 100) limit.abort();
    }
  }, /ECONNRE/);
  await stopped;
  assert.match(
    fixture.losses.map(({ reason }) => reason).join(),
    /the port was closed while senders connected/,
  );
});

test("a loss is counted when a port without a task is closed", async () => {
  await using fixture = await stalled();
  await fixture.stopTasks();
  await fixture.stop();
  assert.match(fixture.losses[0]?.reason ?? "", /the disk took no more/);
  assert.equal(fixture.bytesLost, "<13>first".length);
});
