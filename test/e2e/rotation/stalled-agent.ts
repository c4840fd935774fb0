// Tail tasks with the real inotify and a simulated clock. They are stalled while a command runs.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { basename, relative } from "node:path";
import type { TestContext } from "node:test";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { compileAllowList } from "../../../logagent/files/open.ts";
import { PathOwners } from "../../../logagent/inputs/file/discovery/owners.ts";
import { Watcher } from "../../../logagent/inputs/file/discovery/watcher.ts";
import { followPaths } from "../../../logagent/inputs/file/follow-paths.ts";
import { TailTask } from "../../../logagent/inputs/file/input.ts";
import { openMetadataSource } from "../../../logagent/inputs/file/metadata/sources.ts";
import type { HeldFiles } from "../../../logagent/inputs/file/registry/held-files.ts";
import { PRUNE_INTERVAL_MS } from "../../../logagent/inputs/file/registry/pruner.ts";
import type { TailDeps } from "../../../logagent/inputs/file/task/context.ts";
import type { StopGoal } from "../../../logagent/inputs/stop-goal.ts";
import { ensureLogrotate } from "../../support/deps/programs.js";
import { SourceFixture } from "../../support/source-fixture.ts";

const logrotate = await ensureLogrotate();
/** In a command, `logrotate` is the downloaded program, whether or not the host has its own. */
const PRELUDE = `logrotate() { LD_LIBRARY_PATH='${logrotate.libraries.join(":")}' '${logrotate.program}' "$@"; }\n`;

export interface Setup {
  readonly entries?: readonly (Partial<FileEntry> & { readonly path: string })[];
  readonly before?: string;
  readonly allow?: string;
  readonly stopGoal?: () => StopGoal | undefined;
  /** With it, `runWhileStopped` replaces the tasks of a running agent. */
  readonly held?: HeldFiles;
  readonly owedSinceMs?: TailDeps["owedSinceMs"];
  readonly openFilesMax?: number;
  /** The agent has no inotify. */
  readonly isPolled?: boolean;
}

export async function start(
  t: TestContext,
  {
    entries = [{ path: "*.log" }],
    before = ":",
    allow = "**",
    stopGoal = () => undefined,
    held,
    owedSinceMs,
    isPolled = false,
    ...limits
  }: Setup = {},
) {
  const fixture = await SourceFixture.open(limits);
  const watcher = new Watcher(fixture);
  if (!isPolled) await watcher.open();
  const ignore = () => undefined;
  const scheduler = { watcher, add: ignore, remove: ignore, requestTick: ignore };
  // Files have the kernel's times.
  t.mock.method(fixture.clock, "wallMs", Date.now);
  fixture.checkpoints.prunedAtMs = Date.now();
  let deps: TailDeps = {
    ...fixture.deps,
    stopGoal,
    owedSinceMs,
    ...(held && { held }),
    openMetadata: (context) => openMetadataSource(context, undefined),
    allow: compileAllowList([fixture.path(allow)]),
  };
  const config = () => entries.map((one) => fixture.entry({ ...one, path: fixture.path(one.path) }));
  const startTasks = () =>
    config()
      .filter(({ sinks }) => sinks === undefined)
      .map((entry) => new TailTask(entry, deps, scheduler));
  await followPaths(config(), deps);
  const tasks = startTasks();
  t.after(async () => {
    for (const task of tasks) await task.stop({ drain: false, signal: t.signal });
    held?.[Symbol.dispose]();
    watcher.relays.drop(() => true);
    watcher.close();
    await fixture[Symbol.asyncDispose]();
  });
  const exec = (command: string) => execSync(PRELUDE + command, { cwd: fixture.path(""), stdio: "pipe" });
  async function run(command: string, { polls = 8, everyMs = 1_000 } = {}): Promise<void> {
    exec(command);
    for (let poll = 0; poll < polls; poll += 1) {
      fixture.clock.advance(everyMs);
      watcher.drain();
      watcher.files.watchAgain();
      for (const task of tasks) {
        await task.tick();
        await task.source.idle();
      }
    }
  }
  await run(before, { polls: 2 });
  return {
    run,
    exec,
    tasks,
    watcher,
    owners: fixture.owners,
    clock: fixture.clock,
    sink: fixture.sink,
    /** Lets time pass in which the agent reads events, but is too busy to scan. */
    runWhileBusy(command: string, ms: number) {
      exec(command);
      watcher.drain();
      fixture.clock.advance(ms);
    },
    async runWhileStopped(command: string | (() => void)) {
      for (const task of tasks.splice(0)) await task.stop({ drain: false, signal: t.signal });
      if (typeof command === "string") exec(command);
      else command();
      await followPaths(config(), deps);
      tasks.push(...startTasks());
      await run(":", { polls: 20 });
    },
    /** Like `runWhileStopped`, but the new tasks know no links, and the last entry scans first. */
    async restartAfter(command: string) {
      for (const task of tasks.splice(0)) await task.stop({ drain: false, signal: t.signal });
      exec(command);
      deps = { ...deps, owners: new PathOwners() };
      await followPaths(config(), deps);
      tasks.push(...startTasks().reverse());
      await run(":", { polls: 20 });
    },
    /** Lets the checkpoints expire whose files are long gone. */
    async prune() {
      await run(":", { polls: 24, everyMs: PRUNE_INTERVAL_MS / 20 });
      fixture.checkpoints.touch();
      await fixture.checkpoints.persisted();
      return [...fixture.checkpoints.all()].length;
    },
    /** Starts the task of an entry that was put in front of the others. */
    async addFirstEntry() {
      await followPaths(config(), deps);
      tasks.push(new TailTask(config()[0]!, deps, scheduler));
      await run(":");
    },
    /** Hands a task a barrier, and returns it with the logs that have not passed it. */
    async watermark(task = 0) {
      const { source } = tasks[task]!;
      const barrier = { wallMs: Date.now(), monotonicMs: fixture.clock.monotonicMs(), isUrgent: true };
      source.watermark(barrier);
      await run(":", { polls: 24 });
      const { scanned, lags } = source.watermark(barrier);
      assert.equal(scanned, barrier);
      return { barrier, behind: lags.map(({ path = "", passed }) => [basename(path), passed]) };
    },
    lines: (topic?: string) => fixture.sink.lines(topic),
    losses: () =>
      fixture.checkpoints.newestLosses.map(({ path, to, reason }) => `${basename(path)} ${to}: ${reason}`),
    lostPaths: () => fixture.checkpoints.newestLosses.map(({ path }) => relative(fixture.path(""), path)),
    warnings: () => fixture.logged.filter(({ level }) => level >= 40),
  };
}
