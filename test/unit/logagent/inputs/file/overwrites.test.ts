import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  ftruncateSync,
  futimesSync,
  openSync,
  readFileSync,
  statSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { openInotify } from "../../../../../logagent/files/inotify.ts";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import type { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { NO_BYTES } from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { opensBeforeTruncating } from "../../../../support/kernel.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

/** The loss records after `change` has run between two polls. `fd` is that of a program that keeps the log open. */
async function lossesAfter(
  change: (path: string, fd: number, wait: () => Promise<unknown>, context: SourceContext) => unknown,
  next = ["next"],
) {
  await using fixture = await SourceFixture.open({ openInotify });
  fixture.clock.wallMs = Date.now;
  const path = fixture.path("app.log");
  const fd = openSync(path, "a");
  writeSync(fd, "the first run\n");
  const running = fixture.start({ path });
  await fixture.run(running, 5_000);
  // The kernel's instance opens in real time.
  await openInotify().then((inotify) => inotify.close());
  await fixture.run(running, 2_000);
  await change(path, fd, () => fixture.run(running, 6_000), running.context);
  await fixture.run(running, 20_000);
  await fixture.stop(running);
  await fixture.registry.shutDown();
  closeSync(fd);
  assert.deepEqual(fixture.sink.lines(), ["the first run", ...next]);
  return fixture.checkpoints.newestLosses.map(({ to }) => to);
}

const job = (path: string) => writeFileSync(path, "next\n");

suite("a job that overwrites a shipped log is no loss, if the kernel shows that", () => {
  const cases = {
    "if it is alone": job,
    "if others read the log before and after": (path: string) => {
      readFileSync(path);
      job(path);
      readFileSync(path);
    },
    "if another program reads the log while it runs": (path: string) => {
      const fd = openSync(path, "w");
      writeSync(fd, "next\n");
      readFileSync(path);
      closeSync(fd);
    },
    "if a search reads the log between its open and its write": (
      path: string,
      _fd: number,
      _wait: unknown,
      context: SourceContext,
    ) => {
      const fd = openSync(path, "w");
      context.startsWith({ path, stats: statSync(path, { bigint: true }) }, NO_BYTES);
      writeSync(fd, "next\n");
      closeSync(fd);
    },
    "if it is still running": (path: string) => writeSync(openSync(path, "w"), "next\n"),
  };
  for (const [name, change] of Object.entries(cases))
    test(name, async () =>
      assert.deepEqual(await lossesAfter(change), opensBeforeTruncating ? [] : ["unknown"]),
    );
});

suite("a log that keeps its size", () => {
  test("is shipped again if a job has written it, and the kernel shows that", async () => {
    const again = async (path: string) => {
      await sleep(2 * KERNEL_TICK_MS);
      writeFileSync(path, "the first run\n");
    };
    const losses = await lossesAfter(again, opensBeforeTruncating ? ["the first run"] : []);
    assert.deepEqual(losses, opensBeforeTruncating ? [] : ["unknown"]);
  });

  test("is shipped again if only a line in its middle has changed", async () => {
    const table = (state: string) => `${"row ok\n".repeat(1_000)}row ${state}\n${"row ok\n".repeat(1_000)}`;
    const twoRuns = async (path: string, _: number, wait: () => Promise<unknown>) => {
      writeFileSync(path, table("ok"));
      await wait();
      await sleep(2 * KERNEL_TICK_MS);
      writeFileSync(path, table("no"));
    };
    const shipped = table("ok") + (opensBeforeTruncating ? table("no") : "");
    const losses = await lossesAfter(twoRuns, shipped.trimEnd().split("\n"));
    assert.deepEqual(losses, opensBeforeTruncating ? [] : ["unknown", "unknown"]);
  });

  test("is not shipped again if it is touched", async () => {
    const touch = async (path: string) => {
      await sleep(2 * KERNEL_TICK_MS);
      const fd = openSync(path, "a");
      const now = new Date();
      futimesSync(fd, now, now);
      closeSync(fd);
    };
    // The entry is polled, so no watch rules out a write through `mmap`.
    assert.deepEqual(await lossesAfter(touch, []), ["unknown"]);
  });
});

suite("an overwrite is a possible loss", () => {
  const cases = {
    "after an unread line of a script": (path: string) => {
      appendFileSync(path, "unread\n");
      job(path);
    },
    "after an unread line of the log's program": (path: string, fd: number) => {
      writeSync(fd, "unread\n");
      job(path);
    },
    "after an unread run": (path: string) => {
      writeFileSync(path, "unread\n");
      job(path);
    },
    "after an unread run that is still running": (path: string) => {
      writeSync(openSync(path, "w"), "unread\n");
      job(path);
    },
    "if the log's program does it": (_: string, fd: number) => {
      writeSync(fd, "unread\n");
      ftruncateSync(fd);
      writeSync(fd, "next\n");
    },
    "if the log's program does it long after another has opened the log": async (
      path: string,
      fd: number,
      wait: () => Promise<unknown>,
    ) => {
      openSync(path, "r");
      await wait();
      writeSync(fd, "unread\n");
      ftruncateSync(fd);
      writeSync(fd, "next\n");
    },
    "if a tool that has opened it long ago does it after another open": async (
      path: string,
      _fd: number,
      wait: () => Promise<unknown>,
    ) => {
      const tool = openSync(path, "r+");
      await wait();
      const program = openSync(path, "a");
      writeSync(program, "unread\n");
      ftruncateSync(tool);
      writeSync(program, "next\n");
      for (const fd of [tool, program]) closeSync(fd);
    },
    "if another program reads the log between the job's open and its write, which looks like the next case": (
      path: string,
    ) => {
      const fd = openSync(path, "w");
      readFileSync(path);
      writeSync(fd, "next\n");
    },
    "if a script opens it, copies it through a second open, and truncates it": (path: string, fd: number) => {
      const script = openSync(path, "r+");
      writeSync(fd, "unread\n");
      readFileSync(path);
      ftruncateSync(script);
      writeSync(fd, "next\n");
    },
    "if a line is written while copytruncate has the log open": (path: string, fd: number) => {
      const tool = openSync(path, "r+");
      readFileSync(tool);
      writeSync(fd, "unread\n");
      ftruncateSync(tool);
      writeSync(fd, "next\n");
      closeSync(tool);
    },
  };
  for (const [name, change] of Object.entries(cases))
    test(name, async () => assert.deepEqual(await lossesAfter(change), ["unknown"]));
});
