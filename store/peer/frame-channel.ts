import type { Socket } from "node:net";
import type { Later } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { FRAME_PAYLOAD_BYTES_MAX, type Frame, FrameDecoder } from "./frame.ts";
import { HANDSHAKE_BYTES_MAX } from "./handshake.ts";
import type { ByteMeter } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import type { PeerLimits } from "./peer-limits.ts";

export interface ChannelOptions {
  readonly later: Later;
  readonly limits: Pick<PeerLimits, "receiveBytesPerTurn" | "lingerMs">;
}

/**
 * Owns a socket and exchanges frames on it. Frames are either pulled with `read()`, with the socket paused between
 * reads, or pushed to a `consume()` callback. Until {@link open}, frames are limited to the size of a handshake.
 */
export class FrameChannel {
  /** The remote address and port, for logs. */
  readonly remote: string;
  /** Resolves with the failure once the socket has closed. */
  readonly closed: Promise<Error>;
  readonly #socket: Socket;
  readonly #options: ChannelOptions;
  readonly #decoder = new FrameDecoder(HANDSHAKE_BYTES_MAX);
  readonly #drains = new Set<PromiseWithResolvers<void>>();
  #meter: ByteMeter = { sentBytes: 0, receivedBytes: 0 };
  #sink: ((frame: Frame) => void) | undefined;
  #reader: PromiseWithResolvers<Frame> | undefined;
  #failure: Error | undefined;
  /** Bytes received since the channel last yielded to the event loop. */
  #turnBytes = 0;
  #isYielding = false;
  #readCount = 0;

