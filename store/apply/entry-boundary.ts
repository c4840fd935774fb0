import { CodedError } from "../../base/errors.ts";

/** Tracks whether an entry is partly applied. A large entry spans many event loop turns. */
export class EntryBoundary {
  #place: "between" | "inside" | "broken" = "between";
  #waiting: PromiseWithResolvers<void> | undefined;

  get isBetweenEntries(): boolean {
    return this.#place === "between";
  }

  enter(): void {
    this.#place = "inside";
  }

  leave(): void {
    this.#place = "between";
    this.#waiting?.resolve();
    this.#waiting = undefined;
  }

  /** Marks the current entry as abandoned. The state is permanently inconsistent afterwards. */
  breakOff(): void {
    this.#place = "broken";
    this.#waiting?.reject(brokenOff());
    this.#waiting = undefined;
  }

  /**
   * Resolves when the current entry is fully applied, although another may start before the caller resumes. Rejects
   * with CodedError EHALFENTRY if the entry is abandoned.
   */
  next(): Promise<void> {
    if (this.#place === "broken") return Promise.reject(brokenOff());
    this.#waiting ??= Promise.withResolvers();
    return this.#waiting.promise;
  }
}

function brokenOff(): CodedError {
  return new CodedError("EHALFENTRY", "Cannot go on with the state: an entry was applied in part");
}
