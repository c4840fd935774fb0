import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { type NotifierOptions, SystemdNotifier } from "../../../../base/systemd/notifier.ts";
import { openNotifier, watchdogMsOf } from "../../../../base/systemd/open-notifier.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { recordedLog } from "../../../support/fakes/recorded-log.ts";

function harness(options: Partial<NotifierOptions> = {}) {
  const clock = new ManualClock();
  const { log, lines } = recordedLog();
  const systemd = { got: [] as string[], isBusy: false };
  const send = (message: string) => {
    if (systemd.isBusy) throw new Error("Resource temporarily unavailable");
    systemd.got.push(message);
  };
  const proveAlive = () => Promise.resolve();
  const notifier = new SystemdNotifier({
    send,
    watchdogMs: 4_000,
    proveAlive,
    clock,
    logger: log,
    ...options,
  });
  /** Advances the clock and returns the messages that systemd received since the last call. */
  const advance = async (seconds: number) => {
    for (let second = 0; second < seconds; second += 1) {
      clock.advance(1_000);
      await nextTurn();
    }
    return systemd.got.splice(0);
  };
  return { notifier, systemd, lines, advance };
}

suite("SystemdNotifier", () => {
  test("sends READY once, STATUS on a change, and four watchdog pings per timeout", async () => {
    const { notifier, advance } = harness();
    let status = "one";
    assert.deepEqual(await advance(9), []);
    notifier.ready(() => status);
    assert.deepEqual(await advance(4), ["READY=1\nSTATUS=one", ...Array(4).fill("WATCHDOG=1")]);
    status = "two";
    notifier.ready(() => status);
    assert.deepEqual(await advance(1), ["STATUS=two", "WATCHDOG=1"]);
  });

  test("sends no pings without a watchdog, but still updates the status", async () => {
    const { notifier, advance } = harness({ watchdogMs: undefined });
    let status = "one";
    notifier.ready(() => status);
    assert.deepEqual(await advance(100), ["READY=1\nSTATUS=one"]);
    status = "two";
    assert.deepEqual(await advance(15), ["STATUS=two"]);
  });

  test("sends no pings while the liveness probe hangs", async () => {
    const probe = Promise.withResolvers<void>();
    const { notifier, advance } = harness({ proveAlive: () => probe.promise });
    notifier.ready(() => "up");
    assert.deepEqual(await advance(20), ["READY=1\nSTATUS=up"]);
    probe.resolve();
    assert.deepEqual(await advance(1), ["WATCHDOG=1"]);
  });

  test("keeps pinging while stopping, never sends READY again, and ends when disposed", async () => {
    const { notifier, advance } = harness();
    notifier.ready(() => "up");
    await advance(0);
    notifier.stopping();
    notifier.ready(() => "up");
    assert.deepEqual(await advance(1), ["STOPPING=1\nSTATUS=stopping", "WATCHDOG=1"]);
    notifier[Symbol.dispose]();
    assert.deepEqual(await advance(9), []);
  });

  test("resends messages that failed, and logs the failure once", async () => {
    const { notifier, systemd, lines, advance } = harness();
    systemd.isBusy = true;
    notifier.ready(() => "up");
    await advance(3);
    systemd.isBusy = false;
    assert.deepEqual(await advance(1), ["READY=1\nSTATUS=up\nWATCHDOG=1"]);
    assert.deepEqual(
      lines.map(({ msg }) => msg),
      ["failed to notify systemd"],
    );
  });

  test("limits a status to one short line", async () => {
    const { notifier, advance } = harness();
    notifier.ready(() => `a\nSTOPPING=1\u001b${"€".repeat(5_000)}`);
    const [message = ""] = await advance(0);
    assert.match(message, /^READY=1\nSTATUS=a STOPPING=1 €+$/);
    assert.ok(Buffer.byteLength(message) < 4_096);
  });
});

test("watchdogMsOf() accepts only a valid timeout that is meant for this process", () => {
  assert.equal(watchdogMsOf({ WATCHDOG_USEC: "60000000", WATCHDOG_PID: "7" }, 7), 60_000);
  assert.equal(watchdogMsOf({ WATCHDOG_USEC: "60000000" }, 7), 60_000);
  assert.equal(watchdogMsOf({ WATCHDOG_USEC: "60000000", WATCHDOG_PID: "8" }, 7), undefined);
  for (const WATCHDOG_USEC of [undefined, "", "0", "-1", "soon"])
    assert.equal(watchdogMsOf({ WATCHDOG_USEC }, 7), undefined);
});

test("openNotifier() leaves none of systemd's variables for child processes", async () => {
  const env = { NOTIFY_SOCKET: "/nowhere", WATCHDOG_USEC: "1", WATCHDOG_PID: "1", PATH: "/bin" };
  using _notifier = await openNotifier(env, recordedLog().log);
  assert.deepEqual(env, { PATH: "/bin" });
});
