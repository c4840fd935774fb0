import type { Logger } from "../../../../base/log/logger.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { BytesHash, Checkpoint, LossReason } from "../../../state/checkpoints/checkpoint.ts";
import { type Loss, lossesOfRest, lostBytes } from "../../../state/losses/loss.ts";
import type { OpenLimits } from "../disk/open-file.ts";
import { ContentLedger, type ContentLedgerOptions } from "./content-ledger.ts";
import { Problems } from "./problems.ts";
import { RefusedLines } from "./refused-lines.ts";
import { ScanTiming } from "./scan-timing.ts";
import { Settling } from "./settling.ts";
import type { TailDeps } from "./tail-deps.ts";
import { newTotals, type TailTotals } from "./totals.ts";

/** The shared state of one task. The task claims its files under this object. */
export class SourceContext {
  readonly entry: FileEntry;
  readonly deps: TailDeps;
  readonly logger: Logger;
  readonly totals: TailTotals = newTotals();
  readonly problems: Problems;
  readonly refusedLines: RefusedLines;
  readonly settling: Settling;
  readonly timing = new ScanTiming();
  readonly #ledgerOptions: ContentLedgerOptions;
  /** The matching paths that the agent writes itself, as of the last scan. */
  ownPaths: ReadonlySet<string> = new Set();

  constructor(entry: FileEntry, deps: TailDeps) {
    this.entry = entry;
    this.deps = deps;
    this.settling = new Settling(deps, this);
    this.logger = deps.logger.child({ entry: entry.path, topic: entry.topic });
    this.problems = new Problems(this.logger);
    const { logger, problems } = this;
    this.refusedLines = new RefusedLines({ entry, clock: deps.clock, logger, problems });
    const { checkpoints, ip, partitionBy } = deps;
    this.#ledgerOptions = {
      ip,
      partitionBy,
      checkpoints,
      totals: this.totals,
      onRejected: (record, refused) => this.refusedLines.add(record, refused),
    };
  }

  /** The limits on the files that the task may open. */
  get openLimits(): OpenLimits {
    const { allow, own, scans } = this.deps;
    return { allow, own, mounts: scans.mounts };
  }

  /** Does the config give this path to this entry? */
  matches(path: string): boolean {
    return this.deps.claims.ownerOf(path) === this.entry.path;
  }

  /** Does the config give this path to another entry, or leave it out? The agent's own files are left out too. */
  isForeign(path: string): boolean {
    return this.ownPaths.has(path) || (this.deps.claims.ownerOf(path) ?? this.entry.path) !== this.entry.path;
  }

  /** Does this task own the content? A new config may give it to another task at any time. */
  owns(record: Checkpoint): boolean {
    return record.entry === this.entry.path && !this.deps.claims.isContentHeldByOther(record, this);
  }

  /** Creates the ledger for a content that is about to be read. */
  newLedger(record: Checkpoint): ContentLedger {
    return new ContentLedger(record, this.#ledgerOptions);
  }

  /** Reports the seen bytes from `from` on as lost. It also reports a loss of unknown size after them. */
  lostRest(record: Checkpoint, from: number, reason: LossReason): void {
    for (const loss of lossesOfRest(record, from, reason)) this.#lost(record, loss);
  }

  /** Reports the seen bytes from `from` on as lost. Use it if no other bytes existed, or if their loss is already reported. */
  lostSeen(record: Checkpoint, from: number, reason: LossReason): void {
    const { seen: to } = record;
    if (to > from) this.#lost(record, { from, to, reason });
  }

  /**
   * Reports that a file has shrunk but still has the bytes that were read. It may have been cut further and written again, so a loss
   * of unknown size is reported too. `paddedTo` is the end of its trailing zeros. Nothing is lost if only zeros were counted as text.
   */
  shortened(
    record: Checkpoint,
    size: number,
    read: { readonly offset: number; readonly tail: BytesHash; readonly paddedTo?: number | undefined },
  ): void {
    const { seen } = record;
    if ((read.paddedTo ?? 0) >= seen) {
      this.deps.checkpoints.lowerSeen(record, size);
      return;
    }
    const reason = "shortened before it was read";
    this.#lost(record, { from: size, to: seen, reason });
    this.#lost(record, { from: read.offset, to: "unknown", reason });
    this.deps.checkpoints.rewindFurthest(record, size, read);
  }

  #lost(about: Checkpoint, loss: Loss): void {
    const record = this.deps.checkpoints.recordLoss(about, loss);
    this.totals.bytesLost += lostBytes(record);
    if (record.to === "unknown") this.totals.lossesUnknown += 1;
    if (record.to !== "unknown") this.logger.error({ loss: record }, "bytes are lost");
    else this.logger.warn({ loss: record }, "possible data loss");
  }
}
