import type { Later } from "../../base/async/clock.ts";
import type { AppendMessage, Message } from "../raft/types.ts";
import { FieldWriter } from "./fields.ts";
import { FRAME_TYPE, writeFrame } from "./frame.ts";
import type { FrameChannel } from "./frame-channel.ts";
import { carriesEntries, type EntryMessage, encodedBytes, encodeMessage } from "./message-codec.ts";
import { MessageParts } from "./message-parts.ts";
import type { PeerCounters } from "./peer-context.ts";
import type { PeerLimits } from "./peer-limits.ts";

/** Message counts. Messages with entries and those without have separate limits. */
interface Count {
  entries: number;
  others: number;
}

/**
 * The send queue of one connection. Messages from one event loop turn are batched into one write. If the network is
 * slower, messages with entries queue here, and large ones are split into parts. The others (heartbeats, votes,
 * responses) skip the queue, so they wait behind at most about `socketBytesMax` of entries.
 *
 * Raft tolerates this reordering: a heartbeat's commit index never exceeds the peer's match index, and every message
 * carries its term. Appends stay in order, even empty ones, because an append that overtook its predecessors would be
 * rejected and all of them would be resent.
 */
export class Outbox {
  readonly #channel: FrameChannel;
  readonly #limits: PeerLimits;
  readonly #later: Later;
  readonly #counters: PeerCounters;
  readonly #onRoom: () => void;
  /** Complete frames to write in this turn. */
  readonly #frames = new FieldWriter();
  #framed: Count = { entries: 0, others: 0 };
  readonly #queue = new OutgoingEntries();
  /** The queue's first message, while it is being sent in parts. */
  #parts: MessageParts | undefined;
  /** Messages that were accepted but not yet written to the kernel. */
  readonly #waiting: Count = { entries: 0, others: 0 };
  #writtenBytes = 0;
  #isScheduled = false;
  readonly #gone: Promise<void>;
  #flushed: PromiseWithResolvers<void> | undefined;

  /** `onRoom` is called after each write that leaves the outbox at most half full. */
  constructor(
    channel: FrameChannel,
    options: {
      readonly limits: PeerLimits;
      readonly later: Later;
      readonly counters: PeerCounters;
      readonly onRoom: () => void;
    },
  ) {
    this.#channel = channel;
    this.#limits = options.limits;
    this.#later = options.later;
    this.#counters = options.counters;
    this.#onRoom = options.onRoom;
    this.#gone = channel.closed.then(() => this.#drop());
  }

  /** The bytes queued here or in the socket. */
  get bytes(): number {
    const partlySent = this.#parts === undefined ? 0 : this.#queue.firstBytes - this.#parts.remainingBytes;
    return this.#frames.length + this.#queue.bytes - partlySent + this.#writtenBytes;
  }