  constructor(socket: Socket, options: ChannelOptions) {
    this.#socket = socket;
    this.#options = options;
    this.remote = `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? "?"}`;
    this.closed = new Promise((resolve) => {
      socket.once("close", () => {
        resolve(this.#fail(new PeerError("EPEERCLOSED", `Connection with ${this.remote} was closed`)));
      });
    });
    socket.pause();
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("drain", () => this.#drained());
    socket.on("error", (error) => {
      const reason = `Connection with ${this.remote} failed: ${errorMessage(error)}`;
      this.#fail(error instanceof PeerError ? error : new PeerError("EPEERCLOSED", reason, { cause: error }));
    });
  }

  /** Ends the handshake phase: accepts full-size frames and starts counting bytes. */
  open(meter: ByteMeter): void {
    this.#decoder.payloadBytesMax = FRAME_PAYLOAD_BYTES_MAX;
    this.#meter = meter;
  }

  /** Why the channel is unusable, or undefined while it works. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  /** The number of chunks received. It stops growing when the remote side is idle. */
  get readCount(): number {
    return this.#readCount;
  }

  /** The first undecoded bytes. */
  get head(): Buffer {
    return this.#decoder.head;
  }

  /** The bytes in the socket's write buffer. */
  get waitingBytes(): number {
    return this.#socket.writableLength;
  }

  /** Reads the next frame, one call at a time. Rejects with the channel's failure, or with EPEERFRAME, which is final. */
  read(): Promise<Frame> {
    invariant(this.#reader === undefined && this.#sink === undefined, "a channel has one reader at a time");
    const reader = Promise.withResolvers<Frame>();
    this.#reader = reader;
    this.#deliver();
    return reader.promise;
  }

  /** Passes every further frame to `sink`. A PeerError that it throws fails the channel. */
  consume(sink: (frame: Frame) => void): void {
    invariant(this.#reader === undefined && this.#sink === undefined, "a channel has one reader at a time");
    this.#sink = sink;
    this.#deliver();
  }

  /** Ignores all further frames. A pending read rejects with `reason`. */
  discard(reason: Error): void {
    this.#reader?.reject(reason);
    this.#reader = undefined;
    this.#sink = () => undefined;
    this.#deliver();
  }

  /**
   * Sends `bytes`, which must not be modified afterwards. `onSent` runs once the kernel has accepted them. Unsent bytes
   * are silently dropped if the channel fails.
   */
  write(bytes: Uint8Array, onSent?: () => void): void {
    if (this.#failure !== undefined) return;
    this.#meter.sentBytes += bytes.byteLength;
    this.#socket.write(bytes, (error) => {
      if (!error) onSent?.();
    });
  }

  /** Resolves when the write buffer has drained. Rejects with the channel's failure. */
  drained(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (!this.#socket.writableNeedDrain) return Promise.resolve();
    const drain = Promise.withResolvers<void>();
    this.#drains.add(drain);
    return drain.promise;
  }

  /**
   * Flushes and half-closes, then waits up to `lingerMs` for the remote side to close. Closing at once with unread
   * input would send a TCP reset, which can discard data that the remote side hasn't read yet.
   */
  end(): void {
    this.#markFailed(
      new PeerError("EPEERCLOSED", `Connection with ${this.remote} was closed by this member`),
    );
    if (this.#socket.destroyed || this.#socket.writableEnded) return;
    this.#socket.end();
    this.#socket.resume();
    const timer = setTimeout(() => this.#socket.destroy(), this.#options.limits.lingerMs);
    this.#socket.once("close", () => clearTimeout(timer));
  }

  /** Closes at once. `reason` becomes the failure unless there already is one. */
  destroy(reason: Error): void {
    this.#fail(reason);
  }

  /** Destroys the channel when the signal aborts. Returns a function that cancels this. */
  destroyOn(signal: AbortSignal): () => void {
    const onAbort = () => this.destroy(signal.reason);
    if (signal.aborted) onAbort();
    signal.addEventListener("abort", onAbort, { once: true });
    return () => signal.removeEventListener("abort", onAbort);
  }

  #receive(chunk: Buffer): void {
    if (this.#failure !== undefined) return;
    this.#readCount += 1;
    this.#meter.receivedBytes += chunk.length;
    this.#turnBytes += chunk.length;
    this.#decoder.push(chunk);
    this.#deliver();
  }

  /** Delivers complete frames, then pauses or resumes the socket according to demand. */
  #deliver(): void {
    try {
      while (this.#sink !== undefined || this.#reader !== undefined) {
        if (this.#failure !== undefined) break;
        const frame = this.#decoder.next();
        if (frame === undefined) break;
        this.#dispatch(frame);
      }
    } catch (error) {
      if (!(error instanceof PeerError)) throw error;
      this.#onDecodeError(error);
    }
    this.#updateFlow();
  }

  #dispatch(frame: Frame): void {
    if (this.#sink !== undefined) {
      this.#sink(frame);
      return;
    }
    const reader = this.#reader;
    this.#reader = undefined;
    reader?.resolve(frame);
  }

  /** A reader may want to reply before closing, so only its read is rejected. With a sink, the channel fails. */
  #onDecodeError(error: PeerError): void {
    if (this.#reader === undefined) {
      this.#fail(error);
      return;
    }
    this.#reader.reject(error);
    this.#reader = undefined;
  }

  #updateFlow(): void {
    if (this.#failure !== undefined) {
      this.#reader?.reject(this.#failure);
      this.#reader = undefined;
      return;
    }
    if (this.#reader === undefined && this.#sink === undefined) {
      this.#socket.pause();
    } else if (this.#turnBytes < this.#options.limits.receiveBytesPerTurn) {
      this.#socket.resume();
    } else if (!this.#isYielding) {
      this.#yield();
    }
  }

  /** Yields to the event loop before reading more. */
  #yield(): void {
    this.#isYielding = true;
    this.#socket.pause();
    this.#options.later(() => {
      this.#isYielding = false;
      this.#turnBytes = 0;
      this.#updateFlow();
    });
  }

  #drained(): void {
    for (const drain of this.#drains) drain.resolve();
    this.#drains.clear();
  }

  #fail(reason: Error): Error {
    this.#socket.destroy();
    return this.#markFailed(reason);
  }

  /** Marks the channel as failed and rejects all waiters. Returns the first failure. */
  #markFailed(reason: Error): Error {
    if (this.#failure !== undefined) return this.#failure;
    this.#failure = reason;
    this.#reader?.reject(reason);
    this.#reader = undefined;
    for (const drain of this.#drains) drain.reject(reason);
    this.#drains.clear();
    return reason;
  }
}
