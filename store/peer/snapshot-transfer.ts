import { errorMessage } from "../../base/errors.ts";
import { idText } from "../raft/id-text.ts";
import type { SnapshotMessage } from "../raft/types.ts";
import { FieldReader } from "./fields.ts";
import { encodeFrame, FRAME_TYPE, type Frame } from "./frame.ts";
import type { FrameChannel } from "./frame-channel.ts";
import { decodeMessage, encodeMessage } from "./message-codec.ts";
import type { PeerContext, PeerCounters } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { IdleWatchdog } from "./timeouts.ts";
import type { SnapshotContent } from "./transport.ts";

/** The number of idle checks that `snapshotStallMs` is divided into. */
const STALL_CHECKS = 5;
const PING = encodeFrame(FRAME_TYPE.ping);
/** A refusal's reason is truncated to this many characters. */
const REASON_LENGTH_MAX = 1_000;

interface SendOptions {
  /** Opens the connection. Aborts with `signal`. */
  readonly open: () => Promise<FrameChannel>;
  readonly context: PeerContext;
  readonly counters: PeerCounters;
  readonly signal: AbortSignal;
}

/**
 * Sends a snapshot on a dedicated connection, and resolves once the receiver has installed it. Rejects with PeerError
 * EPEERSNAPSHOT or the signal's reason. The body is then closed, at the latest when its pending read completes.
 */
export async function sendSnapshot(
  message: SnapshotMessage,
  content: SnapshotContent,
  options: SendOptions,
): Promise<void> {
  const body = content.body[Symbol.asyncIterator]();
  const { counters, context, signal } = options;
  try {
    const channel = await options.open();
    const release = channel.destroyOn(signal);
    counters.activeConnections += 1;
    try {
      await new SnapshotSender(channel, context).run(message, content.bytes, body);
    } finally {
      counters.activeConnections -= 1;
      release();
      channel.destroy(new PeerError("EPEERCLOSED", "The snapshot transfer has finished"));
    }
    counters.snapshotsSent += 1;
  } catch (error) {
    counters.snapshotSendFailures += 1;
    if (signal.aborted) throw signal.reason;
    const { index } = message.snapshot;
    const reason = `Cannot send snapshot at index ${index} to ${idText(message.to)}: ${errorMessage(error)}`;
    throw new PeerError("EPEERSNAPSHOT", reason, { cause: error });
  } finally {
    await closeBody(body, context.limits.closeMs);
  }
}

/** Sends one snapshot over one connection. */
class SnapshotSender {
  readonly #channel: FrameChannel;
  readonly #context: PeerContext;
  #chunksSent = 0;
  #isSent = false;

  constructor(channel: FrameChannel, context: PeerContext) {
    this.#channel = channel;
    this.#context = context;
  }

  async run(message: SnapshotMessage, bytes: number, body: AsyncIterator<Uint8Array>): Promise<void> {
    const { snapshotStallMs, snapshotInstallMs } = this.#context.limits;
    // While sending, progress means that chunks drain. Afterwards it means that the receiver's pings arrive.
    const activity = () => (this.#isSent ? this.#channel.readCount : this.#chunksSent);
    const watchdog = new IdleWatchdog(activity, {
      intervalMs: snapshotStallMs / STALL_CHECKS,
      idleChecksMax: STALL_CHECKS,
      onIdle: () => this.#giveUp(`the transfer stalled for ${snapshotStallMs} ms`),
    });
    let timer: NodeJS.Timeout | undefined;
    const result = this.#awaitResult();
    const sent = this.#send(message, bytes, body).then(() => {
      const onLate = () => this.#giveUp(`the receiver did not install it within ${snapshotInstallMs} ms`);
      timer = setTimeout(onLate, snapshotInstallMs);
      return result;
    });
    try {
      await Promise.race([result, sent]);
    } finally {
      watchdog.stop();
      clearTimeout(timer);
    }
  }

  async #send(message: SnapshotMessage, bytes: number, body: AsyncIterator<Uint8Array>): Promise<void> {
    const { snapshotChunkBytes } = this.#context.limits;
    this.#channel.write(
      encodeFrame(FRAME_TYPE.snapshotStart, (target) => {
        target.safeUint64(bytes);
        encodeMessage(message, target);
      }),
    );
    let sentBytes = 0;
    for (let step = await body.next(); step.done !== true; step = await body.next()) {
      for (let at = 0; at < step.value.byteLength; at += snapshotChunkBytes) {
        await this.#sendChunk(step.value.subarray(at, at + snapshotChunkBytes));
      }
      sentBytes += step.value.byteLength;
    }
    if (sentBytes !== bytes) {
      throw new PeerError("EPEERSNAPSHOT", `its content has ${sentBytes} bytes, expected ${bytes}`);
    }
    this.#channel.write(encodeFrame(FRAME_TYPE.snapshotEnd, (target) => target.safeUint64(bytes)));
    this.#isSent = true;
  }

  async #sendChunk(chunk: Uint8Array): Promise<void> {
    this.#channel.write(encodeFrame(FRAME_TYPE.snapshotChunk, (target) => target.bytes(chunk)));
    await this.#channel.drained();
    this.#chunksSent += 1;
    // Yield, or a fast network would starve the event loop.
    await new Promise<void>((resolve) => this.#context.later(resolve));
  }

  async #awaitResult(): Promise<void> {
    for (;;) {
      const frame = await this.#channel.read();
      switch (frame.type) {
        case FRAME_TYPE.ping:
          continue;
        case FRAME_TYPE.snapshotAccepted:
          return;
        case FRAME_TYPE.snapshotRefused: {
          const reason = new FieldReader(frame.body, "a snapshot's refusal").string();
          throw new PeerError("EPEERSNAPSHOT", `the receiver rejected it: ${reason}`);
        }
        default:
          throw new PeerError("EPEERFRAME", `the receiver sent a frame of type ${frame.type}`);
      }
    }
  }

  #giveUp(reason: string): void {
    this.#channel.destroy(new PeerError("EPEERTIMEOUT", reason));
  }
}

