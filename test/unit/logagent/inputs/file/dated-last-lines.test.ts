import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { IDLE_MS } from "../../../../../logagent/inputs/file/stream/idle-rule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const CARDS = { redact: [{ preset: "card-number" as const, replacement: "***" }] };
const [FIRST, SECOND] = ["a-20270101.log", "a-20270102.log"];

/** Text to append by file name, a change of the files while the task is stopped, or milliseconds that pass. */
type Step = Record<string, string> | ((path: (name: string) => string) => void) | number;

/** The lines that are shipped, sorted, and the reasons of the losses. */
async function resultOf(steps: readonly Step[], rules: object = {}, limits: { openFilesMax?: number } = {}) {
  await using fixture = await SourceFixture.open(limits);
  let skippedMs = 0;
  fixture.clock.wallMs = () => Date.now() + skippedMs;
  const start = () => fixture.start({ path: fixture.path("*.log"), ...rules });
  let running = start();
  for (const step of steps) {
    await sleep(2 * KERNEL_TICK_MS);
    if (typeof step === "number") {
      skippedMs += step;
      fixture.clock.advance(step);
    } else if (typeof step === "function") {
      await fixture.stop(running);
      await sleep(2 * KERNEL_TICK_MS);
      step((name) => fixture.path(name));
      await sleep(2 * KERNEL_TICK_MS);
      running = start();
    } else for (const [name, text] of Object.entries(step)) appendFileSync(fixture.path(name), text);
    await fixture.run(running, 30_000);
  }
  await fixture.stop(running);
  return {
    lines: fixture.sink.lines().toSorted(),
    losses: fixture.checkpoints.newestLosses.map(({ reason }) => reason),
  };
}

const linesOf = async (...args: Parameters<typeof resultOf>) => (await resultOf(...args)).lines;
const restart = () => undefined;

suite("the last line of a dated log, which lacks its newline,", () => {
  const days = [{ [FIRST]: "one" }, { [SECOND]: "two" }, { "a-20270103.log": "three" }];

  test("is shipped after an idle hour, if the next day's file has begun", async () => {
    assert.deepEqual(await linesOf(days), []);
    assert.deepEqual(await linesOf([...days, IDLE_MS]), ["one", "two"]);
  });

  test("is shipped although restarts come more often than hourly", async () =>
    assert.deepEqual(await linesOf([...days, IDLE_MS * 0.8, restart, IDLE_MS * 0.8]), ["one", "two"]));

  test("is shipped although its file had to give up its descriptor", async () => {
    const steps = [...days, { "a-20270104.log": "four\n" }, IDLE_MS, IDLE_MS];
    assert.deepEqual(await linesOf(steps, {}, { openFilesMax: 2 }), ["four", "one", "three", "two"]);
  });

  test("is not followed by an empty line if its newline comes after all", async () =>
    assert.deepEqual(await linesOf([...days, IDLE_MS, { [FIRST]: "\nlate\n" }]), ["late", "one", "two"]));
});

suite("a secret that continues in a dated log's next file is masked", () => {
  const [start, rest] = ["card 41111111", "11111111 paid\n"];
  const masked = ["*** paid", "card ***"];

  for (const [first, next] of [
    ["a-20270101", "a-20270102"],
    ["a-1798761600", "a-1798848000"],
    ["a-20270101-1798761600", "a-20270102-1798848000"],
    ["job1712345678_20270101", "job1712345678_20270102"],
  ])
    test(`with names like ${first}.log`, async () =>
      assert.deepEqual(
        await linesOf([{ [`${first}.log`]: start }, { [`${next}.log`]: rest }, IDLE_MS], CARDS),
        masked,
      ));

  test("if a timeout has shipped its start before a restart", async () => {
    const rules = { ...CARDS, partialLineTimeoutMs: 1_000 };
    assert.deepEqual(await linesOf([{ [FIRST]: start }, restart, { [SECOND]: rest }], rules), masked);
  });

  test("if the first file is compressed during a restart", async () => {
    const banner = "x".repeat(50);
    const compress: Step = (path) => {
      writeFileSync(path(`${FIRST}.gz`), gzipSync(readFileSync(path(FIRST))));
      rmSync(path(FIRST));
    };
    const steps = [{ [FIRST]: `${banner}\n${start}` }, { [SECOND]: rest }, compress];
    assert.deepEqual(await resultOf(steps, CARDS), { lines: [...masked, banner], losses: [] });
  });

  test("if the first file is lost", async () => {
    const replace: Step = (path) => {
      appendFileSync(path(SECOND), rest);
      rmSync(path(FIRST));
    };
    assert.deepEqual(await linesOf([{ [FIRST]: `x\n${start}` }, replace], CARDS), ["***", "x"]);
  });

  test("if that file reuses the name of a weekday", async () => {
    const removeMonday: Step = (path) => rmSync(path("a-Mon.log"));
    const steps = [{ "a-Mon.log": "x\n" }, { "a-Sun.log": start }, removeMonday, { "a-Mon.log": rest }];
    assert.deepEqual(await linesOf(steps, CARDS), ["*** paid", "x"]);
  });

  test("if that file was rotated while it was still empty", async () => {
    const rotate: Step = (path) => renameSync(path(SECOND), path(`${SECOND}.1`));
    const steps = [{ [FIRST]: start }, { [SECOND]: "" }, rotate, { [SECOND]: rest }, IDLE_MS];
    assert.deepEqual(await linesOf(steps, CARDS), masked);
  });

  test("if that file has the same date", async () => {
    const rotate: Step = (path) => renameSync(path(SECOND), path(`${SECOND}.1`));
    const steps = [{ [FIRST]: "x\n" }, { [SECOND]: start }, rotate, { [SECOND]: rest }];
    assert.deepEqual(await linesOf(steps, CARDS), [...masked, "x"]);
  });

  test("if that file has the same date, and the previous day's file has got a late line", async () => {
    const rotate: Step = (path) => renameSync(path(SECOND), path(`${SECOND}.1`));
    const steps = [
      { [FIRST]: "x\n" },
      { [SECOND]: start },
      { [FIRST]: "late\n" },
      rotate,
      { [SECOND]: rest },
    ];
    assert.deepEqual(await linesOf(steps, CARDS), [...masked, "late", "x"]);
  });
});

test("a worker's log that is named by its start time may still be written after the next worker's has begun", async () => {
  const finish: Step = (path) => {
    appendFileSync(path("worker-1798761601.log"), "result\n");
    rmSync(path("worker-1798761601.log"));
  };
  const steps = [{ "worker-1798761601.log": "first\n" }, { "worker-1798761605.log": "second\n" }, finish];
  assert.deepEqual((await resultOf(steps)).losses, ["gone while nobody held it"]);
});

test("a shipped file of rotatelogs may be deleted during a restart", async () => {
  const remove: Step = (path) => rmSync(path("a-1798761600.log"));
  const steps = [{ "a-1798761600.log": "first\n" }, { "a-1798765200.log": "second\n" }, remove];
  assert.deepEqual((await resultOf(steps)).losses, []);
});
