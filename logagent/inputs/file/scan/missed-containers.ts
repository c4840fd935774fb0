// Finds the containers whose log came and went without a scan or an inotify event, as it can while no agent runs.

import { dirname, join } from "node:path";
import { POD_LOG_FOLDER } from "../../../../conf/collect/metadata-fields.ts";
import { type ContainerFolder, readContainerFolder } from "../../../files/container-folder.ts";
import { parsePodPath } from "../../../files/pod-path.ts";
import { KERNEL_TICK_MS } from "../../../files/times.ts";
import { isIgnoredByAge } from "../../../pipeline/rules/ignore-older.ts";
import type { Streams } from "../task/streams.ts";

const FIRST_LOG = "0.log";
/**
 * A task sees its open files until it stops, but its last scan may be this much older. An agent before 0.6.0 keeps the checkpoint
 * of a deleted log for longer than this, though not for as long as its directory.
 */
const SCAN_BEFORE_STOP_MS = 30_000;

/** `undecided`: the container has not started, or its log is not open yet. */
type Verdict = "missed" | "accounted-for" | "undecided";

export class MissedContainers {
  readonly #streams: Streams;
  /** Earlier changes predate the entry, or an earlier task has examined them. Milliseconds since the Unix epoch. */
  readonly #sinceMs: number;
  /** The directories that need no more checks. */
  #decided = new Set<string>();
  /** The missed logs that are not reported yet. */
  readonly #missed = new Set<string>();

  constructor(streams: Streams) {
    const { entry, deps, lastRunMs = 0 } = streams.context;
    this.#streams = streams;
    const appliedAtMs = deps.checkpoints.appliedAtMs(entry.path) ?? deps.clock.wallMs();
    this.#sinceMs = Math.max(appliedAtMs, lastRunMs - SCAN_BEFORE_STOP_MS);
  }

  /** Whether a missed log waits for the list of pods, which may show that the entry doesn't select it. */
  get isWaiting(): boolean {
    return this.#missed.size > 0;
  }

  /** `folders` are all the directories of the entry's glob. */
  examine(folders: ReadonlySet<string>): void {
    if (!this.#streams.context.entry.path.includes(POD_LOG_FOLDER)) return;
    for (const folder of folders) {
      if (this.#decided.has(folder)) continue;
      const verdict = this.#verdictOn(folder);
      if (verdict !== "undecided") this.#decided.add(folder);
      if (verdict === "missed") this.#missed.add(join(folder, FIRST_LOG));
      const skipped = this.#skippedRestart(folder);
      if (skipped !== undefined) this.#missed.add(skipped);
    }
    if (this.#decided.size > 2 * folders.size) this.#decided = this.#decided.intersection(folders);
  }

  /** Returns each missed log once, unless its pod is known not to be selected. */
  take({ mayWait }: { readonly mayWait: boolean }): readonly string[] {
    const paths: string[] = [];
    for (const path of this.#missed) {
      const selection = this.#streams.context.metadata?.selectionOf?.(path);
      if (selection === "waiting" && mayWait) continue;
      this.#missed.delete(path);
      if (selection !== "excluded") paths.push(path);
    }
    return paths;
  }

  /** Inotify has revealed this missed log. */
  noteReported(path: string): void {
    if (parsePodPath(path) !== undefined) this.#decided.add(dirname(path));
  }

  #verdictOn(folder: string): Verdict {
    const { context } = this.#streams;
    const { checkpoints } = context.deps;
    const path = join(folder, FIRST_LOG);
    if (parsePodPath(path) === undefined || !context.matches(path)) return "accounted-for";
    if ([...checkpoints.ofFolder(folder)].length > 0) return "accounted-for";
    if (checkpoints.newestLosses.some((loss) => dirname(loss.path) === folder)) return "accounted-for";
    const found = readContainerFolder(folder);
    if (found === undefined || !hasLostFirstLog(found, this.#sinceMs) || this.#isTracked(path))
      return "undecided";
    // An ignored log has no checkpoint either.
    const age = { mtimeMs: found.createdAtMs, atMs: this.#sinceMs };
    return isIgnoredByAge(context.entry, age) ? "accounted-for" : "missed";
  }

  /** The log after the last one that an earlier task knew, if it is gone and a later one exists. */
  #skippedRestart(folder: string): string | undefined {
    const { context } = this.#streams;
    const known = [...context.deps.checkpoints.ofFolder(folder)];
    const numberOf = (path: string) => parsePodPath(path)?.restartCount ?? [];
    const earlier = known
      .filter(({ foundAtMs = 0 }) => foundAtMs <= (context.lastRunMs ?? 0))
      .flatMap(({ path }) => numberOf(path));
    if (earlier.length === 0) return undefined;
    const present = readContainerFolder(folder)?.names.map((name) => join(folder, name)) ?? [];
    const numbers = [...present, ...known.map(({ path }) => path)].flatMap(numberOf);
    let next = Math.max(...earlier);
    while (numbers.includes(next)) next += 1;
    const path = join(folder, `${next}.log`);
    return next < Math.max(...numbers) && context.matches(path) && !this.#isTracked(path) ? path : undefined;
  }

  /** Whether the standby holds the log, or inotify has reported it. */
  #isTracked(path: string): boolean {
    const { context, watches, names } = this.#streams;
    if (context.deps.held?.all.some(({ logPath }) => logPath === path)) return true;
    watches?.drain();
    return names.files.values().some(({ logPath, arrival }) => logPath === path && arrival !== "earlier");
  }
}

/** Whether a container's first log was removed after `sinceMs`. */
function hasLostFirstLog({ names, createdAtMs, changedAtMs }: ContainerFolder, sinceMs: number): boolean {
  if (names.length === 0) {
    const hasStarted = changedAtMs > createdAtMs + KERNEL_TICK_MS;
    return hasStarted && changedAtMs > sinceMs;
  }
  // Of a container that keeps restarting, the kubelet keeps only the last logs.
  return createdAtMs > sinceMs && names.every((name) => /^[1-9]\d*\.log/.test(name));
}
