import { Refusal } from "./api-error.ts";

/** The total size of the request bodies of all running actions. */
export const BODIES_BYTES_MAX = 32 * 1024 * 1024;
/** Requests up to this size always pass, so that large ones cannot keep a user from stopping a rollout. */
const SMALL_BYTES_MAX = 16 * 1024;

/** One request's share of the budget. Disposing of it releases the bytes. */
export interface BodyShare extends Disposable {
  /** Throws ApiError if the budget is exhausted. */
  take(bytes: number): void;
}

/** Counts bytes as they arrive, so a large Content-Length alone reserves nothing. */
export class BodyBudget {
  #heldBytes = 0;

  share(): BodyShare {
    let ownBytes = 0;
    return {
      take: (bytes) => {
        if (ownBytes + bytes > SMALL_BYTES_MAX && this.#heldBytes + bytes > BODIES_BYTES_MAX)
          throw new Refusal("busy", "The console works on too many large requests. Try again.");
        ownBytes += bytes;
        this.#heldBytes += bytes;
      },
      [Symbol.dispose]: () => {
        this.#heldBytes -= ownBytes;
        ownBytes = 0;
      },
    };
  }
}
