export interface ByteMeter {
  sentBytes: number;
  receivedBytes: number;
}

/** Traffic with one peer since it was added. The last two fields are gauges, and the others are counters. */
export interface PeerCounters extends ByteMeter {
  sentMessages: number;
  receivedMessages: number;
  /** Not sent because the peer was disconnected or its outbox was full. */
  droppedMessages: number;
  /** Lost message connections, inbound and outbound. */
  disconnects: number;
  snapshotsSent: number;
  snapshotSendFailures: number;
  snapshotsReceived: number;
  snapshotReceiveFailures: number;
  /** Open message and snapshot connections, inbound and outbound. */
  activeConnections: number;
  /** The last ping's round-trip time, or 0 before the first pong. */
  roundTripMs: number;
}

export function newPeerCounters(): PeerCounters {
  return {
    sentBytes: 0,
    receivedBytes: 0,
    sentMessages: 0,
    receivedMessages: 0,
    droppedMessages: 0,
    disconnects: 0,
    snapshotsSent: 0,
    snapshotSendFailures: 0,
    snapshotsReceived: 0,
    snapshotReceiveFailures: 0,
    activeConnections: 0,
    roundTripMs: 0,
  };
}
