import { test } from "node:test";
import { append, assertHolds, rotate, shipped, stop } from "./scenario-test.ts";

const THREE_DAYS_MS = 3 * 86_400_000;

test("a new log's rotated file is shipped after a stop of three days", () => {
  const [write, rotation] = [append, rotate].map((op) => ({ ...op, log: "b.log" }));
  const pause = { op: "wait", ms: 100 } as const;
  const ops = [...shipped, stop, pause, write!, pause, rotation!, write!, { ...pause, ms: THREE_DAYS_MS }];
  return assertHolds({ ops }, { isLossless: true });
});
