const KIB = 1024;

/** The limits of both proxies. docs/operations/proxies.md says what happens at the ones that clients can notice. */
export const PROXY_LIMITS = {
  /** For TCP and TLS to one member. */
  dialMs: 5_000,
  /** TCP asks a silent peer after this time whether it is still there. */
  tcpKeepaliveMs: 15_000,
  /** Between two searches for a member. */
  searchPauseMs: 250,
  /** Between two checks of the member in use, unless `--dial-keepalive-time` is set. */
  checkEveryMs: 2_000,
  /** A member that is silent for this long after a check gets no new calls, if there is another one. */
  checkMs: 3_000,
  /** For a call that the proxy makes for itself. */
  ownCallMs: 5_000,
  /** What a member may send on one stream before the proxy reads it. */
  streamWindowBytes: 256 * KIB,
  connectionWindowBytes: 16 * KIB * KIB,
  /** Larger headers could end the connection that all clients share. */
  tokenBytes: 8 * KIB,
  pathBytes: 512,
  /** The key and the end of a watch together. Every member takes this much, so one request cannot end a shared stream. */
  watchKeyBytes: 256 * KIB,
  /** What waits for one client's watch stream before its watchers are set aside. */
  clientQueueBytes: 1024 * KIB,
  /** Requests for watchers that a member has not answered yet, on one stream. */
  createsUnderWay: 512,
  /** How often a stream with several watchers asks how far they are. */
  progressEveryMs: 5_000,
  /** A member drops a request for progress while a watcher is behind. It is repeated for a client that waits. */
  progressRetryMs: 100,
  progressTries: 50,
  /** After this time without a member, renewals fail, and so do watch streams that require a leader. */
  outageMs: 5_000,
  reopen: { baseMs: 50, maxMs: 1_000 },
  /** Renewals without an answer, of one client's stream and of one stream to a member. */
  renewalsUnderWay: 64,
  /** A member answers the renewals of a stream one by one. One more stream is opened when a renewal has waited this long. */
  renewalWaitMs: 250,
  renewalStreams: 32,
  /** A stream for renewals is closed when it was not needed for this long. */
  renewalIdleMs: 2_000,
  registerRetryMs: 1_000,
  memberMetricsBytes: 16 * KIB * KIB,
  /** Methods that have a label of their own in the metrics. A client can make up names. */
  countedMethods: 256,
  /** Each kind of trouble is logged once in this time. */
  logEveryMs: 10_000,
} as const;
