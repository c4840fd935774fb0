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
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import { SEARCH_MS } from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { CandidateSearch } from "../../../../../../logagent/inputs/file/rotation/candidates.ts";
import { Origins } from "../../../../../../logagent/inputs/file/rotation/origins.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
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
  test(`identical nightly logs are each shipped after a stop, if the compressor ${keepsTime ? "keeps" : "drops"} their times`, async () => {
    await using fixture = await openCase();
    const night = async (day: number) => {
      const path = await endDay(fixture, day, create);
      if (!keepsTime) utimesSync(path, new Date(), new Date());
      await write(fixture, "job ok");
    };
    let running = await start(fixture, "job ok");
    await night(1);
    await fixture.run(running, SETTLED_MS);
    running = await whileDown(fixture, running, async () => {
      for (const day of [2, 3, 4]) await night(day);
    });
    assert.deepEqual(await finish(fixture, running), Array(5).fill("job ok"));
    assert.deepEqual(losses(fixture), []);
  });
}

for (const rotate of [create, copyTruncate]) {
  for (const deleted of [[], [1, 2]]) {
    test(`${rotate.name} after a stop at an empty file has a loss record only if days are gone: [${deleted}]`, async () => {
      await using fixture = await openCase();
      let running = await start(fixture, "day 1");
      await endDay(fixture, 1, rotate);
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, async () => {
        for (const day of [2, 3, 4]) {
          await write(fixture, `day ${day}`);
          await endDay(fixture, day, rotate);
        }
        for (const day of deleted) unlinkSync(`${dayPath(fixture, day)}.gz`);
      });
      const days = deleted.length === 0 ? [1, 2, 3, 4] : [1, 3, 4];
      assert.deepEqual(
        await finish(fixture, running),
        days.map((day) => `day ${day}`),
      );
      assert.deepEqual(
        losses(fixture).map(([, to]) => to),
        deleted.length === 0 ? [] : ["unknown"],
      );
    });
  }
}

const UNRELATED: Readonly<Record<string, (fixture: SourceFixture) => void>> = {
  "the compressed log of the same name in a subdirectory": (fixture) => {
    mkdirSync(fixture.path("tenant"));
    writeFileSync(fixture.path("tenant/app.log-20260101"), "secret\n");
    compress(fixture.path("tenant/app.log-20260101"), "gz");
  },
  "a numbered log beside dated rotated files": (fixture) =>
    writeFileSync(fixture.path("app.log.2"), "secret\n"),
};
for (const [name, make] of Object.entries(UNRELATED)) {
  test(`${name} is reported as ambiguous, and is not shipped`, async () => {
    await using fixture = await openCase();
    const running = await whileDown(fixture, await start(fixture, "one"), async () => {
      await endDay(fixture, 1, create);
      make(fixture);
      await write(fixture, "two");
    });
    assert.deepEqual(await finish(fixture, running), ["one", "two"]);
    assert.match(messagesOf(running.context.problems.list()).join(), /or another program's log/);
  });
}

test("a rotated file that is decompressed by hand is not shipped again", async () => {
  await using fixture = await openCase();
  const running = await start(fixture, "one");
  const { mtime } = statSync(await endDay(fixture, 1, create));
  await fixture.run(running, SETTLED_MS);
  writeFileSync(dayPath(fixture, 1), "one\n");
  utimesSync(dayPath(fixture, 1), mtime, mtime);
  await write(fixture, "two");
  assert.deepEqual(await finish(fixture, running), ["one", "two"]);
});

test("a rotated file that existed at the first start does not take later rotated files from their log", async () => {
  await using fixture = await openCase();
  writeFileSync(fixture.path("app.0.log"), "old\n");
  let running = await start(fixture, "app line 0", "*.log");
  running = await whileDown(fixture, running, () =>
    rotateAgain(fixture, (age) => `app.${age - 1}.log`, 4, 1),
  );
  await finish(fixture, running);
  assert.deepEqual(linesAt(fixture, "app.log"), numbered("app", 0, 51));
});

test("a copy is not a new stream if the truncation happens during the search", async ({ mock }) => {
  await using fixture = await openCase();
  const running = await whileDown(fixture, await start(fixture, "one"), async () => {
    await write(fixture, "two");
    copyFileSync(fixture.path("app.log"), fixture.path("app.log.1"));
  });
  // The search asks for orphans before it checks the active file, and again right before it classifies the copy.
  const truncate = () => {
    writeFileSync(fixture.path("app.log"), "three\n");
    return [];
  };
  mock.method(Origins.prototype, "orphansAt").mock.mockImplementationOnce(truncate, 1);
  assert.deepEqual(await finish(fixture, running), ["one", "two", "three"]);
  assert.deepEqual(losses(fixture), []);
});

for (const [moment, call, next] of [
  ["before", 0, "three"],
  ["after", 1, "three"],
  ["after", 1, "three, which is longer than two"],
] as const) {
  test(`a closed file that was empty loses nothing to a copytruncate ${moment} the search, and then has ${next.length} bytes`, async ({
    mock,
  }) => {
    await using fixture = await openCase();
    let running = await start(fixture, "one");
    copyTruncate(fixture.path("app.log"), fixture.path("app.log-20260101"));
    await fixture.run(running, SETTLED_MS);
    running = await whileDown(fixture, running, () => write(fixture, "two, a long line"));
    const { findNamedAfter } = CandidateSearch.prototype;
    const rotate = async (now: number) => {
      if (now !== call) return;
      await kernelTick();
      copyTruncate(fixture.path("app.log"), fixture.path("app.log-20260102"));
      await write(fixture, next);
    };
    mock.method(CandidateSearch.prototype, "findNamedAfter").mock.mockImplementationOnce(async function (
      this: CandidateSearch,
      ...args
    ) {
      await rotate(0);
      await findNamedAfter.apply(this, args);
      await rotate(1);
    });
    assert.deepEqual(await finish(fixture, running), ["one", "two, a long line", next]);
    assert.deepEqual(losses(fixture), []);
  });
}

async function start(fixture: SourceFixture, line: string, pattern = "app.log"): Promise<Running> {
  await write(fixture, line);
  const running = fixture.start({ path: fixture.path(pattern) });
  await fixture.step(running);
  return running;
}

async function finish(fixture: SourceFixture, running: Running): Promise<readonly string[]> {
  await fixture.run(running, 3 * SEARCH_MS);
  await fixture.stop(running);
  return fixture.sink.lines();
}

async function write(fixture: SourceFixture, line: string): Promise<void> {
  await kernelTick();
  appendFileSync(fixture.path("app.log"), `${line}\n`);
  await kernelTick();
}

/** Returns the path of the compressed file. */
async function endDay(fixture: SourceFixture, day: number, rotate: typeof create): Promise<string> {
  rotate(fixture.path("app.log"), dayPath(fixture, day));
  await kernelTick();
  compress(dayPath(fixture, day), "gz");
  await kernelTick();
  return `${dayPath(fixture, day)}.gz`;
}

function dayPath(fixture: SourceFixture, day: number): string {
  return fixture.path(`app.log-2026010${day}`);
}

function create(path: string, rotated: string): void {
  renameSync(path, rotated);
  writeFileSync(path, "");
}
