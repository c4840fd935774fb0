const KIB = 1024;

/** Limits of both proxies. docs/reference/etcd-compatibility.md#proxies describes those that clients can notice. */
export const PROXY_LIMITS = {
  /** Timeout for the TCP and TLS handshakes with a member. */
  dialMs: 5_000,
  /** Idle time before TCP keepalive probes start. */
  tcpKeepaliveMs: 15_000,
  /** Minimum delay between searches for a healthy member. */
  searchPauseMs: 250,
  /** Health check interval, unless `--dial-keepalive-time` is set. */
  checkEveryMs: 2_000,
  /** Fail over, if possible, when a member is unresponsive for this long during a health check. */
  checkMs: 3_000,
  /** Timeout for the proxy's own calls. */
  ownCallMs: 5_000,
  /** HTTP/2 receive window per upstream stream. */
  streamWindowBytes: 256 * KIB,
  connectionWindowBytes: 16 * KIB * KIB,
  /** Larger headers could kill the connection that all clients share. */
  tokenBytes: 8 * KIB,
  pathBytes: 512,
  /** Key plus range end of a watch. Every member accepts this much, so one request can't kill a shared stream. */
  watchKeyBytes: 256 * KIB,
  /** Bytes queued for a client's watch stream before its watchers are paused. */
  clientQueueBytes: 1024 * KIB,
  /** In-flight watch create requests per upstream stream. */
  createsInFlight: 512,
  /** Interval of progress requests on a stream with several watchers. */
  progressEveryMs: 5_000,
  /** Retry interval for a client's progress request, which a member drops while any watcher is unsynced. */
  progressRetryMs: 100,
  progressTries: 50,
  /** After this long without a member, renewals and watch streams that require a leader fail. */
  outageMs: 5_000,
  reopen: { baseMs: 50, maxMs: 1_000 },
  /** In-flight renewals, per client stream and per upstream stream. */
  renewalsInFlight: 64,
  /** A member handles a stream's renewals sequentially, so more streams are opened once a renewal waits this long. */
  renewalWaitMs: 250,
  renewalStreams: 32,
  /** An upstream renewal stream is closed after being idle for this long. */
  renewalIdleMs: 2_000,
  registerRetryMs: 1_000,
  memberMetricsBytes: 16 * KIB * KIB,
  /** Caps the cardinality of the method label, because clients can send arbitrary names. */
  countedMethods: 256,
  /** Each kind of error is logged at most once per interval. */
  logEveryMs: 10_000,
} as const;
