import { type Clock, type Later, systemLater } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import { idText } from "../raft/id-text.ts";
import type { Message, SnapshotMessage } from "../raft/types.ts";
import type { TlsDialer } from "../tls/types.ts";
import type { FrameChannel } from "./frame-channel.ts";
import type { ConnectionKind, Hello, Refusal } from "./handshake.ts";
import { type CallHandler, CallServer, type PeerCall, type PeerCallOptions } from "./peer-call.ts";
import type { PeerContext, PeerCounters } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { PEER_LIMITS, type PeerLimits } from "./peer-limits.ts";
import { PeerListener } from "./peer-listener.ts";
import type { PeerAddress } from "./peer-socket.ts";
import { PeerState } from "./peer-state.ts";
import type { Peer, PeerHandler, PeerTransport, SnapshotContent } from "./transport.ts";

export interface TcpTransportOptions {
  readonly id: bigint;
  readonly clusterId: bigint;
  /** This member's current peer URLs, sent in each hello so that a peer that doesn't know it can respond. */
  readonly peerUrls: () => readonly string[];
  readonly handler: PeerHandler;
  /** Whether the ID belongs to a removed member. */
  readonly isRemoved: (id: bigint) => boolean;
  /** Called at most once, when a peer reports that this member was permanently removed. */
  readonly onRemoved: () => void;
  /** Handles calls from other members. Without it, every call is refused. */
  readonly onCall?: CallHandler;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly later?: Later;
  /** Required for https:// peer URLs. */
  readonly tls?: TlsDialer | undefined;
  readonly limits?: Partial<PeerLimits>;
}

/**
 * Raft messages over TCP. Every member dials every other, so a pair has one connection per direction, plus one for each
 * running snapshot or call. If only one of the two can dial, it opens the other's connections too.
 */
export class TcpTransport implements PeerTransport, AsyncDisposable {
  readonly #context: PeerContext;
  readonly #isRemoved: (id: bigint) => boolean;
  readonly #listener: PeerListener;
  readonly #calls: CallServer;
  readonly #peers = new Map<bigint, PeerState>();
  readonly #tasks = new Set<Promise<void>>();
  #hasReportedRemoval = false;
  #closed: Promise<void> | undefined;

