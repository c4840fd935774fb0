import { test } from "node:test";
import { append, assertHolds, poll, rotate, shipped, stop, truncate } from "./scenario-test.ts";

const THREE_DAYS_MS = 3 * 86_400_000;

test("a new log's rotated file is shipped after a stop of three days", () => {
  const [write, rotation] = [append, rotate].map((op) => ({ ...op, log: "b.log" }));
  const pause = { op: "wait", ms: 100 } as const;
  const ops = [...shipped, stop, pause, write!, pause, rotation!, write!, { ...pause, ms: THREE_DAYS_MS }];
  return assertHolds({ ops }, { isLossless: true });
});

test("the lines of a truncated log are no loss if they are in flight for more than a day", () => {
  const hours = Array.from({ length: 26 }, () => ({ op: "poll", ms: 3_600_000 }) as const);
  return assertHolds({ ops: [append, poll, truncate, ...hours] });
});

test("an open, deleted log is no loss if the host is suspended for three days", () =>
  assertHolds(
    {
      barriers: "periodic",
      ops: [{ op: "create" }, poll, append, { op: "delete" }, { op: "wait", ms: THREE_DAYS_MS }],
    },
    { isLossless: true },
  ));