  /**
   * Queues a message, unless the outbox is full or the message exceeds `messageBytesMax`. Its entries must not be
   * modified afterwards.
   */
  offer(message: Message): "taken" | "full" | "tooLarge" {
    if (!carriesEntries(message)) {
      if (this.#waiting.others >= this.#limits.outgoingMessagesMax) return "full";
      this.#waiting.others += 1;
      this.#frame(message, "others");
      this.#schedule();
      return "taken";
    }
    const bytes = encodedBytes(message);
    if (bytes > this.#limits.messageBytesMax) return "tooLarge";
    // While a large append is being sent, heartbeat responses can make Raft send it again.
    if (this.#queue.has(message)) return "taken";
    if (this.#isFullFor(message, bytes)) return "full";
    this.#waiting.entries += 1;
    const canSendNow = this.#queue.isEmpty && bytes <= this.#limits.partBytes && this.#socketHasRoom;
    if (canSendNow) this.#frame(message, "entries");
    else this.#queue.add(message, bytes);
    this.#schedule();
    return "taken";
  }

  /** Resolves when everything queued has been written to the socket, or the connection has closed. */
  flushed(): Promise<void> {
    this.#flush();
    if (this.#isEmpty) return Promise.resolve();
    this.#flushed ??= Promise.withResolvers<void>();
    return Promise.race([this.#flushed.promise, this.#gone]);
  }

  /** An empty append is only a probe, so it is exempt from the byte limit. */
  #isFullFor(message: EntryMessage, bytes: number): boolean {
    const { outgoingMessagesMax, outgoingBytesMax } = this.#limits;
    if (this.#waiting.entries === 0) return false;
    if (this.#waiting.entries >= outgoingMessagesMax) return true;
    const isEmpty = message.kind === "append" && message.entries.length === 0;
    return !isEmpty && this.bytes + bytes > outgoingBytesMax;
  }

  get #isHalfEmpty(): boolean {
    const { outgoingMessagesMax, outgoingBytesMax } = this.#limits;
    const messages = Math.max(this.#waiting.entries, this.#waiting.others);
    return 2 * messages <= outgoingMessagesMax && 2 * this.bytes <= outgoingBytesMax;
  }

  get #isEmpty(): boolean {
    return this.#queue.isEmpty && this.#frames.length === 0;
  }

  get #socketHasRoom(): boolean {
    return this.#frames.length + this.#writtenBytes < this.#limits.socketBytesMax;
  }

  #frame(message: Message, kind: keyof Count): void {
    writeFrame(this.#frames, FRAME_TYPE.message, (target) => encodeMessage(message, target));
    this.#framed[kind] += 1;
  }

  /** Flushes at most once per event loop turn. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#later(() => {
      this.#isScheduled = false;
      this.#flush();
    });
  }

  #flush(): void {
    if (this.#channel.failure !== undefined) return;
    for (let next = this.#queue.first; next !== undefined && this.#socketHasRoom; next = this.#queue.first) {
      if (this.#queue.firstBytes > this.#limits.partBytes) {
        this.#writePart(next);
      } else {
        this.#queue.shift();
        this.#frame(next, "entries");
      }
    }
    this.#writeFrames();
    if (this.#isEmpty) this.#flushed?.resolve();
  }

  /** Already framed messages go first: they are older or carry no entries. */
  #writePart(message: EntryMessage): void {
    this.#writeFrames();
    this.#parts ??= new MessageParts(message, this.#limits);
    const frame = this.#parts.next();
    const isLast = this.#parts.remainingBytes === 0;
    if (isLast) {
      this.#parts = undefined;
      this.#queue.shift();
    }
    this.#write(frame, { entries: isLast ? 1 : 0, others: 0 });
  }

  #writeFrames(): void {
    if (this.#frames.length === 0) return;
    const framed = this.#framed;
    this.#framed = { entries: 0, others: 0 };
    this.#write(this.#frames.take(), framed);
  }

  /** `ended` counts the messages that these bytes complete. */
  #write(bytes: Buffer, ended: Readonly<Count>): void {
    this.#writtenBytes += bytes.length;
    this.#counters.sentMessages += ended.entries + ended.others;
    this.#channel.write(bytes, () => {
      this.#writtenBytes -= bytes.length;
      this.#waiting.entries -= ended.entries;
      this.#waiting.others -= ended.others;
      if (this.#isHalfEmpty) this.#onRoom();
      if (!this.#queue.isEmpty) this.#schedule();
    });
  }

  /** Drops the unsent messages after the connection closes. The peer discards a partly received one. */
  #drop(): void {
    this.#counters.droppedMessages += this.#queue.length + this.#framed.entries + this.#framed.others;
    this.#queue.clear();
    this.#parts = undefined;
  }
}

interface Queued {
  readonly message: EntryMessage;
  readonly bytes: number;
}

/** A FIFO queue of messages with entries that wait for the socket. The caller enforces its limits. */
class OutgoingEntries {
  #queued: Queued[] = [];
  #bytes = 0;

  /** The total encoded size. */
  get bytes(): number {
    return this.#bytes;
  }

  get length(): number {
    return this.#queued.length;
  }

  get isEmpty(): boolean {
    return this.#queued.length === 0;
  }

  get first(): EntryMessage | undefined {
    return this.#queued[0]?.message;
  }

  /** 0 if the queue is empty. */
  get firstBytes(): number {
    return this.#queued[0]?.bytes ?? 0;
  }

  /** Whether an append with the same entries is queued. */
  has(message: EntryMessage): boolean {
    if (message.kind !== "append" || message.entries.length === 0) return false;
    return this.#queued.some((queued) => queued.message.kind === "append" && isSame(queued.message, message));
  }

  add(message: EntryMessage, bytes: number): void {
    this.#queued.push({ message, bytes });
    this.#bytes += bytes;
  }

  shift(): void {
    this.#bytes -= this.#queued.shift()?.bytes ?? 0;
  }

  clear(): void {
    this.#queued = [];
    this.#bytes = 0;
  }
}

/** A leader creates at most one entry per index in a term (Raft §5.3), so comparing positions is enough. */
function isSame(one: AppendMessage, other: AppendMessage): boolean {
  return (
    one.term === other.term &&
    one.from === other.from &&
    one.prev.index === other.prev.index &&
    one.prev.term === other.prev.term &&
    one.entries.length === other.entries.length
  );
}
