/**
 * Metadata with which a LeaseGrant says that it is one of a fleet's, and takes a longer TTL than it asks for. The answer has the TTL
 * that counts, as always (etcd rpc.proto LeaseGrantResponse). etcd ignores the metadata.
 */
export const FLEET_LEASE_KEY = "logstore-fleet-lease";

/** The store lengthens no lease beyond this. A rollout bakes for two minutes by default, and must see a dead agent by then. */
export const FLEET_TTL_SECONDS_MAX = 90;

/**
 * Metadata with which a Watch stream asks for `WatchResponse.complete`. etcd ignores it, and no gRPC proxy passes it on. Without the
 * mark, a client of several ranges has to read them to get one revision of all.
 */
export const COMPLETE_WATCH_KEY = "logstore-complete-watch";
