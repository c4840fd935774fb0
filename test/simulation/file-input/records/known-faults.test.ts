// Open bugs of the rules, replays and verify. See ../known-faults.test.ts.
import { suite } from "node:test";
import { ackAll, append, copytruncate, knownFault, poll } from "../scenario-test.ts";

suite("not yet true: no secret is in Kafka", () => {
  knownFault(
    "if a rotation cuts its line in two",
    "no secret is in Kafka",
    "It redacts each part by itself.",
    {
      format: "json",
      isContainer: true,
      ops: [
        { op: "append", part: 0.61 },
        poll,
        copytruncate,
        { op: "change rules", rules: { parse: true, routes: true, redact: true } },
        poll,
        poll,
        poll,
        { op: "poll", during: [{ op: "append to rotated", file: 1, lines: 1, width: 0.15 }] },
      ],
    },
  );
});

suite("not yet true: verify and replay know what was delivered", () => {
  knownFault(
    "if a segment has both rejected and replayed records",
    "verify is sure unless the agent may not know",
    "The delivery log counts the rejected records, but does not name them.",
    { rules: { oneIn: 2 }, ops: [append, poll, { op: "reject" }, append] },
  );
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
