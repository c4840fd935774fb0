/**
 * A state machine that decides which lines form a multiline record. Each line is classified once. Kinds and states are
 * small integers, so tentative lines can be replayed cheaply.
 */
export interface LineJoiner {
  /** Classifies a line (UTF-8, without its newline) as a kind from 1 to 255. */
  kind(line: Uint8Array): number;
  /** The state of a record that starts with a line of this kind. */
  begin(kind: number): number;
  /** The state after a line of this kind, or undefined if it does not join. `state` is never CLOSED or COMPLETE. */
  join(state: number, kind: number): number | undefined;
  /** Lines that lead to a tentative state belong to the record only if a non-tentative state follows. */
  isTentative(state: number): boolean;
}

/** The kind for the end of the input, or for a standalone line. It never joins. */
export const NO_LINE = 0;
/** The state in which no further line joins the record. */
export const CLOSED = -1;
/** A pseudo-state: this line does not join, but it confirms the tentative lines before it. */
export const COMPLETE = -2;
