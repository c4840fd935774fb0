import { idText } from "../raft/id-text.ts";
import { FieldReader } from "./fields.ts";
import { encodeFrame, FRAME_TYPE, type Frame } from "./frame.ts";
import type { FrameChannel } from "./frame-channel.ts";
import { CONNECTION_KINDS, type ConnectionKind, PeerRefusal } from "./handshake.ts";
import type { PeerContext } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { withDeadline } from "./timeouts.ts";

/** A flag in a ping's first byte: the sender dials back on request. The first release ignores it. */
const OFFERS_DIAL_BACK = 1;
export const OFFERING_PING = encodeFrame(FRAME_TYPE.ping, (target) => target.uint8(OFFERS_DIAL_BACK));

export function offersDialBack(ping: Frame): boolean {
  return ((ping.body[0] ?? 0) & OFFERS_DIAL_BACK) !== 0;
}

/** Returns the kind of connection that the peer requests. Throws PeerError EPEERMESSAGE. */
export function decodeDialBack(frame: Frame): ConnectionKind {
  const source = new FieldReader(frame.body, "a peer's dial-back request");
  const code = source.uint8();
  const kind = CONNECTION_KINDS[code];
  if (kind === undefined) throw source.malformed(`unknown connection type ${code}`);
  source.end();
  return kind;
}

interface Request extends PromiseWithResolvers<FrameChannel> {
  readonly kind: ConnectionKind;
}

/**
 * Obtains connections to a peer that cannot be dialled. A request on the peer's inbound message connection asks it to
 * open another one, which this member then uses as an outbound connection.
 */
export class DialBack {
  readonly #id: bigint;
  readonly #limits: PeerContext["limits"];
  /** Oldest first. Connections of one kind are interchangeable, so the oldest request gets the next one. */
  readonly #requests = new Set<Request>();
  #offered: FrameChannel | undefined;
  /** Set if the last connection was dialled back. That is then tried first, because a firewall makes dials time out. */
  isPreferred = false;

  constructor(id: bigint, { limits }: Pick<PeerContext, "limits">) {
    this.#id = id;
    this.#limits = limits;
  }

  /** Records the connection on which the peer accepts dial-back requests. */
  offeredOn(channel: FrameChannel): void {
    this.#offered = channel;
  }

  get isOffered(): boolean {
    return this.#offered !== undefined && this.#offered.failure === undefined;
  }

  /** Connects by `dial` or by dial-back, starting with the one that worked last. Rejects with the first error. */
  async open(
    kind: ConnectionKind,
    dial: () => Promise<FrameChannel>,
    options: { readonly signal: AbortSignal },
  ): Promise<FrameChannel> {
    const isDialBackFirst = this.isPreferred && this.isOffered;
    const request = () => this.request(kind, options);
    try {
      return await (isDialBackFirst ? request() : dial());
    } catch (error) {
      options.signal.throwIfAborted();
      if (isRefusedByPeer(error)) throw error;
      const channel = await (isDialBackFirst ? dial() : request()).catch(() => Promise.reject(error));
      this.isPreferred = !isDialBackFirst;
      return channel;
    }
  }

  /** Asks the peer to open a connection. Rejects with a PeerError or the signal's reason. */
  async request(kind: ConnectionKind, { signal }: { readonly signal: AbortSignal }): Promise<FrameChannel> {
    const { dialMs: ms, dialBacksMax, unreadPongBytesMax } = this.#limits;
    const cannot = `Cannot get a reverse connection from ${idText(this.#id)}`;
    const channel = this.#offered;
    if (channel === undefined || !this.isOffered) {
      throw new PeerError("EPEERCLOSED", `${cannot}: it is not connected to this member`);
    }
    if (this.#requests.size >= dialBacksMax || channel.waitingBytes >= unreadPongBytesMax) {
      throw new PeerError("EPEERCLOSED", `${cannot}: too many requests are pending`);
    }
    const request = (limit: AbortSignal) => this.#request(channel, kind, limit);
    return withDeadline(request, { ms, timeoutMessage: `${cannot}: no connection within ${ms} ms`, signal });
  }

  awaits(kind: ConnectionKind): boolean {
    return this.#oldest(kind) !== undefined;
  }

  /** Hands a dialled-back connection to the oldest request for its kind. */
  take(kind: ConnectionKind, channel: FrameChannel): void {
    const request = this.#oldest(kind);
    if (request === undefined)
      channel.destroy(new PeerError("EPEERCLOSED", "No request is waiting for this connection"));
    else if (this.#requests.delete(request)) request.resolve(channel);
  }

  /** Idempotent. */
  close(reason: Error): void {
    this.#offered = undefined;
    for (const request of this.#requests) request.reject(reason);
    this.#requests.clear();
  }

  #request(channel: FrameChannel, kind: ConnectionKind, signal: AbortSignal): Promise<FrameChannel> {
    const request = { kind, ...Promise.withResolvers<FrameChannel>() };
    this.#requests.add(request);
    signal.addEventListener("abort", () => {
      this.#requests.delete(request);
      request.reject(signal.reason);
    });
    channel.write(encodeFrame(FRAME_TYPE.dialBack, (target) => target.uint8(CONNECTION_KINDS.indexOf(kind))));
    return request.promise;
  }

  #oldest(kind: ConnectionKind): Request | undefined {
    return this.#requests.values().find((request) => request.kind === kind);
  }
}

/** Whether the peer itself refused. "cluster" and "target" come from another process that now has its address. */
export function isRefusedByPeer(error: unknown): boolean {
  return error instanceof PeerRefusal && error.reason !== "cluster" && error.reason !== "target";
}
