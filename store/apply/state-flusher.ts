import { CodedError } from "../../base/errors.ts";
import type { Backend } from "../backend/backend.ts";

/** Commits the backend, but only between entries. */
export class StateFlusher {
  readonly #backend: Pick<Backend, "commit">;
  readonly #boundary: EntryBoundary;
  readonly #appliedIndex: () => number;
  #flushedIndex: number;
  #flushing: Promise<void> | undefined;
  #next: Promise<void> | undefined;

  constructor(options: {
    readonly backend: Pick<Backend, "commit">;
    readonly boundary: EntryBoundary;
    readonly appliedIndex: () => number;
  }) {
    this.#backend = options.backend;
    this.#boundary = options.boundary;
    this.#appliedIndex = options.appliedIndex;
    this.#flushedIndex = options.appliedIndex();
  }

  /** The applied index of the last completed commit. */
  get flushedIndex(): number {
    return this.#flushedIndex;
  }

  /** Calls made during a flush share the next one. */
  flush(): Promise<void> {
    if (this.#flushing === undefined) return this.#flushNow();
    this.#next ??= this.#flushing.then(() => {
      this.#next = undefined;
      return this.#flushNow();
    });
    return this.#next;
  }

  /** Waits for all requested flushes. */
  async settled(): Promise<void> {
    while (this.#flushing !== undefined) await (this.#next ?? this.#flushing);
  }

  /** Call this after a snapshot has durably replaced the backend's content. */
  replaced(): void {
    this.#flushedIndex = this.#appliedIndex();
  }

  /** A failed flush stays in #flushing and fails all later ones, because the file's state is unknown. */
  #flushNow(): Promise<void> {
    this.#flushing = this.#commit().then((index) => {
      this.#flushedIndex = index;
      this.#flushing = undefined;
    });
    return this.#flushing;
  }

  async #commit(): Promise<number> {
    while (!this.#boundary.isBetweenEntries) await this.#boundary.next();
    const index = this.#appliedIndex();
    await this.#backend.commit();
    return index;
  }
}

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
  return new CodedError("EHALFENTRY", "Cannot continue: a Raft entry was only partially applied");
}
