import { errorMessage } from "../../../../base/errors.ts";
import { FieldWriter } from "../../../../store/peer/fields.ts";
import { decodeMessage, encodeMessage } from "../../../../store/peer/message-codec.ts";
import type { CallHandler } from "../../../../store/peer/peer-call.ts";
import type { Peer, PeerHandler, PeerTransport, SnapshotContent } from "../../../../store/peer/transport.ts";
import type { Message, SnapshotMessage } from "../../../../store/raft/types.ts";
import type { MessageLog } from "../runtime/message-log.ts";
import type { Network } from "../runtime/network.ts";
import type { SimProcess } from "../runtime/sim-process.ts";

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

/** The time per snapshot chunk on a healthy link. */
const CHUNK_MS = 1;
/** The timeout for a whole snapshot transfer. */
const TIMEOUT_MS = 20_000;

interface SnapshotTransfer {
  readonly sender: SimTransport;
  readonly receiver: SimTransport;
  readonly message: SnapshotMessage;
  readonly content: SnapshotContent;
  readonly signal: AbortSignal;
  readonly peers: PeerNetwork;
}

/** Streams a snapshot to another process, chunk by chunk, over a dedicated connection that can break. */
async function transferSnapshot(transfer: SnapshotTransfer): Promise<void> {
  const { sender, receiver, message, content, signal, peers } = transfer;
  const { network } = peers;
  const stream = new ChunkStream();
  const outcome = Promise.withResolvers<void>();
  const abort = (reason: string) => {
    sender.process.after(CHUNK_MS, () => outcome.reject(new Error(reason)));
    receiver.process.after(CHUNK_MS, () => stream.fail(new Error(reason)));
  };
  const respond = (error: unknown) => {
    const isSent = network.send(receiver, sender, () => {
      if (error === undefined) outcome.resolve();
      else outcome.reject(error);
    });
    if (!isSent) abort("the connection broke before the answer");
  };
  const sendInOrder = (deliver: () => void) => network.sendInOrder(sender, receiver, deliver, abort);
  const unsubscribe = [
    sender.process.onEnd(() =>
      receiver.process.after(CHUNK_MS, () => stream.fail(new Error("the sender died"))),
    ),
    receiver.process.onEnd(() => abort("the receiver died")),
  ];
  const timer = sender.process.after(TIMEOUT_MS, () => abort("no answer in time"));
  const onAbort = () => abort("the sender stops");
  signal.addEventListener("abort", onAbort, { once: true });
  try {
    sendInOrder(() => {
      peers.log.delivered(message);
      receiver.handler.receiveSnapshot(message, stream.body()).then(
        () => respond(undefined),
        (error: unknown) => respond(new Error(errorMessage(error))),
      );
    });
    outcome.promise.catch(() => undefined);
    for await (const chunk of content.body) {
      const copy = Buffer.from(chunk);
      sendInOrder(() => stream.push(copy));
      await sender.process.delay(CHUNK_MS);
    }
    sendInOrder(() => stream.end());
    await outcome.promise;
  } finally {
    sender.process.cancel(timer);
    signal.removeEventListener("abort", onAbort);
    for (const each of unsubscribe) each();
  }
}

/** Buffers the chunks that have arrived until the receiver reads them. */
class ChunkStream {
  readonly #chunks: Uint8Array[] = [];
  #isEnded = false;
  #failure: Error | undefined;
  #wake: () => void = () => undefined;

  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#wake();
  }

  end(): void {
    this.#isEnded = true;
    this.#wake();
  }

  fail(error: Error): void {
    if (!this.#isEnded) this.#failure ??= error;
    this.#wake();
  }

  async *body(): AsyncGenerator<Uint8Array> {
    for (;;) {
      if (this.#failure !== undefined) throw this.#failure;
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) yield chunk;
      else if (this.#isEnded) return;
      else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }
}
