import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { EXCEPTIONS } from "./exceptions.ts";
import type { Operation, Scenario, Settings } from "./scenario.ts";
import { report } from "./shrink.ts";
import { simulate } from "./simulation.ts";

type Name = { [Kind in keyof typeof EXCEPTIONS]: keyof (typeof EXCEPTIONS)[Kind] }[keyof typeof EXCEPTIONS];

/** Two histories that start with `before`, and then leave the same disk. */
interface Pair extends Partial<Settings> {
  readonly before: readonly Operation[];
  /** The agent's behaviour is right. */
  readonly ordinary: readonly Operation[];
  /** The same behaviour is wrong. */
  readonly excused: readonly Operation[];
}

const poll = { op: "poll" } as const;
const wait = { op: "wait", ms: 100 } as const;
const write = (text: string) => ({ op: "append", text: `${text}\n` }) as const;
const shipped = [write("one"), poll, { op: "ack all" }, poll] as const;
const stopped = [...shipped, { op: "stop" }] as const;
const lost = [{ op: "rotate" }, { op: "delete rotated" }] as const;
const CONTAINER = { format: "text", isContainer: true, rules: { redact: true } } as const;
/** The time after the first poll. */
const TIME = "2027-01-15T08:00:01.000Z";

const PAIRS: Record<Name, Pair> = {
  "a file that came and went unseen": {
    before: shipped,
    ordinary: [{ op: "rotate", noCreate: true }, wait, wait, write("three")],
    excused: [{ op: "rotate", noCreate: true }, wait, write("two"), { op: "delete" }, wait, write("three")],
  },
  "an unseen file that looks like another program's": {
    before: [poll],
    ordinary: [{ op: "append to foreign", name: "report.txt", text: "one\n" }],
    excused: [write("one"), { op: "rename", to: "report.txt" }],
  },
  "a rewrite that looks like growth": {
    before: shipped,
    ordinary: [wait, write("three")],
    excused: [write("two"), wait, { op: "truncate", keep: 0.5 }, write("three")],
  },
  "a rewrite that looks like growth because the file can't be read": {
    before: [...shipped, { op: "fail reads" }],
    ordinary: [write("two"), poll, { op: "stop" }, { op: "delete" }],
    excused: [{ op: "truncate" }, write("six"), write("two"), poll, { op: "stop" }, { op: "delete" }],
  },
  "a rewrite with the same lines whose earlier copy is gone": {
    before: shipped,
    ordinary: [{ op: "create", log: "b.log" }, { op: "delete", log: "b.log" }, write("two")],
    excused: [{ op: "copytruncate", repeat: true }, { op: "delete rotated" }, write("two")],
  },
  "lines written between the copy and the truncation": {
    before: shipped,
    ordinary: [{ op: "copytruncate" }],
    excused: [{ op: "copytruncate", gap: true }],
  },
  "lines written to a rotated file just before it is deleted": {
    before: [...shipped, { op: "rotate" }, poll, { op: "poll", ms: 70_000 }, poll, { op: "stop" }],
    ordinary: [wait, { op: "delete rotated" }],
    excused: [{ op: "append to rotated" }, wait, { op: "delete rotated" }],
  },
  "lines written to an idle log just before it is deleted or overwritten": {
    before: [...shipped, { op: "poll", ms: 3_600_000 }, { op: "stop" }],
    ordinary: [wait, { op: "delete" }],
    excused: [write("two"), wait, { op: "delete" }],
  },
  "a shortened file": {
    before: [write("one"), write("two"), poll, { op: "ack all" }],
    ordinary: [{ op: "truncate" }, write("one")],
    excused: [{ op: "truncate", keep: 0.5 }],
  },
  "a copy that is renamed to a log's path": {
    delivery: "exactly-once",
    before: stopped,
    ordinary: [{ op: "truncate" }, { op: "append", log: "b.log", text: "one\n" }],
    excused: [{ op: "copytruncate" }, { op: "move back", log: "b.log" }],
  },
  "a rewrite that looks like growth after a crash": {
    before: [...shipped, poll, poll],
    // The agent dies before it can write down anything of its last poll.
    ordinary: [{ op: "crash", afterDiskCalls: 0 }, write("three")],
    excused: [
      write("two"),
      { op: "crash", afterDiskCalls: 0 },
      { op: "truncate", keep: 0.5 },
      write("three"),
    ],
  },
  "a new file with the identity of an empty log": {
    // All of this happens in one kernel tick.
    before: [{ op: "create" }, { op: "poll", ms: 1 }, { op: "stop" }],
    ordinary: [write("one"), { op: "rename", to: "a.log.6380" }],
    excused: [{ op: "delete" }, { op: "append to foreign", name: "a.log.6380", text: "one\n" }],
  },
  "a container's first line after a lost file": {
    ...CONTAINER,
    before: [{ op: "create" }, poll, { op: "stop" }],
    // The same row is the rest of a line that has a password.
    ordinary: [
      write(`${TIME} stdout P password=`),
      ...lost,
      write(`${TIME} stdout F ${TIME} debug password=hunter1z c1 line 1 `),
    ],
    excused: [write(`${TIME} stdout F password=`), ...lost, { op: "append", width: 0 }],
  },
  "two unseen files whose times don't show their order": {
    // b.log reserves an inode number, so that each file gets the same one in both histories.
    before: [poll],
    ordinary: [
      ...[{ op: "create", log: "b.log" }, write("two"), { op: "rename", to: "a.log.2" }],
      ...[{ op: "delete", log: "b.log" }, write("one"), { op: "rename", to: "a.log.1" }, write("three")],
    ] as Operation[],
    excused: [
      write("one"),
      { op: "rename", to: "a.log.1" },
      write("two"),
      { op: "rename", to: "a.log.2" },
      write("three"),
    ],
  },
};

