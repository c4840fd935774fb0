import { dirname } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { NO_LOSSES } from "../../state/losses/journald-losses.ts";
import type { VersionedFile } from "../../state/versioned-file.ts";
import type { Problems } from "../file/context/problems.ts";
import { type JournalProgress, type Owner, progressFile, progressPath } from "./progress-file.ts";

/** Entries acknowledged since the last write are duplicated after a crash. */
export const WRITE_EVERY_MS = 1_000;
/** While all entries are filtered out, a checkpoint only saves rereading them. */
const QUIET_WRITE_EVERY_MS = 30_000;

interface CheckpointerDeps {
  readonly dataDir: string;
  readonly owner: Owner;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly problems: Problems;
}

/** Persists the acknowledged progress of one task. */
export class JournalCheckpointer {
  readonly #deps: CheckpointerDeps;
  readonly #file: VersionedFile<Owner & JournalProgress>;
  #acked: JournalProgress | undefined;
  #written: JournalProgress | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #writing: Promise<unknown> = Promise.resolve();
  #wake = Promise.withResolvers<void>();

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps;
    this.#file = progressFile(deps.disk, progressPath(deps.dataDir, deps.owner.entry));
  }

  /** Returns undefined if there is no checkpoint for this journal. Throws if it is unreadable or from a newer agent. */
  async read(): Promise<JournalProgress | undefined> {
    try {
      const found = await this.#file.read();
      return found?.directory === this.#deps.owner.directory ? found : undefined;
    } catch (error) {
      if (errorCode(error) !== "EDAMAGED") throw error;
      this.#deps.logger.error(
        { reason: errorMessage(error) },
        "cursor is damaged; the journal is sent again from its beginning",
      );
      return { position: undefined, notBeforeUs: 0, losses: NO_LOSSES };
    }
  }

  /** Sets the acknowledged progress. `hasShipped` means that it covers newly shipped records. */
  update(progress: JournalProgress, { hasShipped }: { readonly hasShipped: boolean }): void {
    const isUrgent = hasShipped || progress.losses !== this.#acked?.losses;
    const dueMs = this.#deps.clock.monotonicMs() + (isUrgent ? 0 : QUIET_WRITE_EVERY_MS);
    this.#acked = progress;
    this.#dueMs = Math.min(this.#dueMs, dueMs);
    this.#wake.resolve();
  }

  /** Writes updates periodically until the signal is aborted. Has no timer while there are none. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    signal.addEventListener("abort", () => this.#wake.resolve(), { once: true });
    while (!signal.aborted) {
      if (this.#acked === this.#written) await this.#wake.promise;
      this.#wake = Promise.withResolvers();
      if (clock.monotonicMs() >= this.#dueMs) await this.write();
      await sleepUnlessAborted(clock, WRITE_EVERY_MS, { signal });
    }
  }

  /** Writes the latest progress now. On failure, reports a problem and resolves with false. */
  write(): Promise<boolean> {
    const written = this.#writing.then(() => this.#write());
    this.#writing = written;
    return written;
  }

  async #write(): Promise<boolean> {
    const { disk, owner, problems } = this.#deps;
    const progress = this.#acked;
    if (progress === undefined || progress === this.#written) return true;
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      if (this.#written === undefined) await disk.makeFolder(dirname(this.#file.path));
      await this.#file.write({ ...progress, ...owner });
    } catch (error) {
      this.#dueMs = 0;
      problems.set(
        "cursor",
        problem("journal-cursor-not-written", { path: this.#file.path, reason: errorMessage(error) }),
      );
      return false;
    }
    this.#written = progress;
    problems.clear("cursor");
    return true;
  }
}
