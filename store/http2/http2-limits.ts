const KIB = 1024;
const MIB = 1024 * KIB;

/** Resource limits per client connection. logagent/limits.md describes what happens at each. */
export const HTTP2_LIMITS = {
  /** Concurrent streams, unless `--max-concurrent-streams` is set. */
  streams: 65_536,
  /** Size of a request's headers, both encoded and decoded. */
  headerBytes: 64 * KIB,
  /** HEADERS and CONTINUATION frames per request. */
  headerFrames: 64,
  /** Receive window per stream. */
  streamWindowBytes: 256 * KIB,
  /**
   * Receive window per connection. It is replenished on arrival, so a stalled stream doesn't block the others. It is
   * small because a lease renewal queues behind all in-flight data. The rest of a burst stays in the client, which
   * interleaves its streams.
   */
  connectionWindowBytes: 256 * KIB,
  /** Unsent bytes per stream at which the writer must wait. */
  streamUnsentBytes: 32 * KIB,
  /** A connection is stalled if it has more unsent bytes than this and reads none. */
  stalledBytes: 64 * MIB,
  stalledRefuseMs: 2_000,
  stalledCloseMs: 30_000,
  /** Above this, new streams are refused even if the client is reading. */
  connectionUnsentBytes: 1024 * MIB,
  /** Size of one socket write. A connection gets one write per event loop turn. */
  writeBytes: 256 * KIB,
  /** Queued acknowledgements, resets and window updates. */
  controlFrames: 20_000,
  /** Token bucket for frames that produce no response (flood protection). */
  wastedFrames: 10_000,
  wastedFramesPerSecond: 1_000,
  /** Cost of a rapid reset. It is low because a client may cancel all its calls at once after a server pause. */
  wastedFramesPerReset: 1 / 8,
  /** Credit per DATA frame sent: gRPC clients follow it with a BDP PING, and maybe SETTINGS. */
  wastedFramesPerDataFrame: 2,
  /** After a read with more frames than this, yield to other connections. */
  framesPerTurn: 1_000,
  /** Sockets written per event loop turn. */
  writesPerTurn: 512,
  /** Timeout from accept to the client's first SETTINGS, as in grpc-go. */
  handshakeMs: 120_000,
  /** How long we wait for the client to close its side after we have closed ours. */
  lingerMs: 2_000,
  /** How long a PING ack may be delayed to share a write with other frames. */
  pingAckMs: 10,
} as const;
