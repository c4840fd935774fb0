import { FLEET_TTL_SECONDS_MAX } from "../proto/extensions.ts";

/** The TTL grows by a second for so many leases in the store. */
const LEASES_PER_TTL_SECOND = 30;

/**
 * The TTL of one more lease of a fleet. Renewals are most of what a quiet fleet costs. So a small fleet keeps the short leases that it
 * asks for, and a large one gets longer ones. A lease never changes after its grant.
 */
export function fleetTtlSeconds(asked: { readonly ttlSeconds: number; readonly leases: number }): number {
  const forSize = Math.min(Math.floor(asked.leases / LEASES_PER_TTL_SECOND), FLEET_TTL_SECONDS_MAX);
  return Math.max(asked.ttlSeconds, forSize);
}
