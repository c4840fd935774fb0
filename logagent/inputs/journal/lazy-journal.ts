import { readdirSync } from "node:fs";
import { untilAborted } from "../../../base/async/abort.ts";
import { errorMessage, unlessSystemError } from "../../../base/errors.ts";
import { type Entry, isOfKind } from "../../../conf/collect/entry.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { dataPath } from "../../state/data-files.ts";
import type { Input, InputDeps } from "../input.ts";
import { startLazyTask } from "../lazy-task.ts";
import { type EntryBacklog, UNKNOWN_BACKLOG } from "../stop-goal.ts";
import { type DetachedWork, NO_COUNTS, type Sender, type Shipper, type TaskDeps } from "../task.ts";
import type { JournalProgress } from "./checkpointer.ts";
import { isCursorFileName, selectionKey } from "./cursor-file.ts";
import type { ConfigChange } from "./removed-entries.ts";

export function openJournalInput(deps: InputDeps): Input<JournalEntry> {
  const changes = new JournalChanges(deps);
  return {
    start: (entry, sender) =>
      startLazyTask(entry, { ...deps, ...sender }, async (options) => {
        await untilAborted(changes.done, options);
        const { startJournalTask } = await import("./journal-task.ts");
        const inherited = changes.inherited.get(entry.path);
        return (_: JournalEntry, taskDeps: TaskDeps) => startJournalTask(entry, { ...taskDeps, inherited });
      }),
    detachedWork: changes,
  };
}

/** Runs removed-entries.ts for each config that selects other journal messages. New tasks and the watermarks wait for that. */
class JournalChanges implements DetachedWork {
  readonly statuses = [];
  readonly endedCounts = NO_COUNTS;
  /** Never rejects. */
  done = Promise.resolve();
  /** By entry. A full disk may have kept these from their cursor files. */
  inherited: ReadonlyMap<string, JournalProgress> = new Map();
  readonly #deps: InputDeps;
  readonly #closed = new AbortController();
  /** Those of the newest config. */
  #entries: readonly JournalEntry[] | undefined;
  #pending = 0;

  constructor(deps: InputDeps) {
    this.#deps = deps;
  }

  get shippers(): readonly Shipper[] | undefined {
    return this.#pending > 0 ? undefined : [];
  }

  setEntries(all: readonly Entry[], _: Sender, settled: () => Promise<void>): void {
    const isFirst = this.#entries === undefined;
    const before = selectionsOf(this.#entries ?? []);
    this.#entries = all.filter((entry) => isOfKind(entry, "journal"));
    const after = selectionsOf(this.#entries);
    const hasRemoved = !before.isSubsetOf(after);
    if (!hasRemoved && !((isFirst || after.size > before.size) && this.#hasCursors())) return;
    const change = { atMs: this.#deps.clock.wallMs(), isFirst };
    this.#pending += 1;
    this.done = this.done.then(async () => {
      await this.#apply(change, hasRemoved ? settled() : Promise.resolve());
      this.#pending -= 1;
    });
  }

  renewIds(): void {
    // A cursor has no ID.
  }

  catchUp(): readonly EntryBacklog[] {
    return this.#pending > 0 ? [{ path: this.#folder, ...UNKNOWN_BACKLOG }] : [];
  }

  /** The next run finds the entries that are left. */
  close(): Promise<void> {
    this.#closed.abort("stopped");
    return this.done;
  }

  get #folder(): string {
    return dataPath(this.#deps.config.dataDir, "checkpoints");
  }

  #hasCursors(): boolean {
    const { otherSinks } = this.#deps;
    return [this.#deps, ...(otherSinks?.() ?? [])]
      .flatMap(
        ({ config }) => unlessSystemError(() => readdirSync(dataPath(config.dataDir, "checkpoints"))) ?? [],
      )
      .some(isCursorFileName);
  }

  async #apply(change: Omit<ConfigChange, "entries">, stopped: Promise<void>): Promise<void> {
    const { signal } = this.#closed;
    try {
      await untilAborted(stopped, { signal });
      const { handOverCursors } = await import("./removed-entries.ts");
      // A config that was undone meanwhile has never run.
      const entries = this.#entries ?? [];
      this.inherited = await handOverCursors({ ...change, entries }, { ...this.#deps, signal });
    } catch (error) {
      if (!signal.aborted)
        this.#deps.logger.error(
          { reason: errorMessage(error) },
          "removed journal entries are not accounted for",
        );
    }
  }
}

function selectionsOf(entries: readonly JournalEntry[]): ReadonlySet<string> {
  return new Set(entries.map(({ path, journal }) => selectionKey(path, journal)));
}
