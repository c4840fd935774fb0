import { readdirSync } from "node:fs";
import { untilAborted } from "../../../base/async/abort.ts";
import { doubledMs } from "../../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage, unlessSystemError } from "../../../base/errors.ts";
import { type Entry, isOfKind } from "../../../conf/collect/entry.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { dataPath } from "../../state/data-files.ts";
import type { Input, InputDeps } from "../input.ts";
import { startLazyTask } from "../lazy-task.ts";
import { type EntryBacklog, UNKNOWN_BACKLOG } from "../stop-goal.ts";
import { type DetachedWork, NO_COUNTS, type Sender, type Shipper } from "../task.ts";
import { isCursorFileName, selectionKey } from "./cursor-file.ts";
import type { ConfigChange } from "./removed-entries.ts";

const RETRY = { baseMs: 1_000, maxMs: 30_000 };

export function openJournalInput(deps: InputDeps): Input<JournalEntry> {
  const removals = new JournalRemovals(deps);
  return {
    start: (entry, sender) =>
      startLazyTask(entry, { ...deps, ...sender }, async (options) => {
        await untilAborted(removals.done, options);
        return (await import("./journal-task.ts")).startJournalTask;
      }),
    detachedWork: removals,
  };
}

/** Runs removed-entries.ts for each config that may have lost or edited a journal entry. New tasks and the watermarks wait for that. */
class JournalRemovals implements DetachedWork {
  readonly statuses = [];
  readonly endedCounts = NO_COUNTS;
  /** Never rejects. */
  done = Promise.resolve();
  readonly #deps: InputDeps;
  readonly #closed = new AbortController();
  /** Those of the last config. */
  #selections: ReadonlySet<string> | undefined;
  #pending = 0;

  constructor(deps: InputDeps) {
    this.#deps = deps;
  }

  get shippers(): readonly Shipper[] | undefined {
    return this.#pending > 0 ? undefined : [];
  }

  setEntries(all: readonly Entry[], _: Sender, settled: () => Promise<void>): void {
    const entries = all.filter((entry) => isOfKind(entry, "journal"));
    const before = this.#selections;
    this.#selections = new Set(entries.map(({ path, journal }) => selectionKey(path, journal)));
    if (before === undefined ? !this.#hasCursors() : before.isSubsetOf(this.#selections)) return;
    const change = { entries, atMs: this.#deps.clock.wallMs(), isFirst: before === undefined };
    this.#pending += 1;
    this.done = this.done.then(async () => {
      await this.#apply(change, settled);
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
    return unlessSystemError(() => readdirSync(this.#folder))?.some(isCursorFileName) === true;
  }

  async #apply(change: ConfigChange, settled: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#deps;
    const { signal } = this.#closed;
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        await untilAborted(settled(), { signal });
        const { retireRemovedEntries } = await import("./removed-entries.ts");
        return await retireRemovedEntries(change, { ...this.#deps, signal });
      } catch (error) {
        if (signal.aborted) return;
        logger.error(
          { reason: errorMessage(error) },
          "cannot hand over the position of a removed journal entry",
        );
        await sleepUnlessAborted(clock, doubledMs(failures, RETRY), { signal });
      }
    }
  }
}
