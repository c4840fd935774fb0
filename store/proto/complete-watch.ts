/**
 * Metadata with which a Watch stream asks for `WatchResponse.complete`. etcd ignores it, and no gRPC proxy passes it on. Without the
 * mark, a client of several ranges has to read them to get one revision of all.
 */
export const COMPLETE_WATCH_KEY = "logstore-complete-watch";
