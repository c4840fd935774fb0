import type { FrameChannel } from "./frame-channel.ts";
import type { ConnectionKind, Hello } from "./handshake.ts";
import { openChannel } from "./open-channel.ts";
import type { PeerContext } from "./peer-context.ts";
import type { ByteMeter } from "./peer-counters.ts";
import { PeerError } from "./peer-error.ts";

/** Connects to a peer. `isDialBack`: the peer has asked for the connection. Rejects as {@link openChannel} does. */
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

/** At the first of the URLs that answers. Rejects as the last one did, or with the signal's reason. */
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
