const KIB = 1024;
const MIB = 1024 * KIB;

/** What one client connection may cost. docs/limits.md says what happens at each limit. */
export const HTTP2_LIMITS = {
  /** Open streams, unless the operator sets a number. */
  streams: 65_536,
  /** The headers of a request, both packed and unpacked. */
  headerBytes: 64 * KIB,
  /** The frames that carry the headers of a request. */
  headerFrames: 64,
  /** What a client may send on a stream before its handler reads. */
  streamWindowBytes: 256 * KIB,
  /**
   * What may be on its way to us. It is given back on arrival, so a stream that stands still stops no other. It is small, because the
   * renewal of a lease waits behind all of it. The rest of a burst stays at the client, where the streams take turns.
   */
  connectionWindowBytes: 256 * KIB,
  /** The unsent bytes at which the writer of a stream has to wait. */
  streamUnsentBytes: 32 * KIB,
  /** A connection stalls if it has more unsent bytes than this and takes none. */
  stalledBytes: 64 * MIB,
  stalledRefuseMs: 2_000,
  stalledCloseMs: 30_000,
  /** Above this a connection gets no new streams, even if it takes some bytes. */
  connectionUnsentBytes: 1024 * MIB,
  /** The answers in one write to a socket. A connection gets one write a turn. */
  writeBytes: 256 * KIB,
  /** Acknowledgements, resets and window updates that wait for the socket. */
  controlFrames: 20_000,
  /** The budget for frames that lead to no answer. */
  wastedFrames: 10_000,
  wastedFramesPerSecond: 1_000,
  /** A rapid reset counts as this share of such a frame. After a pause of ours, a client may give up all of its open calls at once. */
  wastedFramesPerReset: 1 / 8,
  /** gRPC clients measure the bandwidth with a PING after DATA, and may then send SETTINGS. */
  wastedFramesPerDataFrame: 2,
  /** After a read with more frames than this, other connections have their turn. */
  framesPerTurn: 1_000,
  /** The sockets that are written in one turn. */
  writesPerTurn: 512,
  /** From the accept to the client's first SETTINGS, as in grpc-go. */
  handshakeMs: 120_000,
  /** From the end of a connection until the client has closed its side. */
  lingerMs: 2_000,
  /** How long the answer to a ping may wait for other bytes. */
  pingAckMs: 10,
} as const;
