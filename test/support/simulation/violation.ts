/** A promise that was seen broken: what a simulation looks for. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** Which promise, in a word or two, the same for every case of it. */
  readonly invariant: string;

  constructor(invariant: string, message: string) {
    super(`${invariant}: ${message}`);
    this.invariant = invariant;
  }
}

/** Throws a Violation of the invariant unless it holds. */
export function hold(invariant: string, holds: boolean, detail: () => string): asserts holds {
  if (!holds) throw new Violation(invariant, detail());
}

/** The invariant that does not hold; of anything else that went wrong, what it says. */
export function invariantOf(violation: unknown): string {
  return violation instanceof Violation ? violation.invariant : String(violation);
}
