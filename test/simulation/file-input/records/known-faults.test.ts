// Open bugs of the rules, replays and verify. See ../known-faults.test.ts.
import { suite } from "node:test";
import { ackAll, append, knownFault, poll, rotate, start, stop } from "../scenario-test.ts";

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

suite("not yet true: only a line after lost rows is masked", () => {
  const container = { format: "text", isContainer: true, rules: { redact: true } } as const;
  const wait = { op: "wait", ms: 25 } as const;
  knownFault(
    "if a container's log was rotated before the events began, and the next one is deleted before it is opened",
    "only sampling and limits withhold a line",
    "It masks the first line of the older file. Only its mtime shows that it came first, and that is wrong after a clock change.",
    {
      ...container,
      inotify: {},
      ops: [poll, poll, stop, append, rotate, { op: "wait", ms: 25 }, start, rotate, { op: "delete" }],
    },
  );
  knownFault(
    "if a container's new log is copied and then deleted before it is opened",
    "only sampling and limits withhold a line",
    "It masks the first line of the copy. An earlier truncation, which would have cut that line, leaves the same disk and name events.",
    { ...container, inotify: {}, ops: [poll, append, { op: "copytruncate" }, { op: "delete" }] },
  );
  knownFault(
    "if a log is reported as gone before it was opened, and a later run finds it",
    "only sampling and limits withhold a line",
    "It masks the log for its own loss record, which does not identify a file.",
    {
      ...container,
      glob: "**/*.log",
      inotify: { isFlat: true },
      ops: [
        ...[poll, { ...append, log: "app-job11x.log" }],
        { op: "poll", during: [{ op: "rename", log: "app-job11x.log", to: "old/done-11x" }] },
        ...[poll, { ...append, log: "app-job19x.log" }, wait],
        { op: "rename", log: "app-job19x.log", to: "old/done-19x" },
        { op: "stop" },
      ],
    },
  );
  knownFault(
    "if a container's log is rewritten, and goes through copytruncate before the search",
    "only sampling and limits withhold a line",
    "It masks the first line of every later stream in the file, and not only that of the next.",
    {
      ...container,
      glob: "current",
      inotify: {},
      ops: [
        ...[{ op: "append", log: "current" } as const, poll],
        { op: "append to foreign", name: "current-7" },
        ...[{ op: "truncate", log: "current", refill: 0.3 } as const, poll],
        ...[{ op: "copytruncate", log: "current" } as const, { op: "compress" } as const],
        { op: "append", log: "current" },
      ],
    },
  );
});
