import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { type Arrival, accountOf } from "../../interop/logging-libraries/account.ts";
import { headHash, PLAIN } from "../../interop/logging-libraries/lines.ts";
import { mayRepeat } from "../../interop/logging-libraries/repeats.ts";

const never = { format: PLAIN, mayRepeat: () => false };
const rowBytes = PLAIN.row(1).length;

/** The arrival of line `number` from a file that starts with line `first`. */
function arrival(number: number, { first = 1, run = 0 } = {}): Arrival {
  return { path: "/logs/app.log", offset: (number - first) * rowBytes, text: PLAIN.text(number), run };
}

suite("accountOf()", () => {
  test("reports nothing if each line arrives once and in order", () => {
    const { missing, twice, late, strange } = accountOf(
      3,
      [1, 2, 3].map((number) => arrival(number)),
      never,
    );
    assert.deepEqual([missing, twice, late, strange], [[], [], [], []]);
  });

  test("reports missing, duplicated, out-of-order and malformed lines", () => {
    const cut = { ...arrival(4), text: PLAIN.text(4).slice(0, 20) };
    const [one, two, three] = [arrival(1), arrival(2), arrival(3)];
    const account = accountOf(5, [one, three, two, one, cut], never);
    assert.deepEqual(account.missing, [4, 5]);
    assert.deepEqual(account.twice, [one]);
    assert.deepEqual(account.late, [two]);
    assert.deepEqual(account.strange, [cut]);
  });
});

suite("mayRepeat()", () => {
  /** The first run was killed with two lines checkpointed, of a file that starts with line 11. */
  const length = 150;
  const record = { fingerprint: { length, hash: headHash(PLAIN, 11, length) }, offset: 2 * rowBytes };
  const killed = [{ run: 0, records: [record as Checkpoint] }];
  const repeats = (number: number, first: number, runs: readonly number[]) => {
    const arrivals = runs.map((run) => arrival(number, { first, run }));
    return accountOf(number, arrivals, { format: PLAIN, mayRepeat: mayRepeat(killed, PLAIN) }).twice.length;
  };

  test("allows one duplicate of lines that were not checkpointed at the kill", () => {
    assert.equal(repeats(13, 11, [0, 1]), 0);
    assert.equal(repeats(13, 11, [0, 1, 1]), 1);
    assert.equal(repeats(3, 1, [0, 1]), 0, "a file that no checkpoint has");
  });

  test("rejects duplicates of checkpointed lines, and duplicates without a kill", () => {
    assert.equal(repeats(12, 11, [0, 1]), 1);
    assert.equal(repeats(13, 11, [0, 0]), 1);
    assert.equal(repeats(13, 11, [1, 2]), 1);
  });
});
