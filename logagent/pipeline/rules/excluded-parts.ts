import { isLineStart, type LinePosition, type PartMark } from "../framing/types.ts";

/** A wrong `multiline` pattern makes one group of a whole file, and one match must not drop all the rest. */
const GROUP_PARTS_MAX = 16;

/** Once `exclude` has matched a part of a split line or group, it drops the later parts too. */
export class ExcludedParts {
  /** A bit for each stream whose next part is dropped. */
  #streams: number;

  constructor(position?: LinePosition) {
    this.#streams = position?.excluded ?? 0;
  }

  /** Call this for every part, in order. */
  isDropped({ part, of, isLast }: Omit<PartMark, "record">, stream: number, matches: boolean): boolean {
    const bit = 1 << stream;
    const continues = part > 1 && (of === "line" || part <= GROUP_PARTS_MAX);
    const isDropped = matches || (continues && (this.#streams & bit) !== 0);
    this.#streams = isDropped && !isLast ? this.#streams | bit : this.#streams & ~bit;
    return isDropped;
  }

  /** Adds the state to the position after the last record. */
  savedIn(position: LinePosition): LinePosition {
    if (isLineStart(position) || (position.excluded ?? 0) === this.#streams) return position;
    return { ...position, excluded: this.#streams };
  }
}
