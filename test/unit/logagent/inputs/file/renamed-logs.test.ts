import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

interface Layout {
  readonly glob: string;
  readonly rename?: readonly [from: string, to: string];
  /** Where the program writes after the rename. Before it, `links/one.log` leads to `logs/red/app.log`. */
  readonly log?: string;
}

const NEW_FOLDER = { rename: ["logs/red", "logs/blue"], log: "logs/blue/app.log" } as const;
const LAYOUTS: Record<string, Layout> = {
  "a symlink": { glob: "links/*.log" },
  "a renamed symlink": { glob: "links/*.log", rename: ["links/one.log", "links/two.log"] },
  "a symlink that has got a number": { glob: "links/*.log", rename: ["links/one.log", "links/one-2.log"] },
  "a symlink into a renamed directory": { glob: "links/*.log", ...NEW_FOLDER },
  "a log in a renamed directory": { glob: "logs/*/*.log", ...NEW_FOLDER },
  "a renamed log": {
    glob: "logs/*/*.log",
    rename: ["logs/red/app.log", "logs/red/web.log"],
    log: "logs/red/web.log",
  },
};

const ROTATIONS = {
  copytruncate: { move: copyFileSync, folder: "", isRefilled: true },
  "copytruncate, and no line after it": { move: copyFileSync, folder: "", isRefilled: false },
  "a rename into olddir": { move: renameSync, folder: "old", isRefilled: true },
};

async function rotateTwice(
  layout: Layout,
  { move, folder, isRefilled }: (typeof ROTATIONS)["copytruncate"],
  { waitMs, isStopped }: { waitMs: number; isStopped: boolean },
) {
  await using fixture = await SourceFixture.open();
  // The search compares its times with those of the files.
  fixture.clock.wallMs = Date.now;
  const nextFileTime = () => sleep(3 * KERNEL_TICK_MS);
  const written: string[] = [];
  const write = (path: string) => {
    written.push(`line ${written.length}`);
    appendFileSync(path, `${written.at(-1)}\n`);
  };
  const [link, log] = [fixture.path("links/one.log"), fixture.path(layout.log ?? "logs/red/app.log")];
  for (const name of ["links", "logs/red/old"]) mkdirSync(fixture.path(name), { recursive: true });
  write(fixture.path("logs/red/app.log"));
  symlinkSync(fixture.path("logs/red/app.log"), link);
  await nextFileTime();
  const start = () => fixture.start({ path: fixture.path(layout.glob) });
  let running = start();
  await fixture.run(running, 1_000);
  if (layout.rename) renameSync(fixture.path(layout.rename[0]), fixture.path(layout.rename[1]));
  if (layout.log) {
    rmSync(link);
    symlinkSync(log, link);
  }
  await fixture.run(running, waitMs);

  const rotated = join(dirname(log), folder, basename(log));
  for (const round of [1, 2]) {
    if (isStopped) await fixture.stop(running);
    await nextFileTime();
    if (round === 2) renameSync(`${rotated}.1`, `${rotated}.2`);
    write(log);
    move(log, `${rotated}.1`);
    writeFileSync(log, "");
    if (isRefilled) write(log);
    await nextFileTime();
    if (isStopped) running = start();
    await fixture.run(running, SEARCH_MS + 5_000);
  }
  await fixture.stop(running);
  // A file at a renamed log's new path starts another log, and logs have no order among them.
  const lines = fixture.sink.lines();
  assert.deepEqual(layout.rename && move === renameSync ? lines.toSorted() : lines, written);
}

for (const [name, layout] of Object.entries(LAYOUTS))
  suite(`each line of ${name} is shipped once`, { concurrency: 6 }, () => {
    for (const [how, rotation] of Object.entries(ROTATIONS))
      for (const waitMs of [0, SEARCH_MS + 1_000, 80_000])
        for (const isStopped of [false, true])
          test(`with ${how}, after ${waitMs} ms${isStopped ? ", while no task runs" : ""} [slow]`, () =>
            rotateTwice(layout, rotation, { waitMs, isStopped }));
  });
