import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  STORE_OUTAGE_AFTER_MS,
  StoreAvailability,
} from "../../../../../logagent/control/config/store-availability.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

function setUp() {
  const clock = new SettlingClock();
  const { log, lines } = recordedLog();
  let changes = 0;
  const availability = new StoreAvailability({ clock, log, onChange: () => void changes++ });
  return { clock, availability, logged: () => lines.map((line) => line.msg), changes: () => changes };
}

suite("StoreAvailability", () => {
  test("logs an outage once, dated from the first failure, and logs the recovery once", async () => {
    const { clock, availability, logged, changes } = setUp();
    const sinceMs = clock.wallMs();
    for (const reason of ["the connection broke", "refused", "refused"]) {
      availability.failed(reason);
      await clock.advance(1_000);
    }
    assert.equal(availability.outage, undefined);
    await clock.advance(STORE_OUTAGE_AFTER_MS);
    assert.deepEqual(availability.outage, { sinceMs, reason: "refused" });
    for (let time = 0; time < 9; time += 1) {
      availability.failed("still refused");
      await clock.advance(STORE_OUTAGE_AFTER_MS);
    }
    assert.deepEqual(availability.outage, { sinceMs, reason: "still refused" });
    assert.deepEqual(logged(), ["cannot reach the store, retrying"]);
    availability.succeeded();
    availability.succeeded();
    assert.equal(availability.outage, undefined);
    assert.deepEqual(logged(), ["cannot reach the store, retrying", "store is reachable again"]);
    assert.equal(changes(), 2);
  });

  test("ignores brief failures, such as an election or a failover", async () => {
    const { clock, availability, logged } = setUp();
    for (let time = 0; time < 5; time += 1) {
      availability.failed("the connection broke");
      await clock.advance(STORE_OUTAGE_AFTER_MS - 1);
      availability.succeeded();
      await clock.advance(STORE_OUTAGE_AFTER_MS);
    }
    assert.deepEqual(logged(), []);
  });

  test("logs nothing after close()", async () => {
    const { clock, availability, logged } = setUp();
    availability.failed("refused");
    availability.close();
    availability.failed("refused");
    await clock.advance(STORE_OUTAGE_AFTER_MS);
    assert.deepEqual(logged(), []);
  });
});
