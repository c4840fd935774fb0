import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { DECOMPRESSED_MAX } from "../../../../../../logagent/inputs/file/task/streams.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import {
  compress,
  kernelTick,
  losses,
  type Names,
  numbered,
  openCase,
  rotateAgain,
  text,
  whileDown,
} from "./tail-case.ts";

const NAMES: Names = (nth) => `app.log.${nth}`;
/** The time within which all lines must arrive, in seconds of the agent's clock. */
const SECONDS_MAX = 400;

/** Which of `count` rotated files to compress, in order. The first file is the newest. */
const PACKED: Readonly<Record<string, (count: number) => number[]>> = {
  "the newest compressed first": (count) => upTo(count),
  "the oldest compressed first": (count) => upTo(count).reverse(),
  "every other one compressed": (count) => upTo(count).filter((nth) => nth % 2 === 0),
  "all but the newest compressed": (count) => upTo(count).slice(1),
  "none compressed": () => [],
};

function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

/** Ten lines each, and ten more in the active file. */
async function writeRotated(fixture: SourceFixture, count: number, from: number, packed: readonly number[]) {
  await kernelTick();
  await rotateAgain(fixture, NAMES, count, from);
  for (const nth of packed) {
    compress(fixture.path(NAMES(nth)), "gz");
    await kernelTick();
  }
}

/** Polls until this many lines have arrived in total. */
async function untilArrived(fixture: SourceFixture, running: Running, lines: number): Promise<void> {
  for (let seconds = 0; seconds < SECONDS_MAX && fixture.sink.arrived.length < lines; seconds += 1) {
    await fixture.run(running, 1_000);
    fixture.sink.ackAll();
  }
}

suite("files that are rotated while the agent is down arrive in order", () => {
  for (const [packing, packed] of Object.entries(PACKED)) {
    for (const openFilesMax of [1, 2, 3]) {
      test(`six files, ${packing}, with ${openFilesMax} open files [slow]`, async () => {
        await using fixture = await openCase({ openFilesMax });
        writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
        let running = fixture.start({ path: fixture.path("app.log") });
        await fixture.step(running);
        running = await whileDown(fixture, running, () => {
          // The known file has unread lines too.
          appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
          return writeRotated(fixture, 6, 20, packed(6));
        });
        await untilArrived(fixture, running, 90);
        assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 90));
        assert.deepEqual(losses(fixture), []);
        await fixture.stop(running);
      });
    }
  }

  test("except that an archive that can't be decompressed blocks no others, and follows when it can", async () => {
    await using fixture = await openCase({ openFilesMax: 1 });
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      return writeRotated(fixture, 4, 20, [4]);
    });
    // Simulates a full disk.
    Object.defineProperty(fixture.checkpoints, "folder", { value: fixture.path("full"), configurable: true });
    await untilArrived(fixture, running, 50);
    assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 10), ...numbered("app", 30, 40)]);
    Reflect.deleteProperty(fixture.checkpoints, "folder");
    await untilArrived(fixture, running, 70);
    assert.deepEqual(fixture.sink.lines().slice(50), numbered("app", 10, 20));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("with more archives than are decompressed at once, compressed newest first, and across another restart [slow]", async () => {
    await using fixture = await openCase({ autoAck: false });
    const count = DECOMPRESSED_MAX + 6;
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    fixture.sink.ackAll();
    running = await whileDown(fixture, running, () => writeRotated(fixture, count, 10, upTo(count)));
    // The limit on decompressed files is reached, and nothing is acknowledged.
    await fixture.step(running);
    running = await whileDown(fixture, running);
    const before = fixture.sink.arrived.length;
    await untilArrived(fixture, running, before + 10 * (count + 1));
    const lines = fixture.sink.lines().slice(before);
    assert.deepEqual(lines, numbered("app", 10, 10 * (count + 1)));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });
});

suite("archives that wait for a slot", () => {
  const count = DECOMPRESSED_MAX + 6;
  const all = numbered("app", 10, 10 * (count + 1));

  /** Starts the agent after a stop with more rotations than slots, and lets it scan once. */
  async function afterOneScan(fixture: SourceFixture): Promise<Running> {
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => writeRotated(fixture, count, 10, upTo(count)));
    await fixture.step(running);
    running.context.timing.nextMs = Number.POSITIVE_INFINITY;
    return running;
  }

  test("are shipped without another scan [slow]", async () => {
    await using fixture = await openCase();
    const running = await afterOneScan(fixture);
    await fixture.run(running, 60_000);
    assert.equal(running.context.timing.scans, 1);
    assert.deepEqual([fixture.sink.lines().slice(10), losses(fixture)], [all, []]);
    await fixture.stop(running);
  });

  test("are not overtaken if they are renamed meanwhile [slow]", async () => {
    await using fixture = await openCase();
    const running = await afterOneScan(fixture);
    for (const nth of upTo(count).reverse().slice(0, -2))
      renameSync(fixture.path(`${NAMES(nth)}.gz`), fixture.path(`${NAMES(nth + 1)}.gz`));
    await fixture.run(running, 60_000);
    running.context.timing.hurry();
    await fixture.run(running, 60_000);
    assert.deepEqual([fixture.sink.lines().slice(10), losses(fixture)], [all, []]);
    await fixture.stop(running);
  });
});

test("a short log resumes in app.log.100.gz, whose number is no port [slow]", async () => {
  await using fixture = await openCase();
  const count = 100;
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  let running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  running = await whileDown(fixture, running, () => writeRotated(fixture, count, 10, upTo(count).reverse()));
  const all = numbered("app", 0, 10 * (count + 2));
  await untilArrived(fixture, running, all.length);
  assert.deepEqual([fixture.sink.lines(), losses(fixture)], [all, []]);
  await fixture.stop(running);
});
