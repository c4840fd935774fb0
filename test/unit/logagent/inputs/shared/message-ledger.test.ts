import assert from "node:assert/strict";
import { test } from "node:test";
import { MessageLedger } from "../../../../../logagent/inputs/shared/message-ledger.ts";
import { newTotals } from "../../../../../logagent/inputs/shared/totals.ts";

function behindOneThatWaits(deliveries: number) {
  const totals = newTotals();
  const marks: number[] = [];
  const ledger = new MessageLedger<number>({
    sender: { ip: "web1", path: "journal:all" },
    totals,
    onAcked: (mark) => void marks.push(mark),
    onRejected: () => assert.fail("nothing is refused"),
  });
  const waiting = ledger.enter("id", { from: 0, to: 1 }, 0);
  for (let mark = 1; mark <= deliveries; mark += 1) {
    const file = ledger.enter("id", { from: mark, to: mark + 1 }, 0);
    ledger.addProgress({ mark, bytes: 2 });
    file.acked(mark, mark + 1, 1);
  }
  return { ledger, waiting, marks, totals };
}

test("MessageLedger stays bounded behind an unacknowledged delivery", () => {
  assert.ok(behindOneThatWaits(10_000).ledger.close().length <= 1_025);
});

test("MessageLedger moves no mark past an unacknowledged delivery, and counts each byte afterwards", () => {
  const { waiting, marks, totals } = behindOneThatWaits(10_000);
  assert.equal(marks.length, 0);
  waiting.acked(0, 1, 1);
  assert.deepEqual([marks.at(-1), totals.bytesAcked], [10_000, 20_000]);
});
