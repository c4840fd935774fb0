import type { ControlFrame } from "./control-frames.ts";
import { windowUpdate } from "./control-frames.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import type { ErrorCode, Span } from "./protocol.ts";

/** Answers one request. */
export interface StreamListener {
  /** Gets a piece of the request's body. Nobody writes over the buffer later. */
  onData(data: Span, isLast: boolean): void;
  /** All that was written has gone to the socket. */
  onRoom(): void;
  /** The server stops, so the answer should end soon. */
  onStop(): void;
  /** The answer has left, or it never will. This is the last call. */
  onClose(): void;
}

/** What a stream needs of its connection. */
export interface StreamOwner {
  /** The stream has something new to send. */
  schedule(stream: Stream): void;
  send(frame: ControlFrame): void;
  reset(streamId: number, code: ErrorCode): void;
}

/** One request and its answer. A listener uses the methods. The fields are the connection's to change. */
export class Stream {
  readonly id: number;
  readonly #owner: StreamOwner;
  listener: StreamListener | undefined;
  sendWindow = 0;
  receiveWindow: number = HTTP2_LIMITS.streamWindowBytes;
  /** What the request's content-length still promises. */
  expectedBytes: number | undefined;
  hasRequestEnded = false;
  hasAnswerEnded = false;
  isClosed = false;
  /** It waits in the queue of those that can send. */
  isReady = false;
  /** These three wait to be sent, in this order. */
  head: Uint8Array | undefined;
  body: Uint8Array[] | undefined;
  trailers: Uint8Array | undefined;
  unsentBytes = 0;

  constructor(id: number, owner: StreamOwner) {
    this.id = id;
    this.#owner = owner;
  }

  /** True if the listener should wait for `onRoom()` before it writes more. */
  get isFull(): boolean {
    return this.unsentBytes >= HTTP2_LIMITS.streamUnsentBytes;
  }

  /** Sets the packed headers of the answer. They must fit into one frame, and they leave with what follows. */
  begin(head: Uint8Array): void {
    this.head = head;
  }

  /** The bytes are not copied, so they must stay as they are. */
  write(...parts: Uint8Array[]): void {
    if (this.isClosed || this.hasAnswerEnded) return;
    for (const part of parts) this.unsentBytes += part.length;
    if (this.body !== undefined) {
      this.body.push(...parts);
      return;
    }
    this.body = parts;
    this.#owner.schedule(this);
  }

  /** Ends the answer after what was written. Without `begin()`, the trailers are the whole answer. */
  end(trailers?: Uint8Array): void {
    if (this.isClosed || this.hasAnswerEnded) return;
    this.hasAnswerEnded = true;
    this.trailers = trailers;
    if (this.body === undefined) this.#owner.schedule(this);
  }

  /** Ends the stream at once, and drops what is unsent. */
  reset(code: ErrorCode): void {
    if (!this.isClosed) this.#owner.reset(this.id, code);
  }

  /** Lets the client send more. A listener that stops asking gets at most one more window. */
  askForMore(): void {
    const bytes = HTTP2_LIMITS.streamWindowBytes - this.receiveWindow;
    if (bytes < this.receiveWindow || this.hasRequestEnded || this.isClosed) return;
    this.receiveWindow += bytes;
    this.#owner.send(windowUpdate({ streamId: this.id, bytes }));
  }
}
