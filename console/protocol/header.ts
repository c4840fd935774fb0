/** What each page shows at its top. Each message of the topic is the whole. */
export interface Header {
  /** Absent: the store has no users. */
  readonly user?: string;
  /** The person has logged in, and so can log out. */
  readonly hasSession: boolean;
  /** Why the store does not answer. All else is then as it told last. */
  readonly storeAway?: string;
  /** Absent: the fleet is not read yet, or this login may not read it. */
  readonly hosts?: { readonly all: number; readonly down: number; readonly failing: number };
  /** Absent: none runs. `percent`: of the hosts that it has reached. */
  readonly rollout?: { readonly percent: number };
}
