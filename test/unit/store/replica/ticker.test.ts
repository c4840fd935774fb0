import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Clock } from "../../../../base/async/clock.ts";
import { LoopDelay, Ticker } from "../../../../store/replica/ticker.ts";
import { SettlingClock } from "../../../support/fakes/settling-clock.ts";

class Fixture {
  readonly clock = new SettlingClock();
  readonly loopDelay = new LoopDelay();
  readonly ticks: number[] = [];
  readonly errors: unknown[] = [];
  onTick: () => void = () => undefined;
  readonly ticker: Ticker;

  constructor(clock?: Clock) {
    this.ticker = new Ticker({
      clock: clock ?? this.clock,
      tickMs: 100,
      loopDelay: this.loopDelay,
      onTick: (nowMs) => {
        this.ticks.push(nowMs);
        this.onTick();
      },
      onError: (error) => this.errors.push(error),
    });
  }
}

suite("Ticker", () => {
  test("ticks immediately and then once per period, passing the current time", async () => {
    const fixture = new Fixture();
    await fixture.clock.advance(350);
    assert.deepEqual(fixture.ticks, [0, 100, 200, 300]);
    await fixture.ticker.stop();
  });

  test("stop() ends the ticks without an error, and is idempotent", async () => {
    const fixture = new Fixture();
    await fixture.clock.advance(100);
    await Promise.all([fixture.ticker.stop(), fixture.ticker.stop()]);
    await fixture.clock.advance(1000);
    assert.deepEqual([fixture.ticks, fixture.errors], [[0, 100], []]);
  });

  test("a late tick fires once, and its delay is recorded", async () => {
    const clock = new SettlingClock();
    // The event loop is blocked for 270 ms each time.
    const fixture = new Fixture(lateBy(clock, 270));
    await clock.advance(380);
    assert.deepEqual(fixture.ticks, [0, 370]);
    assert.equal(fixture.loopDelay.lastMs, 270);
    await fixture.ticker.stop();
  });

  test("an error in a tick stops the ticker, and is reported once", async () => {
    const fixture = new Fixture();
    const error = new Error("cannot tick");
    fixture.onTick = () => {
      if (fixture.ticks.length === 2) throw error;
    };
    await fixture.clock.advance(1000);
    assert.deepEqual([fixture.ticks, fixture.errors], [[0, 100], [error]]);
    await fixture.ticker.stop();
  });

  test("a clock error is reported, not mistaken for stop()", async () => {
    const error = new Error("the clock broke");
    const clock = new SettlingClock();
    const fixture = new Fixture({
      monotonicMs: () => clock.monotonicMs(),
      wallMs: () => clock.wallMs(),
      sleep: () => Promise.reject(error),
    });
    await clock.advance(100);
    assert.deepEqual([fixture.ticks, fixture.errors], [[0], [error]]);
  });
});

/** A clock whose sleeps overrun by `ms`. */
function lateBy(clock: SettlingClock, ms: number): Clock {
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    sleep: (requestedMs, options) => clock.sleep(requestedMs + ms, options),
  };
}