suite("an exception covers a history that the agent cannot tell from an ordinary one", () => {
  for (const name of Object.values(EXCEPTIONS).flatMap(Object.keys)) {
    test(name, async () => {
      const pair = (PAIRS as Record<string, Pair | undefined>)[name];
      assert.ok(pair !== undefined, "this exception has no pair of histories");
      const { before, ordinary: first, excused: second, ...settings } = pair;
      const run = async (ops: readonly Operation[]) => {
        // Time passes only where a history says so.
        const scenario: Scenario = { pauseMs: 0, ...settings, ops: [...before, ...ops] };
        const outcome = await simulate(scenario, { takesSnapshots: true });
        assert.equal(outcome.violation, undefined, report(outcome));
        return outcome;
      };
      const [ordinary, excused] = [await run(first), await run(second)];
      assert.deepEqual(excused.snapshots, ordinary.snapshots);
      assert.deepEqual(ordinary.exceptionsUsed, [], report(ordinary));
      assert.ok(excused.exceptionsUsed.includes(name), `the agent does not need it\n${report(excused)}`);
    });
  }
});

test("nothing shows that a row is the rest of a line, if the file with its start came and went unseen", async () => {
  const diskAfter = async (tag: "P" | "F") => {
    const unseen = [write(`${TIME} stderr ${tag} password=`), { op: "delete" }] as const;
    const ops = [
      ...stopped,
      { op: "rotate", noCreate: true } as const,
      ...unseen,
      write(`${TIME} stderr F text`),
    ];
    return (await simulate({ ...CONTAINER, pauseMs: 0, ops }, { takesSnapshots: true })).snapshots;
  };
  const cut = await diskAfter("P");
  assert.notDeepEqual(cut, []);
  assert.deepEqual(cut, await diskAfter("F"));
});

test("nothing shows which log a moved file was, if a second rotation has hidden the time of the first", async () => {
  const rotate = { op: "rotate" } as const;
  const log = "app-job1x.log";
  const run = (steps: readonly Operation[]) => {
    const ops = [...stopped, ...steps.flatMap((step) => [wait, step]), wait, rotate];
    return simulate({ pauseMs: 0, ops }, { takesSnapshots: true });
  };
  const ofJob = await run([{ op: "wait", ms: 0 }, { ...write("two"), log }, { op: "rename", log }, rotate]);
  const ofLog = await run([{ ...rotate, noCreate: true }, write("two"), { op: "rename" }, { op: "create" }]);
  assert.notDeepEqual(ofJob.snapshots, []);
  assert.deepEqual(ofJob.snapshots, ofLog.snapshots.slice(0, ofJob.snapshots.length));
  assert.deepEqual([ofLog.violation, ofLog.losses], [undefined, 1]);
});
