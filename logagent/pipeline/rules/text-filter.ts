import { Text } from "../encode/byte-writer.ts";
import { isLineStart, LINE_START, type LinePosition, type PartMark, STREAM_NAMES } from "../framing/types.ts";
import { GROUP_PARTS_MAX, type LookAhead } from "./look-ahead.ts";
import type { RecordPipeline } from "./record-pipeline.ts";

/**
 * - `excluded`, `unmatched`: `exclude` has matched, or `include` has failed on the whole record. All later parts are dropped.
 * - `kept`: the whole record has passed, so all later parts are shipped.
 * - `included`: the text so far has passed, and `exclude` may still match a later part.
 * - `unknown`: the line began in another file, which left no verdict. All later parts are masked. A position has this as both
 *   `excluded` and `included`.
 *
 * A record that `include` has not matched so far has no verdict.
 */
const VERDICTS = ["excluded", "unmatched", "kept", "included"] as const;
type Verdict = (typeof VERDICTS)[number] | "unknown";
const UNKNOWN_BITS = ["excluded", "included"] as const;

/** `exclude` and `include` name the option that drops the record. */
export type Decision = "exclude" | "include" | "keep" | "keep late" | "mask";

export interface Piece {
  readonly offset: number;
  readonly stream: number;
  readonly part: Omit<PartMark, "record"> | undefined;
  /** The text of the same line that earlier records had, in UTF-8. */
  readonly earlier?: Buffer | undefined;
  readonly mayWait: boolean;
}

/** Applies `include` and `exclude` once for each line or multiline group, even if it is split into several records. */
export class TextFilter {
  readonly #pipeline: RecordPipeline;
  /** By stream: the verdict on its latest split record. */
  readonly #verdicts: (Verdict | undefined)[];

  constructor(pipeline: RecordPipeline, position: LinePosition = LINE_START) {
    this.#pipeline = pipeline;
    this.#verdicts = STREAM_NAMES.map((_, stream) => {
      const saved = VERDICTS.filter((name) => (position[name] ?? 0) & (1 << stream));
      if (!UNKNOWN_BITS.every((name) => saved.includes(name))) return saved[0];
      return pipeline.hasExclude ? "unknown" : undefined;
    });
  }

  /** Call this for every part, in order. `keep late` means that `include` has dropped `earlier`, and matches only now. */
  decide(text: Text, piece: Piece, lookAhead: LookAhead): Decision | "wait" {
    const { offset, stream, part, earlier, mayWait } = piece;
    const continues =
      part !== undefined && part.part > 1 && (part.of === "line" || part.part <= GROUP_PARTS_MAX);
    const previous = continues ? this.#verdicts[stream] : undefined;
    if (previous === "excluded") return "exclude";
    if (previous === "unmatched") return "include";
    if (previous === "kept") return "keep";
    if (previous === "unknown") return this.#pipeline.textFilterOf(text) === "exclude" ? "exclude" : "mask";
    const later = part?.part === 1 && !part.isPresumedWhole ? lookAhead.after(offset) : undefined;
    if (later?.rest === "awaited" && mayWait) return "wait";

    const option = this.#optionThatDrops(earlier, text.toBuffer(), later?.text);
    const isWhole = later?.rest === "none";
    if (option === "exclude") {
      this.#verdicts[stream] = "excluded";
      return option;
    }
    if (option === "include" && previous === undefined) {
      this.#verdicts[stream] = isWhole ? "unmatched" : undefined;
      return option;
    }
    this.#verdicts[stream] = isWhole ? "kept" : "included";
    const wasUndecided = continues && previous === undefined && earlier !== undefined;
    return wasUndecided && this.#optionThatDrops(earlier) === "include" ? "keep late" : "keep";
  }

  /** Adds the verdicts on unfinished records to the position after a run. */
  savedIn(position: LinePosition): LinePosition {
    if (isLineStart(position)) return position;
    const { part, within, log } = position;
    const bits: Partial<Record<Verdict, number>> = {};
    for (const [stream, verdict] of this.#verdicts.entries()) {
      const at = log === undefined ? position : log.streams?.[STREAM_NAMES[stream]!];
      if (verdict === undefined || at === undefined) continue;
      if (at.part === 1 && at.within !== "group") continue;
      // A record that is only presumed whole may get more text.
      if (verdict === "unmatched" && at.part === 1) continue;
      const saved = verdict === "kept" && at.part === 1 ? "included" : verdict;
      for (const name of saved === "unknown" ? UNKNOWN_BITS : [saved])
        bits[name] = (bits[name] ?? 0) | (1 << stream);
    }
    return { part, within, ...(log && { log }), ...bits };
  }

  #optionThatDrops(...texts: readonly (Buffer | undefined)[]): "exclude" | "include" | undefined {
    const joined = new Text();
    joined.moveTo(Buffer.concat(texts.filter((text) => text !== undefined)));
    return this.#pipeline.textFilterOf(joined);
  }
}