  constructor(options: TcpTransportOptions) {
    this.#context = {
      ...options,
      later: options.later ?? systemLater,
      limits: { ...PEER_LIMITS, ...options.limits },
      onRemoved: () => {
        if (this.#hasReportedRemoval) return;
        this.#hasReportedRemoval = true;
        options.onRemoved();
      },
    };
    this.#isRemoved = options.isRemoved;
    this.#calls = new CallServer(this.#context, options.onCall ?? refuseCall);
    this.#listener = new PeerListener(this.#context, {
      validate: (hello) => this.#validate(hello),
      admit: (hello, channel) => this.#admit(hello, channel),
    });
  }

  /** Resolves with the bound port. Rejects with Node's error (EADDRINUSE, EACCES, …). */
  listen(address: PeerAddress): Promise<number> {
    return this.#listener.listen(address);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) this.#peers.get(message.to)?.connection.send(message);
  }

  async sendSnapshot(
    message: SnapshotMessage,
    content: SnapshotContent,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const peer = this.#peers.get(message.to);
    if (peer === undefined) {
      await content.body[Symbol.asyncIterator]().return?.();
      throw new PeerError("EPEERSNAPSHOT", `Cannot send snapshot: member ${idText(message.to)} is unknown`);
    }
    await peer.sendSnapshot(message, content, options);
  }

  /** Calls a peer, by dial-back if necessary. Rejects like `callPeer`. */
  async call(id: bigint, call: PeerCall, options: PeerCallOptions): Promise<Buffer> {
    const peer = this.#peers.get(id);
    if (peer === undefined)
      throw new PeerError("EPEERURL", `Cannot call member ${idText(id)}: unknown member`);
    return peer.call(call, options);
  }

  setPeers(peers: ReadonlyMap<bigint, Peer>): void {
    if (this.#closed !== undefined) return;
    for (const [id, { peerUrls }] of peers) {
      if (id === this.#context.id) continue;
      const known = this.#peers.get(id);
      if (known === undefined) this.#add(id, peerUrls, { isRemote: false });
      else known.markMember(peerUrls);
    }
    for (const [id, peer] of this.#peers) {
      if (!peers.has(id) && (!peer.isRemote || this.#isRemoved(id))) this.#drop(id, peer);
    }
  }

  isActive(id: bigint): boolean {
    return this.#peers.get(id)?.connection.isActive ?? false;
  }

  /** Whether the connection to the peer has been up for at least `ms`. */
  isActiveFor(id: bigint, ms: number): boolean {
    return this.#peers.get(id)?.connection.isActiveFor(ms) ?? false;
  }

  /** The bytes queued for a peer. */
  waitingBytes(id: bigint): number {
    return this.#peers.get(id)?.connection.waitingBytes ?? 0;
  }

  /** The live counters of each known peer. */
  counters(): ReadonlyMap<bigint, Readonly<PeerCounters>> {
    return new Map([...this.#peers].map(([id, { counters }]) => [id, counters]));
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    for (const [id, peer] of this.#peers) this.#drop(id, peer);
    await Promise.all([this.#listener.close(), this.#calls.close(), ...this.#tasks]);
  }

  #add(id: bigint, peerUrls: readonly string[], options: { readonly isRemote: boolean }): PeerState {
    const peer: PeerState = new PeerState({ id, peerUrls, ...options }, this.#context, (kind, channel) =>
      kind === "call" ? this.#calls.serve(channel) : this.#serve(peer, kind, channel),
    );
    this.#peers.set(id, peer);
    return peer;
  }

  #drop(id: bigint, peer: PeerState): void {
    this.#peers.delete(id);
    const closing = peer.close().finally(() => this.#tasks.delete(closing));
    this.#tasks.add(closing);
  }

  /** The checks run in the same order as etcd's. */
  #validate(hello: Hello): Refusal | undefined {
    const { id, clusterId, limits } = this.#context;
    if (hello.kind === "call" && !hello.isDialBack) return undefined;
    if (hello.clusterId !== clusterId) return "cluster";
    if (this.#isRemoved(hello.from)) return "removed";
    if (hello.to !== id) return "target";
    if (hello.from === id) return "unknown";
    const peer = this.#peers.get(hello.from);
    if (hello.isDialBack) return peer?.dialBack.awaits(hello.kind) ? undefined : "unasked";
    if (peer !== undefined) return hello.kind === "snapshot" && peer.isReceivingSnapshot ? "busy" : undefined;
    const remotes = [...this.#peers.values()].filter(({ isRemote }) => isRemote).length;
    return hello.peerUrls.length === 0 || remotes >= limits.remotesMax ? "unknown" : undefined;
  }

  /**
   * An unknown member is served anyway, at the URLs in its hello (etcd's "remotes"). It may have joined and become
   * leader while this member was offline, and only the leader can send that membership change.
   */
  #admit(hello: Hello, channel: FrameChannel): void {
    if (this.#closed !== undefined) {
      channel.destroy(new PeerError("EPEERCLOSED", "The member is stopping"));
      return;
    }
    const { from, kind } = hello;
    const known = this.#peers.get(from);
    if (hello.isDialBack && known !== undefined) {
      channel.open(known.counters);
      known.dialBack.take(kind, channel);
      return;
    }
    if (kind === "call") {
      this.#calls.serve(channel);
      return;
    }
    this.#serve(known ?? this.#add(from, hello.peerUrls, { isRemote: true }), kind, channel);
  }

  #serve(peer: PeerState, kind: Exclude<ConnectionKind, "call">, channel: FrameChannel): void {
    const served = peer.serve(kind, channel).finally(() => {
      this.#tasks.delete(served);
      if (peer.isRemote && !peer.hasIncoming && this.#peers.get(peer.id) === peer) this.#drop(peer.id, peer);
    });
    this.#tasks.add(served);
  }
}

const refuseCall: CallHandler = ({ method }) =>
  Promise.reject(
    new PeerError("EPEERREFUSED", `Cannot handle peer call "${method}": this member does not accept calls`),
  );
