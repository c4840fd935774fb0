/**
 * Flags of etcd 3.7 that change nothing here, with the values that they have in scripts and unit files: accepted with a
 * warning, so that those go on working.
 */
export const FLAGS_WITHOUT_EFFECT = [
  "backend-batch-interval",
  "backend-batch-limit",
  "backend-bbolt-freelist-type",
  "bootstrap-defrag-threshold-megabytes",
  "client-cert-file",
  "client-key-file",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "discovery-fallback",
  "distributed-tracing-address",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "distributed-tracing-service-name",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "enable-log-rotation",
  "enable-pprof",
  "grpc-keepalive-min-time",
  "initial-election-tick-advance",
  "log-format",
  "log-outputs",
  "log-rotation-config-json",
  "logger",
  "max-snapshots",
  "max-wals",
  "memory-mlock",
  "metrics",
  "pre-vote",
  "raft-read-timeout",
  "raft-write-timeout",
  "snapshot-catchup-entries",
  "socket-reuse-address",
  "socket-reuse-port",
  "v2-deprecation",
  "warning-apply-duration",
  "warning-unary-request-duration",
] as const;

const NO_DISCOVERY = "discovery is not in this release, name the members with --initial-cluster";

/**
 * Flags of etcd 3.7 whose absence would betray who sets them (members that never meet, data elsewhere, writes
 * that are not fsynced): refused, with the reason.
 */
export const FLAGS_REFUSED: Readonly<Record<string, string>> = {
  "discovery-cacert": NO_DISCOVERY,
  "discovery-cert": NO_DISCOVERY,
  "discovery-dial-timeout": NO_DISCOVERY,
  "discovery-endpoints": NO_DISCOVERY,
  "discovery-insecure-skip-tls-verify": NO_DISCOVERY,
  "discovery-insecure-transport": NO_DISCOVERY,
  "discovery-keepalive-time": NO_DISCOVERY,
  "discovery-keepalive-timeout": NO_DISCOVERY,
  "discovery-key": NO_DISCOVERY,
  "discovery-password": NO_DISCOVERY,
  "discovery-request-timeout": NO_DISCOVERY,
  "discovery-srv": NO_DISCOVERY,
  "discovery-srv-name": NO_DISCOVERY,
  "discovery-token": NO_DISCOVERY,
  "discovery-user": NO_DISCOVERY,
  "unsafe-no-fsync": "what is acknowledged is always on disk",
  "wal-dir": "the log is kept in the data folder",
};

/**
 * Keys of older releases that config files still have, because etcd's sample had them. One with a reason is refused if it asks for
 * something. The others have no effect.
 */
export const OLD_CONFIG_KEYS: Readonly<Record<string, string | undefined>> = {
  debug: undefined,
  discovery: NO_DISCOVERY,
  "discovery-proxy": undefined,
  "log-output": undefined,
  "log-package-levels": undefined,
  proxy: "the v2 proxy is not in this release",
  "proxy-dial-timeout": undefined,
  "proxy-failure-wait": undefined,
  "proxy-read-timeout": undefined,
  "proxy-refresh-interval": undefined,
  "proxy-write-timeout": undefined,
};

/** Flags of etcd that need no value: `--flag` alone is true. */
export const BOOLEAN_FLAGS: ReadonlySet<string> = new Set([
  "auto-tls",
  "client-cert-auth",
  "discovery-insecure-skip-tls-verify",
  "discovery-insecure-transport",
  "enable-distributed-tracing",
  "enable-grpc-gateway",
  "enable-log-rotation",
  "enable-pprof",
  "enable-v2",
  "force-new-cluster",
  "help",
  "initial-election-tick-advance",
  "memory-mlock",
  "peer-auto-tls",
  "peer-client-cert-auth",
  "peer-skip-client-san-verification",
  "pre-vote",
  "socket-reuse-address",
  "socket-reuse-port",
  "strict-reconfig-check",
  "unsafe-no-fsync",
  "version",
]);
