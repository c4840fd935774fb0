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
    "if a file that was first matched under a rotated name is compressed and rotated again",
    "a withheld line is replayed while its file exists",
    "The archive is named after the log, and not after the file's first path. The replay fails and names the file.",
    {
      glob: "*.log*",
      format: "multiline",
      rules: { oneIn: 5 },
      barriers: "urgent",
      ops: [
        { op: "append", log: "b.log" },
        { op: "rotate", log: "b.log" },
        { op: "rotate", log: "b.log" },
        poll,
        { op: "delete", log: "b.log" },
        { op: "create", log: "b.log" },
        poll,
        { op: "compress", file: 2 },
        { op: "rotate", log: "b.log" },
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
