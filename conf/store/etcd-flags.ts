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
  "pre-vote",
  "raft-read-timeout",
  "raft-write-timeout",
  "snapshot-catchup-entries",
  "socket-reuse-address",
  "socket-reuse-port",
  "unsafe-no-fsync",
  "v2-deprecation",
  "warning-apply-duration",
  "warning-unary-request-duration",
] as const;

/**
 * Keys of older releases that config files still have, because etcd's sample had them. One with a reason is refused if it asks for
 * something. The others have no effect.
 */
export const OLD_CONFIG_KEYS: Readonly<Record<string, string | undefined>> = {
  debug: undefined,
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
  "console-require-secret",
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
