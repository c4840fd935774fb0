import { Refusal } from "./refusal.ts";

/** Of the requests of all actions that are under way. */
export const BODIES_BYTES_MAX = 32 * 1024 * 1024;
/** A request of this size always passes, so that large ones cannot keep anybody from stopping a rollout. */
const SMALL_BYTES_MAX = 16 * 1024;

/** The bytes of one request. Disposing of it gives them back. */
export interface BodyShare extends Disposable {
  /** Throws Refusal. */
  take(bytes: number): void;
}

/** Counts bytes as they come, so a request that only announces many takes no room. */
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
