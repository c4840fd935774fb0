import { idText } from "../raft/id-text.ts";
import { decodeDialBack, OFFERING_PING, offersDialBack } from "./dial-back.ts";
import { encodeFrame, FRAME_TYPE, type Frame } from "./frame.ts";
import type { FrameChannel } from "./frame-channel.ts";
import type { ConnectionKind } from "./handshake.ts";
import { decodeMessage } from "./message-codec.ts";
import { MessageAssembler } from "./message-parts.ts";
import { Outbox } from "./outbox.ts";
import type { PeerContext, PeerCounters } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { IdleWatchdog } from "./timeouts.ts";

const PING = encodeFrame(FRAME_TYPE.ping);
const PONG = encodeFrame(FRAME_TYPE.pong);

/**
 * An established outbound message connection. Only pongs and dial-back requests come back on it. It is closed if the
 * peer stops responding.
 */
export class MessageLink {
  readonly outbox: Outbox;
  readonly channel: FrameChannel;
  /** Resolves with the reason once the connection has closed. */
  readonly ended: Promise<Error>;
  readonly #context: PeerContext;
  readonly #counters: PeerCounters;
  readonly #onDialBack: ((kind: ConnectionKind) => void) | undefined;
  #pingedAtMs: number | undefined;

  /** For `onRoom`, see {@link Outbox}. If `onDialBack` is set, the first ping offers to dial back. */
  constructor(
    channel: FrameChannel,
    options: {
      readonly context: PeerContext;
      readonly counters: PeerCounters;
      readonly onRoom: () => void;
      readonly onDialBack: ((kind: ConnectionKind) => void) | undefined;
    },
  ) {
    const { context, counters } = options;
    const { limits, later } = context;
    this.channel = channel;
    this.#context = context;
    this.#counters = counters;
    this.#onDialBack = options.onDialBack;
    this.outbox = new Outbox(channel, { limits, later, counters, onRoom: options.onRoom });
    const watchdog = new IdleWatchdog(() => channel.readCount, {
      intervalMs: limits.pingIntervalMs,
      idleChecksMax: limits.idleChecksMax,
      onCheck: () => this.#ping(PING),
      onIdle: () => channel.destroy(this.#idleError()),
    });
    counters.activeConnections += 1;
    this.ended = channel.closed.then((reason) => {
      watchdog.stop();
      counters.activeConnections -= 1;
      counters.disconnects += 1;
      return reason;
    });
    channel.consume((frame) => this.#receive(frame));
    this.#ping(this.#onDialBack === undefined ? PING : OFFERING_PING);
  }

  get isActive(): boolean {
    return this.channel.failure === undefined;
  }

  #ping(frame: Buffer): void {
    if (this.#pingedAtMs !== undefined) return;
    this.#pingedAtMs = this.#context.clock.monotonicMs();
    this.channel.write(frame);
  }

  #receive(frame: Frame): void {
    if (frame.type === FRAME_TYPE.dialBack && this.#onDialBack !== undefined) {
      this.#onDialBack(decodeDialBack(frame));
      return;
    }
    if (frame.type !== FRAME_TYPE.pong) {
      throw new PeerError("EPEERFRAME", `Unexpected frame of type ${frame.type}: expected a ping response`);
    }
    if (this.#pingedAtMs !== undefined) {
      this.#counters.roundTripMs = this.#context.clock.monotonicMs() - this.#pingedAtMs;
    }
    this.#pingedAtMs = undefined;
  }

  #idleError(): PeerError {
    const { pingIntervalMs, idleChecksMax } = this.#context.limits;
    return new PeerError(
      "EPEERTIMEOUT",
      `Connection with ${this.channel.remote} timed out: nothing received for ${pingIntervalMs * idleChecksMax} ms`,
    );
  }
}

/**
 * Passes a peer's inbound messages to the handler, and resolves with the reason when the connection closes. Accepts
 * only messages from that peer to this member. Calls `onOffer` if the peer offers to dial back.
 */
export async function receiveMessages(
  channel: FrameChannel,
  from: bigint,
  options: { readonly context: PeerContext; readonly counters: PeerCounters; readonly onOffer: () => void },
): Promise<Error> {
  const { context, counters } = options;
  const { pingIntervalMs, idleChecksMax, unreadPongBytesMax } = context.limits;
  const watchdog = new IdleWatchdog(() => channel.readCount, {
    intervalMs: pingIntervalMs,
    idleChecksMax,
    onIdle: () => {
      const reason = `Connection with ${channel.remote} timed out: nothing received for ${pingIntervalMs * idleChecksMax} ms`;
      channel.destroy(new PeerError("EPEERTIMEOUT", reason));
    },
  });
  const assembler = new MessageAssembler(context.limits);
  const take = (bytes: Buffer) => takeMessage(bytes, from, options);
  counters.activeConnections += 1;
  try {
    channel.consume((frame) => {
      switch (frame.type) {
        case FRAME_TYPE.ping:
          if (channel.waitingBytes < unreadPongBytesMax) channel.write(PONG);
          if (offersDialBack(frame)) options.onOffer();
          return;
        case FRAME_TYPE.message:
          return take(frame.body);
        case FRAME_TYPE.messagePart: {
          const whole = assembler.add(frame.body);
          return whole && take(whole);
        }
        default:
          throw new PeerError(
            "EPEERFRAME",
            `Unexpected frame of type ${frame.type}: expected a message, a message part or a ping`,
          );
      }
    });
    return await channel.closed;
  } finally {
    watchdog.stop();
    counters.activeConnections -= 1;
    counters.disconnects += 1;
  }
}

function takeMessage(
  bytes: Buffer,
  from: bigint,
  { context, counters }: { readonly context: PeerContext; readonly counters: PeerCounters },
): void {
  const message = decodeMessage(bytes);
  if (message.from !== from || message.to !== context.id || message.kind === "snapshot") {
    throw new PeerError(
      "EPEERMESSAGE",
      `Unexpected message "${message.kind}" from ${idText(message.from)} to ${idText(message.to)}: ` +
        `expected messages from ${idText(from)} to ${idText(context.id)}, and snapshots on their own connection`,
    );
  }
  counters.receivedMessages += 1;
  context.handler.receive(message);
}
