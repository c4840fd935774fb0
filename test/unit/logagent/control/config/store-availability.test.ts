import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  STORE_OUTAGE_AFTER_MS,
  StoreAvailability,
} from "../../../../../logagent/control/config/store-availability.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

function storeContact() {
  const clock = new SettlingClock();
  const { log, lines } = recordedLog();
  let changes = 0;
  const contact = new StoreAvailability({ clock, log, onChange: () => void changes++ });
  return { clock, contact, said: () => lines.map((line) => line.msg), changes: () => changes };
}

suite("StoreAvailability", () => {
  test("logs an outage once, dated from the first failure, and logs the recovery once", async () => {
    const { clock, contact, said, changes } = storeContact();
    const sinceMs = clock.wallMs();
    for (const reason of ["the connection broke", "refused", "refused"]) {
      contact.failed(reason);
      await clock.advance(1_000);
    }
    assert.equal(contact.outage, undefined);
    await clock.advance(STORE_OUTAGE_AFTER_MS);
    assert.deepEqual(contact.outage, { sinceMs, reason: "refused" });
    for (let time = 0; time < 9; time += 1) {
      contact.failed("still refused");
      await clock.advance(STORE_OUTAGE_AFTER_MS);
    }
    assert.deepEqual(contact.outage, { sinceMs, reason: "still refused" });
    assert.deepEqual(said(), ["store not reached, trying again"]);
    contact.succeeded();
    contact.succeeded();
    assert.equal(contact.outage, undefined);
    assert.deepEqual(said(), ["store not reached, trying again", "store reached again"]);
    assert.equal(changes(), 2);
  });

  test("ignores brief failures, such as an election or a failover", async () => {
    const { clock, contact, said } = storeContact();
    for (let time = 0; time < 5; time += 1) {
      contact.failed("the connection broke");
      await clock.advance(STORE_OUTAGE_AFTER_MS - 1);
      contact.succeeded();
      await clock.advance(STORE_OUTAGE_AFTER_MS);
    }
    assert.deepEqual(said(), []);
  });

  test("logs nothing after close()", async () => {
    const { clock, contact, said } = storeContact();
    contact.failed("refused");
    contact.close();
    contact.failed("refused");
    await clock.advance(STORE_OUTAGE_AFTER_MS);
    assert.deepEqual(said(), []);
  });
});
