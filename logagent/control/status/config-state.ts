import type { ConfigFailure, StatusSource } from "../../../conf/diagnostics/agent-status.ts";
import type { Conflict } from "../../../conf/fleet/merge-lists.ts";

/** Nobody at the store answers, or none lets the agent read its config. */
export interface StoreAway {
  /** Wall clock. */
  readonly sinceMs: number;
  /** What the newest try has failed with. */
  readonly reason: string;
}

/** The config that runs. */
export interface AppliedConfig {
  readonly revision: number;
  readonly entries: number;
  /** The disk, while the store has not been reached since the start. */
  readonly origin: "store" | "disk";
  /** What in it most likely does something else than was meant, as sentences. Absent: nothing. */
  readonly warnings?: readonly string[];
  /** Of the entries, in their order. */
  readonly paths?: readonly string[];
  /** All that the agent belongs to, in the order in which they count. */
  readonly groups?: readonly string[];
  /** These three are as in the status. */
  readonly digest?: string;
  readonly sources?: readonly StatusSource[];
  readonly conflicts?: readonly Conflict[];
}

/** Which config runs, and which was refused. */
export interface ConfigState {
  /** Undefined: none yet. */
  readonly applied: AppliedConfig | undefined;
  /** The newest lists, when they do not validate; what is applied keeps running. */
  readonly failed: Readonly<ConfigFailure> | undefined;
  /** Those in the agent's own file. Absent: it follows no groups. */
  readonly groups?: readonly string[];
  /** The store does not let it read the keys of groups. */
  readonly isDeniedGroups?: true;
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

/** Of an agent's own keys, its list and its groups. `lost`: the store never had them, and the last good config runs. `unknown`: the store has not said yet. */
export type KeyState = "present" | "lost" | "none" | "unknown";
