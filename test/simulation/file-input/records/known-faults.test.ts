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
  knownFault(
    "if lines are committed to a new topic while the data disk is full, and the agent crashes",
    "verify misses no record that Kafka has",
    "The disk has only the segment of the first attempt, which went to the old topic.",
    {
      delivery: "exactly-once",
      glob: "**/*.log",
      barriers: "periodic",
      ops: [append, poll, { op: "change topic" }, { op: "fill data disk" }, poll, ackAll, { op: "crash" }],
    },
  );
  knownFault(
    "if lines are committed under new rules while the data disk is full, and the agent crashes",
    "verify misses no record that Kafka has",
    "The disk has only the segment of the first attempt, which the old rules counted.",
    {
      delivery: "exactly-once",
      barriers: "periodic",
      ops: [
        { op: "append", lines: 3, width: 0.35 },
        poll,
        { op: "fill data disk" },
        { op: "change rules", rules: { parse: true, filter: "exclude", oneIn: 2, replayFiltered: true } },
        {
          op: "poll",
          during: [
            { op: "truncate", log: "app-2.log" },
            { op: "create", log: "app-2.log" },
            { op: "append", log: "app-2.log", lines: 1, width: 0.5 },
            { op: "truncate", log: "app-3.log" },
            { op: "create", log: "app-3.log" },
          ],
        },
        { op: "ack" },
        { op: "ack" },
        { op: "crash" },
      ],
    },
  );
});

suite("not yet true: no secret is in Kafka", () => {
  knownFault(
    "if somebody deletes an unseen file with the first half of a line, and keeps the older files",
    "no secret is in Kafka",
    "The file leaves no trace, so there is no loss record. A runtime deletes only its oldest files.",
    {
      format: "json",
      isContainer: true,
      rules: { redact: true },
      naming: "dated",
      ops: [
        append,
        poll,
        { op: "stop" },
        { op: "rotate" },
        { op: "begin line" },
        { op: "rotate" },
        { op: "end line" },
        { op: "delete rotated" },
      ],
    },
  );
});
