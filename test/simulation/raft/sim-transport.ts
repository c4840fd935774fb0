import { FieldWriter } from "../../../store/peer/fields.ts";
import { decodeMessage, encodeMessage } from "../../../store/peer/message-codec.ts";
import type { CallHandler } from "../../../store/peer/peer-call.ts";
import type { Peer, PeerHandler, PeerTransport, SnapshotContent } from "../../../store/peer/transport.ts";
import type { Message, SnapshotMessage } from "../../../store/raft/types.ts";
import type { MessageLog } from "./message-log.ts";
import type { Network } from "./network.ts";
import type { SimProcess } from "./sim-process.ts";
import { transferSnapshot } from "./snapshot-courier.ts";

/** A cut link is detected after this much silence. A dead process is detected immediately. */
const SILENCE_MS = 2000;
/** The time until a failed send is reported. */
const DETECTION_MS = 5;

/** The registry of listening transports, by member id. */
export class PeerNetwork {
  readonly network: Network;
  readonly log: MessageLog;
  readonly #encodesMessages: boolean;
  readonly #writer = new FieldWriter();
  readonly #listening = new Map<bigint, SimTransport>();

  constructor(network: Network, log: MessageLog, { encodesMessages }: { readonly encodesMessages: boolean }) {
    this.network = network;
    this.log = log;
    this.#encodesMessages = encodesMessages;
  }

  /** Encodes and decodes the message if this run exercises the wire codec. */
  roundTrip(message: Message): Message {
    if (!this.#encodesMessages) return message;
    encodeMessage(message, this.#writer);
    return decodeMessage(this.#writer.take());
  }

  listen(transport: SimTransport): void {
    this.#listening.set(transport.id, transport);
  }

  /** Returns the transport that listens at one of these URLs. */
  findAt(urls: readonly string[]): SimTransport | undefined {
    for (const { id, url } of this.#listening.values()) if (urls.includes(url)) return this.find(id);
    return undefined;
  }

  find(id: bigint): SimTransport | undefined {
    const transport = this.#listening.get(id);
    return transport === undefined || transport.process.isDead ? undefined : transport;
  }
}

/** The peer transport of one member process. Messages in flight to it are lost when it dies. */
export class SimTransport implements PeerTransport {
  readonly id: bigint;
  readonly url: string;
  readonly process: SimProcess;
  readonly handler: PeerHandler;
  /** Handles member-to-member calls outside Raft. */
  readonly handleCall: CallHandler;
  readonly #peers: PeerNetwork;
  readonly #isRemoved: (id: bigint) => boolean;
  readonly #onRemoved: () => void;
  #known: ReadonlyMap<bigint, Peer> = new Map();
  /** Peers that have contacted this member but are not in its member list yet, like etcd's "remotes". */
  readonly #remotes = new Set<bigint>();
  readonly #seenMs = new Map<bigint, number>();
  readonly #unreachable = new Set<bigint>();

  constructor(options: {
    readonly id: bigint;
    readonly url: string;
    readonly process: SimProcess;
    readonly handler: PeerHandler;
    readonly handleCall: CallHandler;
    readonly peers: PeerNetwork;
    /** Whether this member knows that `id` was removed from the cluster. */
    readonly isRemoved: (id: bigint) => boolean;
    /** Called when a peer reports that this member was removed. May be called more than once. */
    readonly onRemoved: () => void;
  }) {
    this.id = options.id;
    this.url = options.url;
    this.handleCall = options.handleCall;
    this.process = options.process;
    this.handler = options.handler;
    this.#peers = options.peers;
    this.#isRemoved = options.isRemoved;
    this.#onRemoved = options.onRemoved;
    options.peers.listen(this);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) {
      const receiver = this.#reach(message.to);
      const isSent =
        receiver !== undefined &&
        this.#peers.network.send(this, receiver, () => {
          if (!receiver.#accepts(this)) return;
          this.#peers.log.delivered(message);
          receiver.handler.receive(this.#peers.roundTrip(message));
        });
      if (isSent) this.#unreachable.delete(message.to);
      else this.#lost(message.to);
    }
  }

  sendSnapshot(
    message: SnapshotMessage,
    content: SnapshotContent,
    { signal }: { readonly signal: AbortSignal },
  ): Promise<void> {
    const receiver = this.#reach(message.to);
    if (receiver === undefined) return Promise.reject(new Error("the peer is away"));
    return transferSnapshot({ sender: this, receiver, message, content, signal, peers: this.#peers });
  }

  setPeers(peers: ReadonlyMap<bigint, Peer>): void {
    this.#known = peers;
  }

  isActive(id: bigint): boolean {
    if (this.#reach(id) === undefined) return false;
    const { network } = this.#peers;
    const { nowMs } = this.process;
    if (!network.isCut(this.id, id) && !network.isCut(id, this.id)) this.#seenMs.set(id, nowMs);
    return nowMs - (this.#seenMs.get(id) ?? Number.NEGATIVE_INFINITY) < SILENCE_MS;
  }

  async close(): Promise<void> {
    this.#known = new Map();
    this.#remotes.clear();
  }

  #reach(id: bigint): SimTransport | undefined {
    return this.#known.has(id) || this.#remotes.has(id) ? this.#peers.find(id) : undefined;
  }

  /** Rejects messages from removed members, and notifies them of their removal. */
  #accepts(sender: SimTransport): boolean {
    if (this.#isRemoved(sender.id)) {
      this.#peers.network.send(this, sender, () => sender.#onRemoved());
      return false;
    }
    if (!this.#known.has(sender.id)) this.#remotes.add(sender.id);
    return true;
  }

  #lost(to: bigint): void {
    if (this.#unreachable.has(to)) return;
    this.#unreachable.add(to);
    this.process.after(DETECTION_MS, () => this.handler.unreachable(to));
  }
}
