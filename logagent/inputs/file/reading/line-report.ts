import { containerFormat } from "../../../../conf/collect/inputs/file.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { TailedFile } from "../held/tailed-file.ts";

/** Counts the lines that an entry's rules changed or dropped. Warns once per file about results that may surprise a user. */
export class LineReport {
  readonly #context: SourceContext;
  readonly #longLines = new WeakSet<Checkpoint>();
  readonly #foreignLines = new WeakSet<Checkpoint>();

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** Records the result of the rules for the lines from `offset` on. */
  ruled({ record }: TailedFile, offset: number, output: PipelineOutput): void {
    const { cuts, truncatedLines, truncatedBytes, droppedRecords, foreignLines = 0 } = output;
    const { totals } = this.#context;
    totals.linesDropped += droppedRecords;
    totals.linesTruncated += truncatedLines;
    totals.bytesTruncated += truncatedBytes;
    totals.linesCut += cuts;
    record.account.linesDropped += droppedRecords;
    record.account.bytesTruncated += truncatedBytes;
    if (cuts + truncatedLines > 0) this.#warnLongLine(record, offset, cuts > 0 ? "cut" : "truncated");
    if (foreignLines > 0) this.#warnForeignLine(record, offset);
  }

  #warnForeignLine(record: Checkpoint, offset: number): void {
    if (this.#foreignLines.has(record)) return;
    this.#foreignLines.add(record);
    const { entry, logger } = this.#context;
    const where = { path: record.path, offset, container: containerFormat(entry.container, record.path) };
    logger.warn(
      where,
      "line is not in a container log format and is shipped unchanged (logged once per file)",
    );
  }

  #warnLongLine(record: Checkpoint, offset: number, done: "cut" | "truncated"): void {
    if (this.#longLines.has(record)) return;
    this.#longLines.add(record);
    const { entry, logger } = this.#context;
    const { maxLineBytes, multiline } = entry;
    const limits = { maxLineBytes, maxBytes: multiline?.maxBytes, maxLines: multiline?.maxLines };
    const where = { path: record.path, offset, ...limits };
    if (done === "truncated") {
      logger.warn(where, "line is longer than maxLineBytes and is truncated (logged once per file)");
    } else if (multiline === undefined) {
      logger.warn(where, "line is longer than maxLineBytes and is split (logged once per file)");
    } else {
      logger.warn(where, "multiline record exceeds its limits and is split (logged once per file)");
    }
  }
}
