import { compilePattern } from "../../../base/patterns/linear-pattern.ts";
import type { Entry } from "../../../conf/collect/entry.ts";

/**
 * Lets a scheduler interrupt rules, which are synchronous and read no clock. Work is counted in steps: one step is one instruction of
 * a compiled pattern applied to one byte.
 */
export interface WorkBudget {
  /** Call it before an operation that takes at most `steps`. It may throw, and the whole run is then repeated on another thread. */
  spend(steps: number): void;
  /** Call it between framing and the record rules. The next run frames the remaining lines again, so the rules get at least as long. */
  framed(): void;
  /** The time slice is over: the run should end after the current record. */
  readonly isOver: boolean;
}

export const UNLIMITED: WorkBudget = { spend: () => undefined, framed: () => undefined, isOver: false };

/** Decoding, JSON handling and the stack trace presets each cost about this many steps per byte. */
const STEPS_PER_BYTE = 4;
/** The fixed cost of a record, so that empty lines count too. */
const STEPS_PER_RECORD = 256;
/** `timePattern` sees only the start of a line. */
const TIME_PATTERN_BYTES = 4096;

/** The steps that a record of a given size costs, not counting `include`, `exclude` and `redact`, which count for themselves. */
export function recordCost({ timePattern }: Entry): (bytes: number) => number {
  const timeSteps = timePattern === undefined ? 0 : compilePattern(timePattern).steps;
  return (bytes) =>
    STEPS_PER_RECORD + Math.max(bytes * STEPS_PER_BYTE, Math.min(bytes, TIME_PATTERN_BYTES) * timeSteps);
}

/** The steps that it costs to decide whether a line of a given size belongs to a multiline record. */
export function multilineCost({ multiline }: Entry): (bytes: number) => number {
  const pattern = multiline?.start ?? multiline?.continuation ?? multiline?.end;
  const steps = pattern === undefined ? STEPS_PER_BYTE : compilePattern(pattern).steps;
  return (bytes) => STEPS_PER_RECORD + bytes * steps;
}