/** A body with a pending read closes only after that read, so this waits at most `limitMs`. */
async function closeBody(body: AsyncIterator<Uint8Array>, limitMs: number): Promise<void> {
  const limit = Promise.withResolvers<void>();
  const timer = setTimeout(limit.resolve, limitMs);
  // The outcome is already decided, and a failure to close the file doesn't change it.
  const closed = Promise.resolve(body.return?.()).catch(() => undefined);
  await Promise.race([closed, limit.promise]);
  clearTimeout(timer);
}

/** Passes an inbound snapshot to the handler and reports the outcome to the sender. */
export async function receiveSnapshot(
  channel: FrameChannel,
  from: bigint,
  options: { readonly context: PeerContext; readonly counters: PeerCounters },
): Promise<void> {
  const { context, counters } = options;
  const { snapshotStallMs } = context.limits;
  const body = new SnapshotReader(channel);
  const watchdog = new IdleWatchdog(() => body.activity, {
    intervalMs: snapshotStallMs / STALL_CHECKS,
    idleChecksMax: STALL_CHECKS,
    onCheck: () => channel.write(PING),
    onIdle: () => {
      const reason = `Cannot receive snapshot from ${idText(from)}: the transfer stalled for ${snapshotStallMs} ms`;
      channel.discard(new PeerError("EPEERTIMEOUT", reason));
    },
  });
  counters.activeConnections += 1;
  try {
    const message = await body.start({ from, to: context.id });
    await context.handler.receiveSnapshot(message, body.content());
    counters.snapshotsReceived += 1;
    channel.write(encodeFrame(FRAME_TYPE.snapshotAccepted));
  } catch (error) {
    counters.snapshotReceiveFailures += 1;
    const reason = errorMessage(error);
    context.logger.warn({ peer: idText(from), reason }, "failed to receive a snapshot from a peer");
    const text = reason.slice(0, REASON_LENGTH_MAX);
    channel.write(encodeFrame(FRAME_TYPE.snapshotRefused, (target) => target.string(text)));
  } finally {
    watchdog.stop();
    await linger(channel, context.limits.closeMs);
    counters.activeConnections -= 1;
  }
}

/** Drains until the sender closes. Closing with unread input would reset the connection and lose the response. */
async function linger(channel: FrameChannel, limitMs: number): Promise<void> {
  channel.discard(new PeerError("EPEERCLOSED", "The snapshot transfer has finished"));
  const timer = setTimeout(() => channel.end(), limitMs);
  await channel.closed;
  clearTimeout(timer);
}

class SnapshotReader {
  readonly #channel: FrameChannel;
  #bytes = 0;
  #isReading = false;
  #ownPauses = 0;

  constructor(channel: FrameChannel) {
    this.#channel = channel;
  }

  /** Stops changing only while a read is pending and nothing arrives, so a slow handler isn't taken for a stall. */
  get activity(): number {
    if (!this.#isReading) this.#ownPauses += 1;
    return this.#channel.readCount + this.#ownPauses;
  }

  /** Reads the first frame, which has the snapshot's size and its Raft message. */
  async start(expected: { readonly from: bigint; readonly to: bigint }): Promise<SnapshotMessage> {
    const frame = await this.#read();
    if (frame.type !== FRAME_TYPE.snapshotStart) throw unexpected(frame);
    const source = new FieldReader(frame.body, "a snapshot's start");
    this.#bytes = source.safeUint64();
    const message = decodeMessage(source.bytes(source.remaining));
    const { kind, from, to } = message;
    if (kind !== "snapshot" || from !== expected.from || to !== expected.to) {
      throw new PeerError(
        "EPEERMESSAGE",
        `Unexpected message "${kind}" from ${idText(from)} to ${idText(to)}: ` +
          `expected a snapshot from ${idText(expected.from)} to ${idText(expected.to)}`,
      );
    }
    return message;
  }

  /** Throws if the connection is lost before the end. */
  async *content(): AsyncGenerator<Uint8Array> {
    let received = 0;
    for (;;) {
      const frame = await this.#read();
      if (frame.type === FRAME_TYPE.snapshotEnd) return this.#checkEnd(frame, received);
      if (frame.type !== FRAME_TYPE.snapshotChunk) throw unexpected(frame);
      received += frame.body.length;
      if (received > this.#bytes) throw this.#wrongLength(received);
      yield frame.body;
    }
  }

  #checkEnd(frame: Frame, received: number): void {
    const sent = new FieldReader(frame.body, "a snapshot's end").safeUint64();
    if (sent !== this.#bytes || received !== this.#bytes) throw this.#wrongLength(received);
  }

  #wrongLength(received: number): PeerError {
    return new PeerError(
      "EPEERSNAPSHOT",
      `Cannot receive snapshot: got ${received} bytes, expected ${this.#bytes}`,
    );
  }

  async #read(): Promise<Frame> {
    this.#isReading = true;
    try {
      return await this.#channel.read();
    } finally {
      this.#isReading = false;
    }
  }
}

function unexpected(frame: Frame): PeerError {
  return new PeerError("EPEERFRAME", `Cannot receive snapshot: unexpected frame of type ${frame.type}`);
}
