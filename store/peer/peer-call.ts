import { type Later, systemLater } from "../../base/async/clock.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { openChannel } from "./dial.ts";
import { FieldReader } from "./fields.ts";
import { encodeFrame, FRAME_PAYLOAD_BYTES_MAX, FRAME_TYPE, FRAME_TYPE_BYTES, type Frame } from "./frame.ts";
import type { FrameChannel } from "./frame-channel.ts";
import { HANDSHAKE_BYTES_MAX } from "./handshake.ts";
import type { PeerContext } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import { PEER_LIMITS } from "./peer-limits.ts";
import type { DialOptions } from "./peer-socket.ts";
import { withDeadline } from "./timeouts.ts";

/** An RPC between members, outside the Raft log: one request and one response on a dedicated connection. */
export interface PeerCall {
  readonly method: string;
  /** Together with the method, at most {@link REQUEST_BYTES_MAX}. */
  readonly body: Uint8Array;
}

const DONE = 0;
const REFUSED = 1;
/** The frame type and the method's length. */
const REQUEST_HEADER_BYTES = FRAME_TYPE_BYTES + 2;
/** The frame type and the outcome. */
const RESPONSE_HEADER_BYTES = FRAME_TYPE_BYTES + 1;
/** The limit for method plus body. A listener accepts only handshake-sized frames from an unknown caller. */
export const REQUEST_BYTES_MAX = HANDSHAKE_BYTES_MAX - REQUEST_HEADER_BYTES;
export const RESPONSE_BYTES_MAX = FRAME_PAYLOAD_BYTES_MAX - RESPONSE_HEADER_BYTES;
/** Error codes and messages are truncated to this many characters. */
const REFUSAL_LENGTH_MAX = 10_000;

export interface PeerCallOptions extends DialOptions {
  readonly timeoutMs: number;
  readonly later?: Later;
}

/**
 * Calls whichever member listens at `url`. Rejects with a PeerError (EPEERTOOLARGE if the request is too large), the
 * signal's reason, or the member's own CodedError (EPEERTOOLARGE if the response is too large).
 */
export function callPeer(url: string, call: PeerCall, options: PeerCallOptions): Promise<Buffer> {
  return callOver({ name: url, open: (signal) => dialForCall(url, { ...options, signal }) }, call, options);
}

/** The target of a call. `name` is for error messages. */
export interface Callee {
  readonly name: string;
  open(signal: AbortSignal): Promise<FrameChannel>;
}

/** Like {@link callPeer}, on a connection that `callee` opens. */
export async function callOver(callee: Callee, call: PeerCall, options: PeerCallOptions): Promise<Buffer> {
  const { timeoutMs: ms } = options;
  const requestBytes = Buffer.byteLength(call.method) + call.body.byteLength;
  if (requestBytes > REQUEST_BYTES_MAX) {
    throw new PeerError(
      "EPEERTOOLARGE",
      `Cannot call ${callee.name}: the request has ${requestBytes} bytes, expected at most ${REQUEST_BYTES_MAX}`,
    );
  }
  const timeoutMessage = `Cannot call ${callee.name}: no response within ${ms} ms`;
  return withDeadline((signal) => sendCall(callee, call, signal), { ...options, ms, timeoutMessage });
}

/** Opens a connection for one call. Rejects like {@link openChannel}. */
export function dialForCall(
  url: string,
  { signal, later, tls }: Omit<PeerCallOptions, "timeoutMs">,
): Promise<FrameChannel> {
  return openChannel(
    url,
    // The caller may not know the cluster's ID, the callee's or its own yet.
    { kind: "call", clusterId: 0n, from: 0n, to: 0n, peerUrls: [] },
    {
      limits: PEER_LIMITS,
      later: later ?? systemLater,
      meter: { sentBytes: 0, receivedBytes: 0 },
      tls,
      signal,
    },
  );
}

async function sendCall(callee: Callee, call: PeerCall, signal: AbortSignal): Promise<Buffer> {
  const channel = await callee.open(signal);
  const release = channel.destroyOn(signal);
  try {
    channel.write(encodeCall(call));
    return decodeCallResponse(await channel.read());
  } finally {
    release();
    channel.end();
  }
}

function encodeCall({ method, body }: PeerCall): Buffer {
  return encodeFrame(FRAME_TYPE.call, (target) => {
    target.string(method);
    target.bytes(body);
  });
}

