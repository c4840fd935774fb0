import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import koffi from "koffi";
import { pollReadable } from "../../../../../logagent/files/readable.ts";
import { temporaryFolder } from "../../../../support/process.ts";

test("a promise that a descriptor's listener resolves continues before the next timer", async () => {
  const fifo = join(temporaryFolder("readable"), "fifo");
  execFileSync("mkfifo", [fifo]);
  const fd = openSync(fifo, "r+");
  const poll = pollReadable(koffi, fd);
  // The test runner's own callbacks would continue the promise too.
  await sleep(200);

  const order: string[] = [];
  const keepAlive = setInterval(() => undefined, 60_000);
  await new Promise<void>((resolve) => {
    poll.listen(() => {
      poll.listen(undefined);
      void Promise.resolve().then(() => order.push("promise"));
      setTimeout(() => {
        order.push("timer");
        resolve();
      }, 50);
    });
    writeSync(fd, "x");
  });
  clearInterval(keepAlive);
  poll.close();
  closeSync(fd);

  assert.deepEqual(order, ["promise", "timer"]);
});
