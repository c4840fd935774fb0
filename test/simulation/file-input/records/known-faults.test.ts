// Open bugs of the rules, replays and verify. See ../known-faults.test.ts.
import { suite } from "node:test";
import { ackAll, append, knownFault, poll } from "../scenario-test.ts";

suite("not yet true: verify and replay know what was delivered", () => {
  knownFault(
    "if a backup is restored whose open transaction was sent again to another topic",
    "verify misses no record that Kafka has",
    "It takes its own delivery for the one that was committed, because one session sent both, and a position does not name its delivery.",
    {
      delivery: "exactly-once",
      ops: [
        append,
        poll,
        { op: "change topic" },
        { op: "back up data" },
        poll,
        ackAll,
        { op: "restore data" },
      ],
    },
  );
  knownFault(
    "if a rejected range has withheld lines that were replayed under other rules",
    "verify is sure unless the agent may not know",
    "It compares counts, so it can't tell the replayed records from repaired ones.",
    {
      rules: { oneIn: 2, limit: true },
      randomSeed: 21142,
      ops: [{ op: "append", lines: 110 }, poll, { op: "reject" }, { op: "change rules" }],
    },
  );
});
