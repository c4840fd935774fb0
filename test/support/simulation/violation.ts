/** A violated invariant, which is what simulations search for. */
export class Violation extends Error {
  override readonly name = "Violation";
  /** The invariant's short name, the same for every violation of it. */
  readonly invariant: string;

  constructor(invariant: string, message: string) {
    super(`${invariant}: ${message}`);
    this.invariant = invariant;
  }
}

/** Throws a Violation unless `holds` is true. */
export function checkInvariant(invariant: string, holds: boolean, detail: () => string): asserts holds {
  if (!holds) throw new Violation(invariant, detail());
}

/** The name of the violated invariant, or the text of any other error. */
export function invariantOf(violation: unknown): string {
  return violation instanceof Violation ? violation.invariant : String(violation);
}