/** Throws PeerError EPEERMESSAGE. */
function decodeCall(frame: Frame): PeerCall {
  const source = new FieldReader(frame.body, "a peer's call");
  if (frame.type !== FRAME_TYPE.call) throw source.malformed(`unexpected frame of type ${frame.type}`);
  return { method: source.string(), body: source.bytes(source.remaining) };
}

/** Sends EPEERTOOLARGE instead of a response larger than {@link RESPONSE_BYTES_MAX}. */
function writeCallResponse(channel: FrameChannel, result: Uint8Array | CodedError): void {
  const response = result instanceof CodedError ? result : limitResponse(result);
  const frame = encodeFrame(FRAME_TYPE.callResponse, (target) => {
    if (response instanceof Uint8Array) {
      target.uint8(DONE);
      target.bytes(response);
      return;
    }
    target.uint8(REFUSED);
    target.string(response.code.slice(0, REFUSAL_LENGTH_MAX));
    target.string(response.message.slice(0, REFUSAL_LENGTH_MAX));
  });
  channel.write(frame);
}

function limitResponse(response: Uint8Array): Uint8Array | CodedError {
  if (response.byteLength <= RESPONSE_BYTES_MAX) return response;
  return new PeerError(
    "EPEERTOOLARGE",
    `Cannot respond to a peer call: the response has ${response.byteLength} bytes, expected at most ${RESPONSE_BYTES_MAX}`,
  );
}

function decodeCallResponse(frame: Frame): Buffer {
  const source = new FieldReader(frame.body, "a peer's response");
  if (frame.type !== FRAME_TYPE.callResponse)
    throw source.malformed(`unexpected frame of type ${frame.type}`);
  const outcome = source.uint8();
  if (outcome === DONE) return source.bytes(source.remaining);
  if (outcome !== REFUSED) throw source.malformed(`unknown result code ${outcome}`);
  throw new CodedError(source.string(), source.string());
}

/** Handles calls from other members. A thrown CodedError is returned to the caller with its code and message. */
export type CallHandler = (call: PeerCall, options: { readonly signal: AbortSignal }) => Promise<Uint8Array>;

/** The limit on concurrent calls. Further connections are closed at once. */
const CALLS_MAX = 64;
/** The time allowed between the handshake and the request. */
const REQUEST_MS = 3_000;

/** Serves incoming call connections. */
export class CallServer {
  readonly #context: Pick<PeerContext, "logger">;
  readonly #handler: CallHandler;
  readonly #channels = new Map<FrameChannel, Promise<void>>();

  constructor(context: Pick<PeerContext, "logger">, handler: CallHandler) {
    this.#context = context;
    this.#handler = handler;
  }

  serve(channel: FrameChannel): void {
    if (this.#channels.size >= CALLS_MAX) {
      channel.destroy(
        new PeerError("EPEERCLOSED", `Too many concurrent peer calls, the limit is ${CALLS_MAX}`),
      );
      return;
    }
    this.#channels.set(
      channel,
      this.#handle(channel).finally(() => this.#channels.delete(channel)),
    );
  }

  /** Idempotent. */
  async close(): Promise<void> {
    const reason = new PeerError("EPEERCLOSED", "The member is stopping");
    for (const channel of this.#channels.keys()) channel.destroy(reason);
    await Promise.all(this.#channels.values());
  }

  async #handle(channel: FrameChannel): Promise<void> {
    const gone = new AbortController();
    void channel.closed.then((reason) => gone.abort(reason));
    const timer = setTimeout(
      () => channel.destroy(new PeerError("EPEERTIMEOUT", `no call within ${REQUEST_MS} ms`)),
      REQUEST_MS,
    );
    try {
      const call = decodeCall(await channel.read());
      clearTimeout(timer);
      // Don't wait for a handler that ignores its signal.
      const isGone = channel.closed.then((reason) => Promise.reject(reason));
      writeCallResponse(channel, await Promise.race([this.#handler(call, gone), isGone]));
    } catch (error) {
      if (error instanceof CodedError) writeCallResponse(channel, error);
      else if (!gone.signal.aborted) this.#logFault(error);
    } finally {
      clearTimeout(timer);
      channel.end();
    }
  }

  #logFault(error: unknown): void {
    const stack = error instanceof Error ? error.stack : undefined;
    this.#context.logger.error({ reason: errorMessage(error), stack }, "failed to handle a peer call");
  }
}
