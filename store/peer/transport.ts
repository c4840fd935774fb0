import type { Message, SnapshotMessage } from "../raft/types.ts";

/** Delivers Raft messages to other members, best effort. The Raft core detects losses and resends. */
export interface PeerTransport {
  /**
   * Sends each message to its recipient. Messages with entries arrive in order per recipient, and others may overtake
   * them. A message is dropped if the peer is offline or unknown, or its buffer is full. Entries must not be modified
   * afterwards. Never blocks or throws.
   */
  send(messages: readonly Message[]): void;
  /**
   * Sends a snapshot on a dedicated connection. Resolves once the receiver has stored it durably and stepped the
   * message. Otherwise rejects and closes the body.
   */
  sendSnapshot(
    message: SnapshotMessage,
    content: SnapshotContent,
    options: { readonly signal: AbortSignal },
  ): Promise<void>;
  /** Replaces the set of peers, and closes the connections to all others. */
  setPeers(peers: ReadonlyMap<bigint, Peer>): void;
  /** Whether the peer is connected, for status and metrics. False for an unknown peer. */
  isActive(id: bigint): boolean;
  /** Idempotent. */
  close(): Promise<void>;
}

export interface Peer {
  /** The peer's URLs, such as `http://host:port`. Any of them may be used. */
  readonly peerUrls: readonly string[];
}

/** A snapshot's content: the backend file. */
export interface SnapshotContent {
  readonly bytes: number;
  readonly body: AsyncIterable<Uint8Array>;
}

/** The transport's callbacks into the member. */
export interface PeerHandler {
  /** Handles a message addressed to this member. Must not throw. */
  receive(message: Message): void;
  /** Stores a snapshot durably and steps its message. Rejects on failure. */
  receiveSnapshot(message: SnapshotMessage, body: AsyncIterable<Uint8Array>): Promise<void>;
  /** Reports that a message couldn't be delivered. Called at most once until the peer is reachable again. */
  unreachable(id: bigint): void;
}
