/**
 * Metadata with which a LeaseGrant says that it is one of a fleet's, and takes a longer TTL than it asks for. The answer has the TTL
 * that counts, as always (etcd rpc.proto LeaseGrantResponse). etcd ignores the metadata.
 */
export const FLEET_LEASE_KEY = "logstore-fleet-lease";
