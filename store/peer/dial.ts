import type { Later } from "../../base/async/clock.ts";
import { FrameChannel } from "./frame-channel.ts";
import {
  type ConnectionKind,
  decodeHelloResponse,
  encodeHello,
  type Hello,
  PeerRefusal,
} from "./handshake.ts";
import type { ByteMeter, PeerContext } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";
import type { PeerLimits } from "./peer-limits.ts";
import { connectTo, type DialOptions, secureFor } from "./peer-socket.ts";
import { withDeadline } from "./timeouts.ts";

/** Connects to a peer. `isDialBack` means that the peer requested it. Rejects like {@link openChannel}. */
export function dialPeer(
  context: PeerContext,
  peer: { readonly id: bigint; readonly url: string; readonly kind: ConnectionKind },
  options: { readonly meter: ByteMeter; readonly signal: AbortSignal; readonly isDialBack?: true },
): Promise<FrameChannel> {
  const { id, clusterId, limits, later, tls } = context;
  const { isDialBack } = options;
  const peerUrls = context.peerUrls();
  const hello: Hello = { kind: peer.kind, clusterId, from: id, to: peer.id, peerUrls };
  return openChannel(peer.url, isDialBack ? { ...hello, isDialBack } : hello, {
    ...options,
    limits,
    later,
    tls,
  });
}

/** Tries the URLs in order. Rejects with the last error or the signal's reason. */
export async function dialAny(
  urls: readonly string[],
  dial: (url: string) => Promise<FrameChannel>,
  { signal }: { readonly signal: AbortSignal },
): Promise<FrameChannel> {
  let failure: unknown = new PeerError("EPEERURL", "the peer has no URL");
  for (const url of urls) {
    try {
      return await dial(url);
    } catch (error) {
      signal.throwIfAborted();
      failure = error;
    }
  }
  throw failure;
}

/**
 * Connects to a peer URL and performs the handshake. Rejects with a PeerError (a PeerRefusal if the remote side
 * refuses) or the signal's reason.
 */
export async function openChannel(
  url: string,
  hello: Hello,
  options: DialOptions & {
    readonly limits: PeerLimits;
    readonly later: Later;
    readonly meter: ByteMeter;
  },
): Promise<FrameChannel> {
  const { limits, meter } = options;
  const { dialMs: ms } = limits;
  const timeoutMessage = `Cannot reach ${url}: no response within ${ms} ms`;
  const socket = await connectTo(url, { ...options, timeoutMs: ms });
  const attempt = async (signal: AbortSignal) => {
    const channel = new FrameChannel(await secureFor(url, socket, { ...options, signal }), options);
    await handshake(channel, hello, signal);
    channel.open(meter);
    return channel;
  };
  try {
    return await withDeadline(attempt, { ms, timeoutMessage, signal: options.signal });
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

async function handshake(channel: FrameChannel, hello: Hello, signal: AbortSignal): Promise<void> {
  const release = channel.destroyOn(signal);
  try {
    channel.write(encodeHello(hello));
    const response = decodeHelloResponse(await channel.read());
    if (response.refusal !== undefined) throw new PeerRefusal(response.refusal, response, hello);
    if (hello.kind === "call") return;
    if (response.clusterId !== hello.clusterId) throw new PeerRefusal("cluster", response, hello);
    if (response.memberId !== hello.to) throw new PeerRefusal("target", response, hello);
  } catch (error) {
    channel.destroy(error instanceof Error ? error : new PeerError("EPEERCLOSED", String(error)));
    throw error;
  } finally {
    release();
  }
}
