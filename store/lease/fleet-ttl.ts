import { FLEET_TTL_SECONDS_MAX } from "../proto/extensions.ts";

/** The TTL grows by one second for every this many leases in the store. */
const LEASES_PER_TTL_SECOND = 30;

/**
 * Returns the TTL for a new agent lease. Renewals dominate the load of an idle fleet, so a large fleet gets longer TTLs
 * than it requests. Existing leases keep their TTL.
 */
export function fleetTtlSeconds(request: { readonly ttlSeconds: number; readonly leases: number }): number {
  const forSize = Math.min(Math.floor(request.leases / LEASES_PER_TTL_SECOND), FLEET_TTL_SECONDS_MAX);
  return Math.max(request.ttlSeconds, forSize);
}
