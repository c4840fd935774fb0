import { containerFormat } from "../../../../conf/collect/containers.ts";
import { topicsOfEntry } from "../../../../conf/collect/topic.ts";
import { withheldIn } from "../../../pipeline/rules/selection.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { streamIdOf } from "../../../state/checkpoints/stream-ids.ts";
import { RedactionCounts } from "../../shared/redaction-counts.ts";
import type { SourceContext } from "../task/context.ts";
import { volumeSourceOf } from "../task/volume-source.ts";
import type { Shipment } from "./read-chunk.ts";

/** Counts the lines that an entry's rules changed or dropped. Warns once per file about results that may surprise a user. */
export class LineReport {
  readonly redactions: RedactionCounts;
  readonly #context: SourceContext;
  readonly #longLines = new WeakSet<Checkpoint>();
  readonly #foreignLines = new WeakSet<Checkpoint>();

  constructor(context: SourceContext) {
    this.#context = context;
    this.redactions = new RedactionCounts(context.entry.redact);
  }

  /** Records the result of the rules for the lines from `offset` on. */
  ruled(shipment: Shipment, offset: number, output: PipelineOutput): void {
    const { checkpoint } = shipment;
    const {
      cuts,
      truncatedLines,
      truncatedBytes,
      droppedBytes = 0,
      parseFailures = 0,
      foreignLines = 0,
    } = output;
    const { totals, deps } = this.#context;
    const { filtered, sampled, skipped } = withheldIn(output);
    for (const counts of [totals, checkpoint.account]) {
      counts.linesDropped += filtered;
      counts.linesSampled += sampled;
      counts.linesSkipped += skipped;
    }
    if (skipped > 0) deps.checkpoints.skips.count(streamIdOf(checkpoint), [offset, output.spans.to], skipped);
    totals.bytesWithheld += droppedBytes;
    totals.parseFailures += parseFailures;
    totals.recordsEmitted += output.spans.count;
    totals.linesTruncated += truncatedLines;
    totals.bytesTruncated += truncatedBytes;
    totals.linesCut += cuts;
    this.redactions.add(output.redactions);
    checkpoint.account.bytesTruncated += truncatedBytes;
    if (cuts + truncatedLines > 0) this.#warnLongLine(checkpoint, offset, cuts > 0 ? "cut" : "truncated");
    if (foreignLines > 0) this.#warnForeignLine(checkpoint, offset);
    this.#countVolume(shipment, output);
  }

  #countVolume({ checkpoint, cursor }: Shipment, output: PipelineOutput): void {
    const { meter } = this.#context.deps;
    if (meter === undefined) return;
    const { spans, droppedRecords, droppedBytes = 0 } = output;
    const settings = this.#context.settings.of(checkpoint);
    const source = volumeSourceOf(checkpoint, settings);
    meter.count(source, {
      readBytes: spans.to - spans.from,
      readLines: spans.count + droppedRecords,
      withheldBytes: droppedBytes,
      withheldLines: droppedRecords,
    });
    if (spans.count === 0) return;
    const routes = settings.kind === "ready" ? settings.rules.routes : undefined;
    cursor.acks.onSettled(spans.to, meter.shipping(source, spans, topicsOfEntry({ ...source, routes })));
  }

  #warnForeignLine(checkpoint: Checkpoint, offset: number): void {
    if (this.#foreignLines.has(checkpoint)) return;
    this.#foreignLines.add(checkpoint);
    const { entry, logger } = this.#context;
    const where = {
      path: checkpoint.path,
      offset,
      container: containerFormat(entry.container, checkpoint.path),
    };
    logger.warn(
      where,
      "line is not in a container log format and is shipped unchanged (logged once per file)",
    );
  }

  #warnLongLine(checkpoint: Checkpoint, offset: number, done: "cut" | "truncated"): void {
    if (this.#longLines.has(checkpoint)) return;
    this.#longLines.add(checkpoint);
    const { entry, logger } = this.#context;
    const { maxLineBytes, multiline } = entry;
    const limits = { maxLineBytes, maxBytes: multiline?.maxBytes, maxLines: multiline?.maxLines };
    const where = { path: checkpoint.path, offset, ...limits };
    if (done === "truncated") {
      logger.warn(where, "line is longer than maxLineBytes and is truncated (logged once per file)");
    } else if (multiline === undefined) {
      logger.warn(where, "line is longer than maxLineBytes and is split (logged once per file)");
    } else {
      logger.warn(where, "multiline record exceeds its limits and is split (logged once per file)");
    }
  }
}
