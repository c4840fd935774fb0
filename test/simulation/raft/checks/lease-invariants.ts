import { Violation } from "../../../support/simulation/violation.ts";

/** Slack for clock reads, which cost simulated time and can put a process's clock ahead within one turn. */
const CLOCK_READ_SLACK_MS = 200;

interface LeaseGuarantee {
  /** The lease must not expire before this time. */
  untilMs: number;
  /** A client has requested revocation. */
  isRevoked: boolean;
  /** When the first member applied the revocation. */
  endedMs: number | undefined;
}

/** Checks that no lease expires before its TTL, even across leader changes. */
export class LeaseInvariants {
  readonly #leases = new Map<bigint, LeaseGuarantee>();
  /** The highest clock rate of any machine. */
  readonly #rateMax: number;

  constructor(options: { readonly rateMax: number }) {
    this.#rateMax = options.rateMax;
  }

  /** Records a successful grant or renewal. The TTL counts from when the request was sent. */
  granted(id: bigint, requestedMs: number, ttlSeconds: number): void {
    const lease = this.#leases.get(id) ?? { untilMs: 0, isRevoked: false, endedMs: undefined };
    this.#leases.set(id, lease);
    lease.untilMs = Math.max(
      lease.untilMs,
      requestedMs + (ttlSeconds * 1000) / this.#rateMax - CLOCK_READ_SLACK_MS,
    );
    assertKept(id, lease);
  }

  /** Records that a client is revoking the lease. */
  revoking(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease !== undefined) lease.isRevoked = true;
  }

  /** Records that a member has applied the lease's revocation. */
  ended(id: bigint, atMs: number): void {
    const lease = this.#leases.get(id) ?? { untilMs: 0, isRevoked: false, endedMs: undefined };
    this.#leases.set(id, lease);
    lease.endedMs ??= atMs;
    assertKept(id, lease);
  }

  /** The number of granted leases that have not ended. */
  get open(): number {
    return [...this.#leases.values()].filter(({ endedMs }) => endedMs === undefined).length;
  }
}

function assertKept(id: bigint, { untilMs, isRevoked, endedMs }: LeaseGuarantee): void {
  if (isRevoked || endedMs === undefined || endedMs >= untilMs) return;
  throw new Violation(
    "lease",
    `lease ${id.toString(16)} ended at ${(endedMs / 1000).toFixed(3)} s, it was promised until ${(untilMs / 1000).toFixed(3)} s`,
  );
}
