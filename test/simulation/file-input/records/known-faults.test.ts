// Open bugs of the rules, replays and verify. See ../known-faults.test.ts.
import { suite } from "node:test";
import { ackAll, append, knownFault, poll, rotate, stop } from "../scenario-test.ts";

suite("not yet true: no secret is in Kafka", () => {
  knownFault(
    "if a rotation cuts its line in two, and the first file is lost before that half is shipped",
    "no secret is in Kafka",
    "The second half looks like a whole line. The loss record shows that it may not be one.",
    {
      format: "json",
      isContainer: true,
      rules: { redact: true },
      ops: [append, poll, stop, { op: "begin line" }, rotate, { op: "end line" }, { op: "delete rotated" }],
    },
  );
});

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
});
