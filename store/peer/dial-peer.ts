import type { FrameChannel } from "./frame-channel.ts";
import type { ConnectionKind, Hello } from "./handshake.ts";
import { openChannel } from "./open-channel.ts";
import type { PeerContext } from "./peer-context.ts";
import type { ByteMeter } from "./peer-counters.ts";
import { PeerError } from "./peer-error.ts";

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
