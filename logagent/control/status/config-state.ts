import type { ConfigFailure, StatusSource } from "../../../conf/diagnostics/agent-status.ts";
import type { Conflict } from "../../../conf/fleet/merge-lists.ts";

/** No store member responds, or none lets the agent read its config. */
export interface StoreOutage {
  /** Wall clock. */
  readonly sinceMs: number;
  /** The error of the latest attempt. */
  readonly reason: string;
}

export interface AppliedConfig {
  readonly revision: number;
  readonly entries: number;
  /** "disk": the last good config. "local": `collect` or `collectFile` of the agent config. */
  readonly origin: "store" | "disk" | "local";
  /** Messages about likely mistakes. Absent if there are none. */
  readonly warnings?: readonly string[];
  /** The entries' paths, in order. */
  readonly paths?: readonly string[];
  /** For the stored watermarks. */
  readonly entryDigests?: readonly string[];
  /** All groups that the agent belongs to, in merge order. */
  readonly groups?: readonly string[];
  /** These three fields are as in the status. */
  readonly digest?: string;
  readonly sources?: readonly StatusSource[];
  readonly conflicts?: readonly Conflict[];
}

/** Which config is running, and which was rejected. `/tasks` serves this as JSON, so the field names are stable. */
export interface ConfigState {
  readonly applied: AppliedConfig | undefined;
  /** Set if the newest lists are invalid. The invalid ones keep their last good value. */
  readonly failed: Readonly<ConfigFailure> | undefined;
  /** The groups in the agent's config file. Absent if it does not follow groups. */
  readonly groups?: readonly string[];
  /** The agent lacks permission to read the group keys. */
  readonly isDeniedGroups?: true;
  /** The store has no config and no proof that it was deleted: the store lost its history, or was replaced. */
  readonly storeIsOlder: boolean;
  /** Keys have earlier revisions than the agent has seen, as after a restore. `lost` names the entries and fields. */
  readonly wentBack?: { readonly keys: readonly { readonly key: string }[]; readonly lost: string };
  /** The error of the last write of the last good config, if it failed. */
  readonly saveFailure: string | undefined;
  /** Set during an outage. The applied config keeps running. */
  readonly storeAway?: StoreOutage;
}

export const NO_CONFIG: ConfigState = {
  applied: undefined,
  failed: undefined,
  storeIsOlder: false,
  saveFailure: undefined,
};

/**
 * The state of a host's own list and groups keys. "lost": the store never had them, and the last good config is
 * running. "unknown": the store has not responded yet.
 */
export type KeyState = "present" | "lost" | "none" | "unknown";
