import { errorMessage } from "../../base/errors.ts";
import { LogRateLimiter } from "../../base/log/rate-limiter.ts";
import { idText } from "../raft/id-text.ts";
import type { SnapshotMessage } from "../raft/types.ts";
import { dialAny, dialPeer } from "./dial.ts";
import { DialBack } from "./dial-back.ts";
import type { FrameChannel } from "./frame-channel.ts";
import type { ConnectionKind } from "./handshake.ts";
import { receiveMessages } from "./message-link.ts";
import { callOver, dialForCall, type PeerCall, type PeerCallOptions } from "./peer-call.ts";
import { PeerConnection } from "./peer-connection.ts";
import { newPeerCounters, type PeerContext, type PeerCounters } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { receiveSnapshot, sendSnapshot } from "./snapshot-transfer.ts";
import type { SnapshotContent } from "./transport.ts";

const LOST = "closed connection from peer";
const NOT_DIALLED_BACK = "cannot open the reverse connection that a peer requested";

/** Serves a dialled-back connection as if the peer had dialled it. */
type OnDialledBack = (kind: ConnectionKind, channel: FrameChannel) => void;

/** All of this member's connections with one peer, inbound and outbound. */
export class PeerState {
  readonly id: bigint;
  readonly connection: PeerConnection;
  readonly counters: PeerCounters = newPeerCounters();
  readonly dialBack: DialBack;
  readonly #context: PeerContext;
  readonly #onDialledBack: OnDialledBack;
  readonly #logLimits: LogRateLimiter;
  readonly #closing = new AbortController();
  /** Inbound connections, at most one per kind. */
  readonly #incoming = new Map<ConnectionKind, FrameChannel>();
  readonly #sending = new Set<Promise<void>>();
  /** Dial-backs in progress that the peer requested. */
  readonly #diallingBack = new Set<Promise<void>>();
  #isRemote: boolean;

  constructor(
    peer: { readonly id: bigint; readonly peerUrls: readonly string[]; readonly isRemote: boolean },
    context: PeerContext,
    onDialledBack: OnDialledBack,
  ) {
    this.id = peer.id;
    this.#isRemote = peer.isRemote;
    this.#context = context;
    const { clock, limits } = context;
    this.#logLimits = new LogRateLimiter({ clock, intervalMs: limits.errorLogMs });
    this.#onDialledBack = onDialledBack;
    this.dialBack = new DialBack(peer.id, context);
    this.connection = new PeerConnection(peer, context, {
      counters: this.counters,
      dialBack: this.dialBack,
      onDialBack: (kind, url) => {
        if (this.#diallingBack.size >= limits.dialBacksMax) return;
        const dialled = this.#dialForPeer(kind, url).finally(() => this.#diallingBack.delete(dialled));
        this.#diallingBack.add(dialled);
      },
    });
    this.connection.start();
  }

  /** True if the peer connected but isn't in the member list yet. It is dropped when its last connection closes. */
  get isRemote(): boolean {
    return this.#isRemote;
  }

  get hasIncoming(): boolean {
    return this.#incoming.size > 0;
  }

  get isReceivingSnapshot(): boolean {
    return this.#incoming.has("snapshot");
  }

  /** Marks the peer as a known member with these URLs. */
  markMember(peerUrls: readonly string[]): void {
    this.#isRemote = false;
    this.connection.setUrls(peerUrls);
  }

  /** Serves an inbound connection until it closes. */
  async serve(kind: Exclude<ConnectionKind, "call">, channel: FrameChannel): Promise<void> {
    const { counters } = this;
    channel.open(counters);
    // The peer redials only after it has given up on its previous connection.
    this.#incoming.get(kind)?.destroy(new PeerError("EPEERCLOSED", "The peer opened a new connection"));
    this.#incoming.set(kind, channel);
    this.connection.wake();
    const onOffer = () => {
      this.dialBack.offeredOn(channel);
      this.connection.wake();
    };
    const options = { context: this.#context, counters, onOffer };
    try {
      if (kind === "messages") this.#logLoss(channel, await receiveMessages(channel, this.id, options));
      else await receiveSnapshot(channel, this.id, options);
    } finally {
      if (this.#incoming.get(kind) === channel) this.#incoming.delete(kind);
    }
  }

  /** Opens a connection that the peer requested. On failure, the peer's request times out. */
  async #dialForPeer(kind: ConnectionKind, url: string): Promise<void> {
    const { signal } = this.#closing;
    const options = { meter: this.counters, signal, isDialBack: true } as const;
    const channel = await dialPeer(this.#context, { id: this.id, url, kind }, options).catch(
      (error: unknown) => {
        if (!signal.aborted) this.#warn(NOT_DIALLED_BACK, { url, reason: errorMessage(error) });
      },
    );
    if (channel === undefined) return;
    if (signal.aborted) channel.destroy(signal.reason);
    else if (kind === "snapshot" && this.isReceivingSnapshot) channel.end();
    else this.#onDialledBack(kind, channel);
  }

  /** Skips a plain close, which the outbound connection to that peer already logs. */
  #logLoss({ remote }: FrameChannel, error: Error): void {
    if (error instanceof PeerError && error.code === "EPEERCLOSED") return;
    this.#warn(LOST, { remote, reason: error.message });
  }

  #warn(message: string, fields: object): void {
    const suppressed = this.#logLimits.admit(message);
    if (suppressed === undefined) return;
    this.#context.logger.warn({ peer: idText(this.id), ...fields, suppressed }, message);
  }

  /** See {@link callOver}. */
  call(call: PeerCall, options: PeerCallOptions): Promise<Buffer> {
    const { later, tls } = this.#context;
    const open = (signal: AbortSignal) =>
      this.#open("call", (url) => dialForCall(url, { signal, later, tls }), signal);
    return callOver({ name: `member ${idText(this.id)}`, open }, call, options);
  }

  #open(
    kind: ConnectionKind,
    dial: (url: string) => Promise<FrameChannel>,
    signal: AbortSignal,
  ): Promise<FrameChannel> {
    return this.dialBack.open(kind, () => dialAny(this.connection.urls, dial, { signal }), { signal });
  }

  /** See {@link sendSnapshot}. Also aborts when the peer is closed. */
  async sendSnapshot(
    message: SnapshotMessage,
    content: SnapshotContent,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { id, counters } = this;
    const context = this.#context;
    const signal = AbortSignal.any([options.signal, this.#closing.signal]);
    const dial = (url: string) =>
      dialPeer(context, { id, url, kind: "snapshot" }, { meter: counters, signal });
    const open = () => this.#open("snapshot", dial, signal);
    const sending = sendSnapshot(message, content, { open, context, counters, signal });
    const settled = sending.then(
      () => undefined,
      () => undefined,
    );
    this.#sending.add(settled);
    try {
      await sending;
    } finally {
      this.#sending.delete(settled);
    }
  }

  /** Idempotent. */
  async close(): Promise<void> {
    const reason = new PeerError("EPEERCLOSED", "The peer was removed, or this member is stopping");
    this.#closing.abort(reason);
    this.dialBack.close(reason);
    for (const channel of this.#incoming.values()) channel.destroy(reason);
    await Promise.all([this.connection.close(), ...this.#sending, ...this.#diallingBack]);
  }
}
