import type { ByteRange } from "../../../base/patterns/linear-pattern.ts";

/**
 * A state machine that decides which lines form a multiline record. Each line is classified once. Kinds and states are
 * small integers, so tentative lines can be replayed cheaply.
 */
export interface LineJoiner {
  /** Returns a function that classifies the lines of a text, without their newlines, as kinds from 1 to 255. */
  classifier(text: Uint8Array): (line: ByteRange) => number;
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
