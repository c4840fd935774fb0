/** Nobody at the store answers, or none lets the agent read its config. */
export interface StoreAway {
  /** Wall clock. */
  readonly sinceMs: number;
  /** What the newest try has failed with. */
  readonly reason: string;
}

/** Which config runs, and which was refused. */
export interface ConfigState {
  /** Undefined: none yet. `origin` is the disk while the store has not been reached since the start. */
  readonly applied:
    | {
        readonly revision: number;
        readonly entries: number;
        readonly origin: "store" | "disk";
        /** What in it most likely does something else than was meant, as sentences. Absent: nothing. */
        readonly warnings?: readonly string[];
        /** Of the entries, in their order. */
        readonly paths?: readonly string[];
      }
    | undefined;
  /** The newest value, when it does not validate; what is applied keeps running. */
  readonly failed: { readonly revision: number; readonly reason: string } | undefined;
  /** The store has no config, and no proof that somebody deleted it: it lost its history, or is another store. */
  readonly storeIsOlder: boolean;
  /** Why the last good config on disk is behind the applied one; undefined: it is not, as far as is known. */
  readonly saveFailure: string | undefined;
  /** Absent: the store answers. What is applied runs meanwhile. */
  readonly storeAway?: StoreAway;
}

export const NO_CONFIG: ConfigState = {
  applied: undefined,
  failed: undefined,
  storeIsOlder: false,
  saveFailure: undefined,
};

/** Of an agent's config key. `lost`: the store never had it, and the last good config runs. `unknown`: the store has not said yet. */
export type KeyState = "present" | "lost" | "none" | "unknown";
