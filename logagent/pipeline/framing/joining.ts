/**
 * Which lines belong together. Each line is looked at once, for its kind; from then on kinds and states are small numbers, so that
 * lines in doubt may be gone over again.
 */
export interface LineJoiner {
  /** What a line is, from 1 to 255; given its bytes in UTF-8, without its newline. */
  kind(line: Uint8Array): number;
  /** The state of a record that starts with a line of this kind. */
  begin(kind: number): number;
  /** The state with a line of this kind added, or undefined when it does not join. `state` is neither {@link CLOSED} nor {@link COMPLETE}. */
  join(state: number, kind: number): number | undefined;
  /** In such a state, lines since the last one of another state belong to the record only if it comes to another state again. */
  inDoubt(state: number): boolean;
}

/** A kind: no line comes, or one that stands for itself. It never joins. */
export const NO_LINE = 0;
/** A state: nothing joins the record any more. */
export const CLOSED = -1;
/** In place of a state: the line does not join, and it shows that the lines in doubt before it do. */
export const COMPLETE = -2;
