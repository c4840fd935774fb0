import { CodedError } from "../../base/errors.ts";

/** Tracks whether an entry is partly applied. A large entry spans many event loop turns. */
export class EntryBoundary {
  #state: "between" | "inside" | "broken" = "between";
  #waiting: PromiseWithResolvers<void> | undefined;

  get isBetweenEntries(): boolean {
    return this.#state === "between";
  }

  enter(): void {
    this.#state = "inside";
  }

  leave(): void {
    this.#state = "between";
    this.#waiting?.resolve();
    this.#waiting = undefined;
  }

  /** Marks the current entry as abandoned. The state is permanently inconsistent afterwards. */
  abort(): void {
    this.#state = "broken";
    this.#waiting?.reject(partialEntryError());
    this.#waiting = undefined;
  }

  /**
   * Resolves when the current entry is fully applied, although another may start before the caller resumes. Rejects
   * with CodedError EHALFENTRY if the entry is abandoned.
   */
  next(): Promise<void> {
    if (this.#state === "broken") return Promise.reject(partialEntryError());
    this.#waiting ??= Promise.withResolvers();
    return this.#waiting.promise;
  }
}

function partialEntryError(): CodedError {
  return new CodedError("EHALFENTRY", "Cannot go on with the state: an entry was applied in part");
}
