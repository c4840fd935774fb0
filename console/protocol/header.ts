/** The data of the top bar. Every message of the feed is a full snapshot. */
export interface Header {
  /** Absent if the store has auth disabled. */
  readonly user?: string;
  /** Whether the user has logged in and can therefore log out. */
  readonly hasSession: boolean;
  /** Why the store is unavailable. The other fields then keep their last known values. */
  readonly storeAway?: string;
  /** Absent until the fleet is loaded, or if the user may not read it. */
  readonly hosts?: { readonly all: number; readonly down: number; readonly failing: number };
  /** Absent if no rollout is running. `percent` is the share of hosts reached. */
  readonly rollout?: { readonly percent: number };
}
