import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  statSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import { messagesOf } from "../../../conf/problems.ts";
import { SEARCH_MS } from "../../../logagent/inputs/file/context/scan-timing.ts";
import { Origins } from "../../../logagent/inputs/file/copies/origins.ts";
import { Relatives } from "../../../logagent/inputs/file/finding/relatives.ts";
import type { Running, SourceBed } from "../../support/source-bed.ts";
import {
  compress,
  copyTruncate,
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  rotateAgain,
  SETTLED_MS,
  whileDown,
} from "./tail-case.ts";

for (const keepsTime of [true, false]) {
  test(`equal nights are each shipped after a stop, if the compressor ${keepsTime ? "keeps" : "drops"} their times`, async () => {
    await using bed = await openCase();
    const night = async (day: number) => {
      const path = await endDay(bed, day, create);
      if (!keepsTime) utimesSync(path, new Date(), new Date());
      await write(bed, "job ok");
    };
    let running = await start(bed, "job ok");
    await night(1);
    await bed.run(running, SETTLED_MS);
    running = await whileDown(bed, running, async () => {
      for (const day of [2, 3, 4]) await night(day);
    });
    assert.deepEqual(await finish(bed, running), Array(5).fill("job ok"));
    assert.deepEqual(losses(bed), []);
  });
}

for (const rotate of [create, copyTruncate]) {
  for (const deleted of [[], [1, 2]]) {
    test(`${rotate.name} after a stop at an empty file has a loss record only if days are gone: [${deleted}]`, async () => {
      await using bed = await openCase();
      let running = await start(bed, "day 1");
      await endDay(bed, 1, rotate);
      await bed.run(running, SETTLED_MS);
      running = await whileDown(bed, running, async () => {
        for (const day of [2, 3, 4]) {
          await write(bed, `day ${day}`);
          await endDay(bed, day, rotate);
        }
        for (const day of deleted) unlinkSync(`${dayPath(bed, day)}.gz`);
      });
      const days = deleted.length === 0 ? [1, 2, 3, 4] : [1, 3, 4];
      assert.deepEqual(
        await finish(bed, running),
        days.map((day) => `day ${day}`),
      );
      assert.deepEqual(
        losses(bed).map(([, to]) => to),
        deleted.length === 0 ? [] : ["unknown"],
      );
    });
  }
}

const STRANGERS: Readonly<Record<string, (bed: SourceBed) => void>> = {
  "the compressed log of the same name in a folder below": (bed) => {
    mkdirSync(bed.path("tenant"));
    writeFileSync(bed.path("tenant/app.log-20260101"), "secret\n");
    compress(bed.path("tenant/app.log-20260101"), "gz");
  },
  "a numbered log beside dated generations": (bed) => writeFileSync(bed.path("app.log.2"), "secret\n"),
};
for (const [name, make] of Object.entries(STRANGERS)) {
  test(`${name} gets a note, and is not shipped`, async () => {
    await using bed = await openCase();
    const running = await whileDown(bed, await start(bed, "one"), async () => {
      await endDay(bed, 1, create);
      make(bed);
      await write(bed, "two");
    });
    assert.deepEqual(await finish(bed, running), ["one", "two"]);
    assert.match(messagesOf(running.context.problems.list()).join(), /or another program's log/);
  });
}

test("a generation that is unpacked by hand is not shipped again", async () => {
  await using bed = await openCase();
  const running = await start(bed, "one");
  const { mtime } = statSync(await endDay(bed, 1, create));
  await bed.run(running, SETTLED_MS);
  writeFileSync(dayPath(bed, 1), "one\n");
  utimesSync(dayPath(bed, 1), mtime, mtime);
  await write(bed, "two");
  assert.deepEqual(await finish(bed, running), ["one", "two"]);
});

test("a generation that was there at the first start does not take the later ones from their log", async () => {
  await using bed = await openCase();
  writeFileSync(bed.path("app.0.log"), "old\n");
  let running = await start(bed, "app line 0", "*.log");
  running = await whileDown(bed, running, () => rotateAgain(bed, (age) => `app.${age - 1}.log`, 4, 1));
  await finish(bed, running);
  assert.deepEqual(linesAt(bed, "app.log"), numbered("app", 0, 51));
});

test("a copy is no new generation if the truncation comes in the middle of the search", async ({ mock }) => {
  await using bed = await openCase();
  const running = await whileDown(bed, await start(bed, "one"), async () => {
    await write(bed, "two");
    copyFileSync(bed.path("app.log"), bed.path("app.log.1"));
  });
  // The search asks for orphans before it checks the live file, and again right before it judges the copy.
  const truncate = () => {
    writeFileSync(bed.path("app.log"), "three\n");
    return [];
  };
  mock.method(Origins.prototype, "orphansAt").mock.mockImplementationOnce(truncate, 1);
  assert.deepEqual(await finish(bed, running), ["one", "two", "three"]);
  assert.deepEqual(losses(bed), []);
});

for (const [moment, call, next] of [
  ["before", 0, "three"],
  ["after", 1, "three"],
  ["after", 1, "three, which is longer than two"],
] as const) {
  test(`a closed file that was empty loses nothing to a copytruncate ${moment} the search, and then has ${next.length} bytes`, async ({
    mock,
  }) => {
    await using bed = await openCase();
    let running = await start(bed, "one");
    copyTruncate(bed.path("app.log"), bed.path("app.log-20260101"));
    await bed.run(running, SETTLED_MS);
    running = await whileDown(bed, running, () => write(bed, "two, a long line"));
    const { findNamedAfter } = Relatives.prototype;
    const rotate = async (now: number) => {
      if (now !== call) return;
      await kernelTick();
      copyTruncate(bed.path("app.log"), bed.path("app.log-20260102"));
      await write(bed, next);
    };
    mock.method(Relatives.prototype, "findNamedAfter").mock.mockImplementationOnce(async function (
      this: Relatives,
      ...args
    ) {
      await rotate(0);
      await findNamedAfter.apply(this, args);
      await rotate(1);
    });
    assert.deepEqual(await finish(bed, running), ["one", "two, a long line", next]);
    assert.deepEqual(losses(bed), []);
  });
}

async function start(bed: SourceBed, line: string, pattern = "app.log"): Promise<Running> {
  await write(bed, line);
  const running = bed.start({ path: bed.path(pattern) });
  await bed.step(running);
  return running;
}

async function finish(bed: SourceBed, running: Running): Promise<readonly string[]> {
  await bed.run(running, 3 * SEARCH_MS);
  await bed.stop(running);
  return bed.sink.lines();
}

async function write(bed: SourceBed, line: string): Promise<void> {
  await kernelTick();
  appendFileSync(bed.path("app.log"), `${line}\n`);
  await kernelTick();
}

/** Gives the path of the compressed file. */
async function endDay(bed: SourceBed, day: number, rotate: typeof create): Promise<string> {
  rotate(bed.path("app.log"), dayPath(bed, day));
  await kernelTick();
  compress(dayPath(bed, day), "gz");
  await kernelTick();
  return `${dayPath(bed, day)}.gz`;
}

function dayPath(bed: SourceBed, day: number): string {
  return bed.path(`app.log-2026010${day}`);
}

function create(path: string, rotated: string): void {
  renameSync(path, rotated);
  writeFileSync(path, "");
}
