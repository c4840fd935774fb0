import type { KvHistory } from "../checks/history.ts";
import type { Operations } from "../checks/operations.ts";
import type { Caller, Endpoint } from "../runtime/caller.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";

/** The dependencies of a simulated client. */
export interface ClientWorld {
  readonly caller: Caller;
  readonly rng: SplittableRng;
  readonly history: KvHistory;
  readonly operations: Operations;
  /** The members that clients know of. Undefined stands for one that is down. */
  readonly endpoints: () => readonly (Endpoint | undefined)[];
  /** The keys that clients use, sorted. */
  readonly keys: readonly string[];
  /** Returns a unique value. */
  readonly newValue: () => string;
  /** Reports a violation found in async code, where a throw would not reach the timeline. */
  readonly onViolation: (violation: unknown) => void;
}

/** Error codes which guarantee that a write was not applied and never will be. */
const DEFINITE_FAILURES: ReadonlySet<string> = new Set([
  "unreachable",
  "NoLeader",
  "TooManyRequests",
  "NoSpace",
  "LeaseNotFound",
  "LeaseExist",
  "Compacted",
  "FutureRev",
  "NotSupportedForLearner",
]);

export function isDefiniteFailure(code: string): boolean {
  return DEFINITE_FAILURES.has(code);
}

/** Sticks to one member until `change()` is called, then picks a random one. */
export class EndpointPicker {
  readonly #world: ClientWorld;
  #chosen: Endpoint | undefined;

  constructor(world: ClientWorld) {
    this.#world = world;
  }

  get(): Endpoint | undefined {
    const all = this.#world.endpoints();
    if (this.#chosen === undefined || !all.includes(this.#chosen)) this.#chosen = this.#world.rng.pick(all);
    return this.#chosen;
  }

  change(): void {
    this.#chosen = undefined;
  }
}

export function latin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
