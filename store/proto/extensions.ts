// logstore's extensions to the etcd protocol, which clients request through gRPC metadata.

/**
 * The metadata key that marks a LeaseGrant as part of a fleet, so the store may grant a longer TTL than requested. As
 * always, the response has the effective TTL. etcd ignores this metadata.
 */
export const FLEET_LEASE_KEY = "logstore-fleet-lease";

/** The cap on extended TTLs. A rollout bakes for two minutes by default, and must detect a dead agent by then. */
export const FLEET_TTL_SECONDS_MAX = 90;

/**
 * The metadata key with which a Watch stream requests `WatchResponse.complete`. etcd ignores it, and gRPC proxies don't
 * forward it. Without that flag, a client must re-read its ranges to get them all at one revision.
 */
export const COMPLETE_WATCH_KEY = "logstore-complete-watch";
