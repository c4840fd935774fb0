import { dirname } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { VersionedFile } from "../../../base/versioned-file.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { NO_LOSSES } from "../../state/checkpoints/lost-entries.ts";
import type { Problems } from "../file/context/problems.ts";
import { type JournalProgress, type Owner, progressFile, progressPath } from "./progress-file.ts";

/** What was acknowledged since the last write comes twice after a crash. */
export const WRITE_EVERY_MS = 1_000;
/** While only entries pass that are not shipped, a write saves no more than reading them again. */
const QUIET_WRITE_EVERY_MS = 30_000;

interface KeeperParts {
  readonly dataDir: string;
  readonly owner: Owner;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly problems: Problems;
}

/** Keeps the acknowledged progress of one task on disk. */
export class ProgressKeeper {
  readonly #parts: KeeperParts;
  readonly #file: VersionedFile<Owner & JournalProgress>;
  #acked: JournalProgress | undefined;
  #written: JournalProgress | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #writing: Promise<unknown> = Promise.resolve();
  #wake = Promise.withResolvers<void>();

  constructor(parts: KeeperParts) {
    this.#parts = parts;
    this.#file = progressFile(parts.disk, progressPath(parts.dataDir, parts.owner.entry));
  }

  /** Undefined: the entry is new to this journal. Throws if the file cannot be read, or is of a newer agent. */
  async read(): Promise<JournalProgress | undefined> {
    try {
      const found = await this.#file.read();
      return found?.directory === this.#parts.owner.directory ? found : undefined;
    } catch (error) {
      if (errorCode(error) !== "EDAMAGED") throw error;
      this.#parts.logger.error(
        { reason: errorMessage(error) },
        "cursor is damaged; the journal is sent again from its beginning",
      );
      return { place: undefined, notBeforeUs: 0, losses: NO_LOSSES };
    }
  }

  /** Everything up to this progress is acknowledged. `hasShipped`: records are among it. */
  note(progress: JournalProgress, { hasShipped }: { readonly hasShipped: boolean }): void {
    const isUrgent = hasShipped || progress.losses !== this.#acked?.losses;
    const dueMs = this.#parts.clock.monotonicMs() + (isUrgent ? 0 : QUIET_WRITE_EVERY_MS);
    this.#acked = progress;
    this.#dueMs = Math.min(this.#dueMs, dueMs);
    this.#wake.resolve();
  }

  /** Writes what is noted, until the signal is aborted. It sleeps while nothing is. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    signal.addEventListener("abort", () => this.#wake.resolve(), { once: true });
    while (!signal.aborted) {
      if (this.#acked === this.#written) await this.#wake.promise;
      this.#wake = Promise.withResolvers();
      if (clock.monotonicMs() >= this.#dueMs) await this.write();
      await sleepUnlessAborted(clock, WRITE_EVERY_MS, { signal });
    }
  }

  /** Writes what is noted now. False: the disk does not take it, which is shown as a problem. */
  write(): Promise<boolean> {
    const written = this.#writing.then(() => this.#write());
    this.#writing = written;
    return written;
  }

  async #write(): Promise<boolean> {
    const { disk, owner, problems } = this.#parts;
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
